"""A client of the port for Redis' clients that sends each request once and says what came of it."""

import collections.abc
import time
import typing

from resp import OK, Address, Connection, address

# What the server answers when it has certainly not carried a request out.
REFUSALS = (b"MOVED ", b"CLUSTERDOWN ", b"TRYAGAIN ", b"READONLY ", b"OOM ", b"NOSPACE ",
            b"LOADING ", b"BUSY ")


class Lost(Exception):
  """The connection failed while a request was under way."""


class Refused(Exception):
  """The server did not do it, or nobody was there to be asked."""


class Answered(Exception):
  """An error that is no refusal."""


class Client:
  """Asks whoever leads the group, and goes on to the next address when that one does not."""

  def __init__(
    self, addresses: collections.abc.Iterable[Address], timeout: float = 3.0,
    password: str | None = None,
  ) -> None:
    self.addresses = list(addresses)
    self.timeout, self.password = timeout, password
    self.target = 0
    self.moved: Address | None = None
    self.connection: Connection | None = None

  def close(self) -> None:
    if self.connection is not None:
      self.connection.close()
      self.connection = None

  def next(self) -> None:
    self.close()
    self.moved = None
    self.target = (self.target + 1) % len(self.addresses)

  def ask(self, *arguments: object, seconds: float | None = None) -> typing.Any:
    """Sends the request once, and gives what the reply holds. Raises Refused if it was not carried
    out, Lost and Answered if nobody knows; after each, the next request may go elsewhere. Without
    `seconds` the answer may take the client's timeout."""
    if self.connection is None:
      try:
        self.connection = Connection(self.moved or self.addresses[self.target], self.timeout)
        if self.password and (reply := self.connection.ask("AUTH", self.password)) != OK:
          raise ConnectionRefusedError(reply.content)
      except OSError as error:
        self.next()
        raise Refused(f"nobody there: {error}") from None
    self.connection.seconds = seconds or self.timeout
    try:
      reply = self.connection.ask(*arguments)
    except OSError as error:
      self.next()
      raise Lost(str(error)) from None
    if reply.kind != "-":
      return reply.content
    text = reply.content.decode()
    if not reply.content.startswith(REFUSALS):
      self.next()
      raise Answered(text)
    words = text.split()
    if words[0] == "MOVED":
      self.close()
      self.moved = address(words[2])
    elif words[0] not in ("OOM", "NOSPACE"):
      self.next()
    raise Refused(text)

  def read(self, *arguments: object, seconds: float = 15.0) -> typing.Any:
    """Asks a question, which may be repeated, until it is answered."""
    end = time.monotonic() + seconds
    while True:
      try:
        return self.ask(*arguments)
      except (Refused, Lost, Answered) as error:
        if time.monotonic() >= end:
          raise Refused(f"no answer for {seconds} s, last: {error}") from None
        time.sleep(0.01)
