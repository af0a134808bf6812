"""Plays cases side by side, each with a proxy of its own."""

import concurrent.futures
import queue
import typing

from proxies import NGINX
from stage import PORTS, Case, Stage
from wires import RESET, Failed, Message

# nginx may refuse a request before it has read all pieces. Its answer is lost if the reset of the
# connection overtakes it. The case is then played again, so many times at most.
RESETS_MAX = 5
# What proxies add or leave out as they like, besides what cases look at.
OWN_FIELDS = frozenset((
  "connection", "date", "forwarded", "host", "proxy-status", "server", "via", "x-forwarded-for",
  "x-forwarded-host", "x-forwarded-proto"))


class Result(typing.NamedTuple):
  """`fault` is what was wrong, if anything."""

  case: Case
  kind: str
  in_pieces: bool
  fault: str | None
  seen: list[tuple[str, Message]]


def play(this: Case, kind: str, port: int, in_pieces: bool, program: str | None) -> Result:
  stage = Stage(this, kind, port, in_pieces, program)
  fault = None
  try:
    this.play(stage)
  except (Failed, OSError, ValueError) as error:
    fault = str(error) or type(error).__name__
  finally:
    if not stage.proxy.is_running():
      fault = f"{fault or 'done'}, but the proxy ended: {stage.proxy.output()[-400:]}"
    # In this order, since the proxy waits for those who are connected.
    stage.close()
    stage.proxy.stop()
  return Result(this, kind, in_pieces, fault, stage.seen)


def play_all(
  works: list[tuple[Case, str, bool, str | None]], port: int, side_by_side: int
) -> list[Result]:
  """Results in the order of cases, names of proxies, and whether bytes come in pieces."""
  ports: queue.SimpleQueue[int] = queue.SimpleQueue()
  # A program that is about to start holds all sockets for a moment: none has a port of just now.
  for number in range(10 * side_by_side):
    ports.put(port + number * PORTS)

  def one(work: tuple[Case, str, bool, str | None]) -> Result:
    this, kind, in_pieces, program = work
    mine = ports.get()
    try:
      result = play(this, kind, mine, in_pieces, program)
      for _ in range(RESETS_MAX):
        if kind != NGINX or result.fault != RESET:
          break
        result = play(this, kind, mine, in_pieces, program)
      return result
    finally:
      ports.put(mine)

  with concurrent.futures.ThreadPoolExecutor(side_by_side) as pool:
    futures = [pool.submit(one, work) for work in works]
    try:
      return [future.result() for future in futures]
    except BaseException:
      pool.shutdown(wait=False, cancel_futures=True)
      raise


def difference(mine: Result, other: Result) -> str | None:
  """What two proxies told backends and clients differently."""
  ours, theirs = ([plain(*one) for one in result.seen] for result in (mine, other))
  if ours == theirs:
    return None
  for one, another in zip(ours, theirs, strict=False):
    if one != another:
      return f"{one} instead of {another}"
  return f"{len(ours)} messages instead of {len(theirs)}"


def plain(to: str, message: Message) -> tuple[object, ...]:
  """What of a message does not depend on who forwards it. Refusals have texts of their own."""
  if to == "client":
    return (to, message.status, message.body if message.status < 300 else b"")
  fields = sorted(
    (name.lower(), value) for name, value in message.fields if name.lower() not in OWN_FIELDS)
  return (to, message.line, fields, message.body)
