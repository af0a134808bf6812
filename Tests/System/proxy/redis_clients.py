"""Clients for the tests of the proxy for Redis."""

import time

from ledger import Increments


class Counter:
  """A client that adds to a key of its own and reads it. `errors` counts what goes wrong."""

  def __init__(self, connection, key, errors):
    self.connection, self.ledger, self.errors = connection, Increments(key), errors
    # When the latest write was acknowledged.
    self.acknowledged_at = 0.0

  def step(self):
    self.ledger.sent()
    answer = self.connection.ask("INCR", self.ledger.name)
    if answer.kind == ":":
      self.ledger.acknowledged()
      self.acknowledged_at = time.monotonic()
      # Redis may lose what it has acknowledged, when a master dies; nothing may come twice.
      for fault in self.ledger.judge(answer.content):
        assert fault.kind != "doubled", fault.text
        self.errors[fault.kind] += 1
    else:
      self.errors[answer.content.decode()[:60]] += 1
      if b"unknown" not in answer.content:
        self.ledger.refused()
    self.connection.ask_all([("GET", self.ledger.name)])


def texts(connection):
  """The next message, as words and numbers."""
  found = connection.receive(time.monotonic() + 5)
  assert found and isinstance(found[0].content, list), f"instead of a message comes {found}"
  return [one.content.decode() if isinstance(one.content, bytes) else one.content
          for one in found[0].content]
