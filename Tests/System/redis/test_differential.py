"""Asks shardkv and a real redis-server the same, at random, and compares each byte of the answers:
everything with Redis 7.4, and the commands on keys also with Redis 8.8. With routing proxy, all
nodes are asked in turn. With routing redirect, the redis-server is a cluster by itself; leaders are
asked about their keys, and followers are only asked to read."""

import collections
import time

import pytest

import conda
from commands import Request
from layout import Node, layout
from processes import LUA
from replies import Judge
from resp import Address, Connection, parse
from resp import request as encoded
from stories import Link, Stories, short_lives, waiting

REQUESTS_OF_ROUND = 2_000
QUEUED = b"+QUEUED\r\n"
# A leader was lost, as happens on a busy machine: the round begins again.
UNAVAILABLE = (b"-CLUSTERDOWN", b"-TRYAGAIN", b"-LOADING", b"-ERR outcome unknown")
ATTEMPTS = 5
# By how much times to live may differ.
TOLERANCE_MS = 3000


class Unavailable(Exception):
  """The cluster did not answer a request."""


class Difference(Exception):
  """What differs, ready to be shown."""


class Side(Connection):
  """A connection to one of the two servers."""

  def collect(self, count: int) -> list[bytes]:
    """The bytes of so many answers; fewer if no more come, and one more if something else came."""
    result: list[bytes] = []
    end = time.monotonic() + 20
    while len(result) < count and (found := self.receive(end)) is not None:
      result.append(found[1])
    if self.received:
      result.append(self.exchange(b"", 0))
    return result

  def hangs_up(self) -> bool:
    """Whether the server does, and says no more."""
    return self.exchange(b"", None, 10) == b"" and self.is_closed


class Pair:
  """The same connection to both."""

  def __init__(self, number: int, node: Node, redis: Address) -> None:
    self.number, self.node = number, node
    self.ours, self.theirs = Side(node.address, 10), Side(redis, 10)
    self.link = Link(node.tags)
    self.queued: list[Request] = []

  def close(self) -> None:
    for side in (self.ours, self.theirs):
      side.close()


