"""Sends the same random Pub/Sub requests to a shardkv cluster and to a redis-server 7.4, and
compares what all clients get. Each uses another node, so messages have to reach all of them."""

import contextlib
import random
import time

import pytest

from processes import wait_for
from resp import Connection, request

CLIENTS = 5
REQUESTS_OF_ROUND = 200
NAMES = ["a", "ab", "b", "news", "n[ew", "*", ""]
PATTERNS = ["*", "a*", "?", "n[a-f]*", "n\\[*", "ab", ""]
KINDS = ["", "p", "s"]


class Client:
  """The same client at both servers."""

  def __init__(self, ours: Connection, theirs: Connection) -> None:
    self.sides = (ours, theirs)
    self.names: dict[str, set[str]] = {kind: set() for kind in KINDS}

  def until(self, mark: str) -> tuple[bytes, ...]:
    """What each side has sent until it answers a PING with this text."""
    return tuple(answers(side, mark) for side in self.sides)


def answers(side: Connection, mark: str) -> bytes:
  side.send(request("PING", mark))
  found = b""
  end = time.monotonic() + 10
  while (reply := side.receive(end)) is not None:
    if mark.encode() in reply[1]:
      return found
    found += reply[1]
  raise TimeoutError(f"no answer to PING {mark} after {found!r}")


def draw(source: random.Random, client: Client) -> list[str]:
  """A request. It also notes which subscriptions the client has afterwards."""
  kind = source.choice(KINDS)
  known = client.names[kind]
  names = source.choices(PATTERNS if kind == "p" else NAMES, k=source.randint(1, 3))
  choice = source.random()
  if choice < 0.25:
    known.update(names)
    return [kind + "subscribe", *names]
  if choice < 0.4:
    # The order in which Redis ends several subscriptions depends on a hash with a random key.
    if len(known) < 2 and source.random() < 0.5:
      names = []
    known.difference_update(names or list(known))
    return [kind + "unsubscribe", *names]
  if choice < 0.45:
    for each in client.names.values():
      each.clear()
    return ["reset"]
  if choice < 0.5:
    return ["hello", source.choice("23")]
  if choice < 0.85:
    return [source.choice(["publish", "spublish"]), source.choice(NAMES), str(source.random())]
  return source.choice([
    ["pubsub", "numsub", *names], ["pubsub", "shardnumsub", *names], ["pubsub", "numpat"],
    ["pubsub", "channels"], ["pubsub", "channels", names[0]], ["pubsub", "shardchannels"],
    ["pubsub", "channels", "a", "b"], ["get", "x"], ["ping"],
  ])


def comparable(data: bytes, asked: list[str]) -> object:
  """Without what Redis has in no particular order: channels, and the patterns that match. A
  publisher gets its own message before the answer, and from Redis after it."""
  if asked[0] == "hello":
    return data[:2]
  return sorted(data.split(b"\r\n")) if asked[0] in ("publish", "spublish", "pubsub") else data


def has_subscriptions(address) -> bool:
  with contextlib.closing(Connection(address)) as connection:
    questions = [("PUBSUB", word) for word in ("CHANNELS", "SHARDCHANNELS", "NUMPAT")]
    return any(reply.content for reply in connection.ask_all(questions))


@pytest.mark.shapes(routing="proxy", asked="leader")
def test_all_clients_get_the_same_as_from_redis(shape, start_redis, size, seed):
  source, redis = random.Random(seed), start_redis().address
  for _ in range(0, size(2000, 20_000), REQUESTS_OF_ROUND):
    clients = [Client(Connection(shape.addresses[place % len(shape.addresses)]), Connection(redis))
               for place in range(CLIENTS)]
    history = []
    for number in range(REQUESTS_OF_ROUND):
      place = source.randrange(CLIENTS)
      asked = draw(source, clients[place])
      history.append(f"{place}: {asked}")
      for side in clients[place].sides:
        side.send(request(*asked))
      # The client that asked comes first: its answer tells that all others have their messages.
      for other in sorted(range(CLIENTS), key=lambda each: each != place):
        ours, theirs = clients[other].until(f"mark-{number}-{other}")
        assert comparable(ours, asked) == comparable(theirs, asked), "\n".join(history[-20:])
    for side in (side for client in clients for side in client.sides):
      side.close()
    wait_for(lambda: not any(map(has_subscriptions, [*shape.addresses, redis])), 5,
             "subscriptions outlive their connections")
