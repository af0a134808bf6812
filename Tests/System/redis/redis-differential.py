"""Asks shardkv and a real redis-server 7.0 the same, at random, and compares each byte of the
answers. All keys of both are deleted.

With routing proxy, OURS are the nodes to be asked in turn, and REDIS is a plain server. With
routing redirect, one node is enough, since CLUSTER SLOTS names the others, and REDIS is a cluster
by itself. Then leaders are asked about their keys, and followers are only asked to read."""

import argparse
import collections
import re
import sys
import time

from commands import KEYED, Request
from layout import Layout, Node, layout
from replies import Judge
from resp import Connection, address, parse
from resp import request as encoded
from stories import Link, Stories, short_lives, waiting

REQUESTS_OF_ROUND = 2_000
QUEUED = b"+QUEUED\r\n"
# A leader was lost, as happens on a busy machine: the round begins again.
UNAVAILABLE = (b"-CLUSTERDOWN", b"-TRYAGAIN", b"-LOADING", b"-ERR outcome unknown")
ATTEMPTS = 5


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

  def __init__(self, number: int, node: Node, options: argparse.Namespace) -> None:
    self.number, self.node = number, node
    self.ours, self.theirs = Side(node.address, 10), Side(options.redis, 10)
    self.link = Link(node.tags)
    self.queued: list[Request] = []

  def close(self) -> None:
    for side in (self.ours, self.theirs):
      side.close()


class Comparison:
  def __init__(self, options: argparse.Namespace, layout: Layout) -> None:
    self.options, self.layout = options, layout
    self.judge = Judge(options.tolerance, layout.is_split, layout.redirects)
    self.counts: collections.Counter[str] = collections.Counter()
    self.errors: collections.Counter[str] = collections.Counter()
    self.history: collections.deque[tuple[int, Request, bytes]] = collections.deque(
      maxlen=options.history)
    self.total = self.tolerated = 0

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
      self.count(request, other)
      self.compare(pair, request, own, other)
    if len(ours) != len(expected) or len(theirs) != len(expected):
      raise Difference(f"of {len(expected)} answers there are {len(ours)} here, {len(theirs)} of "
                       f"redis; the next would be {shown(expected[min(len(ours), len(theirs))])}")

  def count(self, request: Request, answer: bytes) -> None:
    self.total += 1
    words = [word.decode("latin-1").lower() for word in request[:2]]
    name = words[0]
    if len(words) > 1 and name in ("client", "cluster", "command", "config", "function", "latency",
                                   "memory", "object", "slowlog") and words[1].isalpha():
      name += " " + words[1]
    self.counts[name] += 1
    self.errors[name] += answer.startswith(b"-")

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
    self.tolerated += 1

  def play(self, number: int) -> None:
    """A round, on new connections and without keys."""
    stories = self.stories = Stories(
      f"{self.options.seed}:{number}", self.options.epoch, self.layout.redirects,
      self.options.without, self.layout.is_split)
    pairs = [Pair(place, node, self.options) for place, node in enumerate(self.layout.nodes)]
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
    requests = [stories.commands.request(*KEYED) for _ in range(stories.random.randrange(1, 100))]
    requests = [request for request in stories.kept(requests)
                if request[0].upper() in self.options.reads]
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
    waiter, other = Pair(pair.number, pair.node, self.options), self.stories.random.choice(others)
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

  def show_history(self) -> None:
    for number, request, answer in list(self.history)[:-1]:
      print(f"  {number}: {shown(request)}  →  {short(answer, 60)}")

  def table(self) -> None:
    print("command, how often, errors among the answers:")
    rows = [f"{name} {count} {self.errors[name]}" for name, count in sorted(self.counts.items())]
    width = max(map(len, rows)) + 3
    columns = max(1, 100 // width)
    for place in range(0, len(rows), columns):
      print("  " + "".join(row.ljust(width) for row in rows[place : place + columns]).rstrip())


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


def prepare(options: argparse.Namespace) -> Layout:
  """Lets Redis keep no records that we do not (ours refuses that; it may be another Redis)."""
  redis = Connection(options.redis, 10)
  for side in (redis, *(Connection(each, 10) for each in options.ours)):
    for name, value in (("slowlog-log-slower-than", "-1"), ("latency-tracking", "no")):
      side.ask("CONFIG", "SET", name, value)
    side.ask("SLOWLOG", "RESET")
  options.reads = {row.content[0].content.upper() for row in redis.ask("COMMAND").content
                   if b"readonly" in [flag.content for flag in row.content[2].content]}
  return layout(options.ours)


def play(comparison: Comparison, number: int) -> None:
  """Plays a round; anew if a leader is lost meanwhile."""
  for _ in range(ATTEMPTS):
    try:
      comparison.play(number)
      return
    except Unavailable as problem:
      print(f"round {number} begins again, since a node answered {problem}", flush=True)
      time.sleep(2)
      comparison.layout = prepare(comparison.options)
  raise Difference(f"{ATTEMPTS} times, a node did not carry out a request of round {number}")


def main() -> int:
  parser = argparse.ArgumentParser(description=__doc__)
  parser.add_argument("ours", metavar="OURS", type=address, nargs="+")
  parser.add_argument("redis", metavar="REDIS", type=address)
  parser.add_argument("--commands", type=int, default=1_000_000, metavar="N")
  parser.add_argument("--seed", type=int, default=1, metavar="S")
  parser.add_argument("--first", type=int, default=0, metavar="ROUND", help="begin with this round")
  parser.add_argument("--differences", type=int, default=1, metavar="N",
                      help="end after so many (default 1); each ends its round")
  parser.add_argument("--history", type=int, default=40, metavar="N",
                      help="how many requests before a difference are shown (default 40)")
  parser.add_argument("--tolerance", type=int, default=3000, metavar="MS",
                      help="by how much times to live may differ (default 3000)")
  parser.add_argument("--without", type=lambda text: re.compile(text.encode(), re.IGNORECASE),
                      metavar="PATTERN", help="leave out requests that match a regular expression")
  options = parser.parse_args()
  # Of no moment that a run could reach, so that a seed gives the same requests on the same day.
  options.epoch = int(time.time()) // 86_400 * 86_400
  comparison, differences, number = Comparison(options, prepare(options)), 0, options.first
  begin = time.monotonic()
  while comparison.total < options.commands and differences < options.differences:
    try:
      play(comparison, number)
    except Difference as difference:
      differences += 1
      print(f"DIFFERENCE in round {number} of seed {options.seed}, after:")
      comparison.show_history()
      print(f"{difference}\n  to repeat: --seed {options.seed} --first {number} --commands 1",
            flush=True)
    number += 1
  seconds = time.monotonic() - begin
  comparison.table()
  print(f"{comparison.total} commands in {number - options.first} rounds and {seconds:.0f} s, "
        f"{differences} differences; {comparison.tolerated} answers differ as they may, times to "
        f"live by {comparison.judge.worst_ms} ms at most")
  return 1 if differences else 0


if __name__ == "__main__":
  sys.exit(main())