class Comparison:
  def __init__(self, ours: list[Address], redis: Address, is_newest: bool) -> None:
    self.redis, self.layout, self.is_newest = redis, layout(ours), is_newest
    self.judge = Judge(TOLERANCE_MS, self.layout.is_split, self.layout.redirects, is_newest)
    self.history: collections.deque[tuple[int, Request, bytes]] = collections.deque(maxlen=40)
    self.total = 0
    self.reads = {
      row.content[0].content.upper() for row in Connection(redis).ask("COMMAND").content
      if b"readonly" in [flag.content for flag in row.content[2].content]}

  def ask(self, pair: Pair, requests: list[Request]) -> None:
    """Sends requests to both, in one piece."""
    data = b"".join(encoded(*request) for request in requests)
    expected = answers_expected(requests)
    pair.ours.send(data)
    pair.theirs.send(data)
    self.collect(pair, expected)
    self.total += len(requests) - len(expected)

  def collect(self, pair: Pair, expected: list[Request]) -> None:
    theirs, ours = pair.theirs.collect(len(expected)), pair.ours.collect(len(expected))
    for request, own, other in zip(expected, ours, theirs, strict=False):
      self.history.append((pair.number, request, other))
      self.total += 1
      self.compare(pair, request, own, other)
    if len(ours) != len(expected) or len(theirs) != len(expected):
      raise Difference(f"of {len(expected)} answers there are {len(ours)} here, {len(theirs)} of "
                       f"redis; the next would be {shown(expected[min(len(ours), len(theirs))])}")

  def compare(self, pair: Pair, request: Request, own: bytes, other: bytes) -> None:
    name = request[0].upper()
    queued = pair.queued
    if other == QUEUED:
      queued.append(request)
    elif name in (b"MULTI", b"EXEC", b"DISCARD", b"RESET") and len(request) == 1:
      # Not by a MULTI within another, which is an error.
      pair.queued = queued if name == b"MULTI" and other != b"+OK\r\n" else []
    if name == b"DUMP" and own.startswith(b"$") and other.startswith(b"$"):
      payload = self.stories.random.choice((own, other)).partition(b"\r\n")[2][:-2]
      self.stories.commands.note(request, payload)
    if own == other:
      return
    if own.startswith(UNAVAILABLE):
      raise Unavailable(f"{short(own, 40)} to {shown(request)}")
    try:
      own_reply, other_reply = parse(own), parse(other)
      if own_reply is None or other_reply is None:
        same = False
      elif name == b"EXEC" and own.startswith(b"-CROSSSLOT") and other in (b"*-1\r\n", b"_\r\n"):
        # Redis does not keep what is queued after a watched key has changed.
        same = True
      elif name == b"EXEC":
        same = self.judge.same_of_transaction(queued, own_reply[0], other_reply[0])
      else:
        same = self.judge.same(request, own_reply[0], other_reply[0])
    except (ValueError, IndexError, TypeError):
      same = False
    if not same:
      raise Difference(f"{shown(request)}\n  redis {short(other)}\n  here  {short(own)}")

  def play(self, seed: int, number: int) -> None:
    """A round, on new connections and without keys."""
    # No run reaches this moment, and a seed gives the same requests on the same day.
    epoch = int(time.time()) // 86_400 * 86_400
    stories = self.stories = Stories(
      f"{seed}:{number}", epoch, self.layout.redirects, self.layout.is_split, self.is_newest)
    pairs = [Pair(place, node, self.redis) for place, node in enumerate(self.layout.nodes)]
    writers = [pair for pair in pairs if pair.node.leader is None]
    self.history.clear()
    for pair in writers if self.layout.redirects else writers[:1]:
      self.ask(pair, [[b"FLUSHALL"]])
    for pair in writers if self.layout.redirects else writers[:1]:
      for tag in dict.fromkeys(pair.node.tags):
        self.ask(pair, stories.first(tag))
    end = self.total + REQUESTS_OF_ROUND
    while self.total < end:
      pair = stories.random.choice(pairs)
      if pair.node.leader is not None:
        self.read(pair)
      elif stories.random.random() < 0.02:
        self.wait(pair, writers)
      else:
        self.ask(pair, stories.batch(pair.link))
    for pair in writers:
      self.ask(pair, [[b"RESET"]])
    if number % 20 == 0:
      pair = next(pair for pair in writers if b"{t}" in pair.node.tags)
      if not stories.is_split:
        self.scan(pair)
      making, asking = short_lives(stories)
      self.ask(pair, making)
      time.sleep(1.3)
      self.ask(pair, asking)
    for pair in pairs:
      self.ask(pair, [[b"QUIT"]])
      if not pair.ours.hangs_up() or not pair.theirs.hangs_up():
        raise Difference("QUIT does not end the connection")
      pair.close()

  def read(self, pair: Pair) -> None:
    """Asks a follower. It answers from what it has applied, so it may need a moment."""
    stories = self.stories
    stories.commands.tag = stories.random.choice(pair.node.tags)
    requests = [
      stories.commands.request(*stories.names) for _ in range(stories.random.randrange(1, 100))]
    requests = [request for request in requests if request[0].upper() in self.reads]
    total, end = self.total, time.monotonic() + 5
    while True:
      try:
        self.ask(pair, [[b"READONLY"], *requests])
        return
      except Difference:
        if time.monotonic() > end:
          raise
        self.total = total
        time.sleep(0.01)

  def wait(self, pair: Pair, writers: list[Pair]) -> None:
    """A client waits for what another one brings."""
    tag = self.stories.random.choice(pair.node.tags)
    others = [other for other in writers if tag in other.node.tags and not other.link.is_open]
    if pair.link.is_open or not others:
      return
    first, *requests = waiting(self.stories, tag)
    waiter, other = Pair(pair.number, pair.node, self.redis), self.stories.random.choice(others)
    self.ask(other, [requests[0]])
    for side in (waiter.theirs, waiter.ours):
      side.send(encoded(*first))
    time.sleep(0.002)
    self.ask(other, requests[1:])
    self.collect(waiter, [first])
    waiter.close()

  def scan(self, pair: Pair) -> None:
    """SCAN in small steps finds the same keys."""
    found = []
    for side in (pair.ours, pair.theirs):
      keys: set[bytes] = set()
      cursor = b"0"
      while True:
        answer = side.ask("SCAN", cursor, "COUNT", "3").content
        cursor = answer[0].content
        keys.update(key.content for key in answer[1].content)
        if cursor == b"0":
          break
      found.append(keys)
    if found[0] != found[1]:
      raise Difference(f"SCAN finds {sorted(found[0])} here, {sorted(found[1])} in redis")


def answers_expected(requests: list[Request]) -> list[Request]:
  """The requests that are answered: CLIENT REPLY takes some answers away."""
  result: list[Request] = []
  is_off = skips = False
  for request in requests:
    words = [word.upper() for word in request]
    if words[:2] == [b"CLIENT", b"REPLY"] and len(words) == 3:
      is_off = words[2] == b"OFF" or is_off and words[2] != b"ON"
      skips = words[2] == b"SKIP"
      if words[2] in (b"OFF", b"SKIP"):
        continue
    elif skips:
      skips = False
      continue
    if not is_off:
      result.append(request)
  return result


def shown(request: Request) -> str:
  return " ".join(short(word, 60)[2:-1] if len(word) <= 60 else short(word, 60) for word in request)


def short(data: bytes, most: int = 400) -> str:
  return repr(data) if len(data) <= most else f"{data[:most]!r}… ({len(data)} bytes)"


def compare(addresses, start_redis, requests, seed, is_cluster=False, package=conda.REDIS_7):
  # Redis must keep no records that we do not.
  redis = start_redis("--slowlog-log-slower-than", -1, "--latency-tracking", "no",
                      cluster=is_cluster, package=package)
  total = number = attempts = 0
  while total < requests:
    comparison = Comparison(addresses, redis.address, package == conda.REDIS_8)
    try:
      comparison.play(seed, number)
    except Unavailable as problem:
      attempts += 1
      assert attempts < ATTEMPTS, problem
      time.sleep(2)
      continue
    except Difference as difference:
      for client, request, answer in list(comparison.history)[:-1]:
        print(f"{client}: {shown(request)}  →  {short(answer, 60)}")
      pytest.fail(f"round {number} of seed {seed}: {difference}")
    total, number, attempts = total + comparison.total, number + 1, 0


@pytest.mark.slow
@pytest.mark.needs(LUA)
@pytest.mark.shapes(asked="leader")
def test_random_commands_are_answered_as_by_redis(shape, start_redis, size, seed):
  compare(shape.addresses, start_redis, size(10_000, 250_000), seed, shape.routing == "redirect")


@pytest.mark.slow
@pytest.mark.needs(LUA)
@pytest.mark.shapes(asked="leader")
def test_commands_on_keys_are_answered_as_by_the_newest_redis(shape, start_redis, size, seed):
  compare(shape.addresses, start_redis, size(6_000, 250_000), seed, shape.routing == "redirect",
          conda.REDIS_8)


@pytest.mark.slow
@pytest.mark.needs(LUA)
def test_five_groups_answer_as_one_redis(start_store, start_redis, size, seed):
  store = start_store(groups=5, routing="proxy", controllers=1, replicas=1)
  addresses = [store.redis_address(f"g{group}n1") for group in range(1, 6)]
  compare(addresses, start_redis, size(6_000, 100_000), seed)
