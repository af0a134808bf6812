"""What the connections of a comparison ask in a round."""

import fnmatch
import time
import typing

from commands import KEYED, SPANNING, Commands, Request

# Refused between MULTI and EXEC.
OF_ALL_KEYS = {b"KEYS", b"SCAN", b"DBSIZE", b"RANDOMKEY", b"FLUSHALL", b"FLUSHDB", b"SWAPDB"}
TAGS = [b"{t}", b"{u}", b"{v}", b"{w}"]


class Link:
  """What of a connection's state decides what may be asked on it."""

  def __init__(self, tags: list[bytes]) -> None:
    """The tags of the keys that its server takes."""
    self.tags = tags
    self.is_open = self.watches = False
    # Of all keys, as long as these must be of one slot.
    self.tag = tags[0]

  def note(self, request: Request) -> None:
    word = request[0].upper()
    if len(request) == 1 and word == b"MULTI":
      self.is_open = True
    elif len(request) == 1 and (word == b"RESET" or self.is_open and word in (b"EXEC", b"DISCARD")):
      self.is_open = self.watches = False
    elif word == b"WATCH" and len(request) > 1:
      self.watches = True


def upsets_redis(request: Request, is_first: bool, is_newest: bool) -> bool:
  """Redis overflows at the highest index or time to live, and does not answer a wrong login while
  other answers wait. Redis 8.8 does not sort an empty element as 0."""
  words = [word.upper() for word in request]
  if words[0] in (b"SORT", b"SORT_RO"):
    return is_newest and b"ALPHA" not in words
  if words[0] in (b"LSET", b"RESTORE"):
    return any(word.startswith(b"92233720368547758") for word in words[2:3])
  return not is_first and words[0] in (b"AUTH", b"HELLO") and b"AUTH" in words


def concerns_databases(request: Request) -> bool:
  """With routing redirect, nodes answer these like a cluster of Redis 7.0."""
  words = [word.upper() for word in request]
  return words[0] == b"COPY" and b"DB" in words or words[0] == b"CONFIG" and any(
    fnmatch.fnmatchcase(b"DATABASES", word) for word in words[2:])


class Stories:
  """A round of requests, drawn from its seed. With `one_slot`, the keys of a transaction have one
  tag. With `is_split`, no request needs one group with all keys. With `is_newest`, they include
  the commands of Redis 8.8, and none about connections and the server."""

  def __init__(
    self, seed: str, epoch: int, one_slot: bool, is_split: bool = False, is_newest: bool = False,
  ) -> None:
    self.is_newest = is_newest
    self.names = (*KEYED, "newer", "newer", *["newest"] * 10 * is_newest)
    self.commands = Commands(seed, epoch)
    self.random = self.commands.random
    self.one_slot = one_slot
    self.is_split = one_slot or is_split

  def batch(self, link: Link) -> list[Request]:
    """Requests to be sent at once, each with one answer unless said otherwise."""
    commands, draw = self.commands, self.random.random()
    if not link.is_open and not link.watches:
      link.tag = self.random.choice((*link.tags[:1] * 8, *link.tags))
    commands.tag = link.tag
    count = self.random.randrange(1, self.random.choice((3, 100, 400)))
    if link.is_open and self.random.random() < 0.7 or draw < 0.13:
      requests = self.transaction(link)
    elif draw < 0.50 or self.is_newest and 0.84 <= draw < 0.93:
      more = ["counts"] if self.is_split else ["counts", "lookups"]
      requests = [self.keyed(link, *self.names, *more) for _ in range(count)]
    elif draw < 0.75:
      # Commands on few keys, which meet more often.
      names = self.random.choices(self.names, k=2)
      requests = [self.keyed(link, *names) for _ in range(count)]
    elif draw < 0.77:
      requests = [self.keyed(link, "blocking") for _ in range(2)]
    elif draw < 0.80:
      requests = [commands.request("watched", "steps") for _ in range(count)]
    elif draw < 0.84:
      requests = [commands.any_arguments(self.one_slot) for _ in range(20)]
    elif draw < 0.88:
      requests = [commands.request("greetings", "plain", "selects") for _ in range(5)]
    elif draw < 0.93:
      requests = [commands.request("clients", "servers") for _ in range(10)]
      if not link.is_open:
        requests += [commands.request("details") for _ in range(5)]
    elif draw < 0.96:
      requests = self.ending(link) + [commands.request("keyspace") for _ in range(6)]
    elif draw < 0.975:
      # Of such values, no more than a few are asked for at once.
      requests = [*self.ending(link), *(commands.request("great") for _ in range(6)),
                  [b"DEL", commands.tag + b"great"]]
    elif draw < 0.985 and not link.is_open:
      requests = self.muted()
    elif draw < 0.995 or self.is_split:
      requests = [self.keyed(link, "draws", "keys") for _ in range(3)]
    else:
      requests = [commands.request("databases") for _ in range(5)]
    asked: list[Request] = []
    for request in requests:
      if upsets_redis(request, not asked and not link.is_open, self.is_newest) or (
        self.one_slot and concerns_databases(request)
      ):
        continue
      if not link.is_open or request[0].upper() not in OF_ALL_KEYS:
        link.note(request)
        asked.append(request)
    return asked or [[b"PING"]]

  def first(self, tag: bytes) -> list[Request]:
    """The watched keys are always there."""
    self.commands.tag = tag
    return [[b"SET", self.commands.watched(number), b"0"] for number in range(3)]

  def ending(self, link: Link) -> list[Request]:
    return [[b"DISCARD"]] if link.is_open else []

  def keyed(self, link: Link, *names: str) -> Request:
    """Where that is possible, each request has other tags."""
    is_free = not self.one_slot or not link.is_open and not link.watches
    if is_free and self.random.random() < 0.1:
      self.commands.tag = self.random.choice(link.tags)
    request = self.commands.request(*names)
    if is_free and self.commands.tag and request[0].upper() in SPANNING:
      request = self.commands.spread(request, link.tags)
    return request

  def transaction(self, link: Link) -> list[Request]:
    """One as it should be, or its end; now and then it stays open for a while."""
    requests: list[Request] = []
    if not link.is_open:
      if self.random.random() < 0.5:
        requests.append([b"WATCH", self.commands.watched(self.random.randrange(3))])
        # Another connection may come in between.
        if self.random.random() < 0.3:
          return requests
      requests.append([b"MULTI"])
    for number in range(self.random.randrange(1, 8)):
      requests.append(self.commands.request(*(self.names if number % 2 else ["watched"])))
    if self.random.random() < 0.8:
      requests.append([self.random.choice((b"EXEC", b"EXEC", b"EXEC", b"exec", b"DISCARD"))])
    return requests

  def muted(self) -> list[Request]:
    """CLIENT REPLY: SKIP takes itself and the next answer away, OFF all up to ON."""
    key = self.commands.key("S")
    one = [b"SET", key, b"muted"]
    if self.random.random() < 0.5:
      return [[b"CLIENT", b"REPLY", b"SKIP"], one, [b"PING"]]
    return [[b"CLIENT", b"REPLY", b"OFF"], one, [b"GET", key], [b"CLIENT", b"REPLY", b"ON"]]


def short_lives(stories: Stories) -> tuple[list[Request], list[Request]]:
  """Keys that live for less than a second; what is asked before, and after they are gone."""
  keys = [b"{t}s%d" % number for number in range(12)]
  pick: typing.Callable[[tuple[str, ...]], str] = stories.random.choice
  making: list[Request] = []
  asking: list[Request] = []
  for key in keys:
    life = stories.random.randrange(50, 900)
    deadline = int(time.time() * 1000) + 700
    making += lines({"k": key}, pick((
      f"SET k v PX {life}", f"PSETEX k {life} v", f"SET k v|PEXPIRE k {life}", "SETEX k 1 v",
      f"SET k v|GETEX k PX {life}", "SET k v|EXPIRE k 1", f"SET k v|PEXPIREAT k {deadline}",
      f"RPUSH k v|PEXPIRE k {life}", f"ZADD k 1 v|PEXPIRE k {life}",
      f"XADD k 1 f v|PEXPIRE k {life}",
    )))
    asking += lines({"k": key}, pick((
      "GET k", "EXISTS k", "PTTL k", "TYPE k", "STRLEN k", "INCR k|TTL k", "APPEND k x|GET k|TTL k",
      "SETNX k new", "RENAME k k", "PERSIST k", "DEL k", "GETDEL k", "SET k v XX", "EXPIRE k 100",
      "SET k v KEEPTTL|TTL k", "COPY k {t}sc", "GETEX k", "LPOP k", "RPUSH k x|TTL k", "ZCARD k",
      "LRANGE k 0 -1", "XLEN k", "SMEMBERS k", "DUMP k",
    )))
  return making, [*asking, [b"KEYS", b"{t}s*"], [b"DEL", b"{t}sc", *keys]]


# What a client waits for, and what another one does then; j and k are keys.
WAITS = """
BLPOP k 5 > RPUSH k v w
BRPOP j k 5 > LPUSH k v w
BLPOP k 5 > RPUSH j v w|RENAME j k
BLPOP k 5 > RPUSH j v w|COPY j k
BLPOP k 5 > RPUSH j v w|SORT j ALPHA STORE k
BLPOP k 5 > RPUSH j v w|LMOVE j k RIGHT LEFT
BLPOP k 5 > RPUSH j v|RPOPLPUSH j k
BLPOP k 5 > MULTI|RPUSH k v|LPOP k|RPUSH k w|EXEC
BLPOP k 5 > SADD k v|DEL k|RPUSH k w
BLPOP k 5 > EVAL return#redis.call('rpush',KEYS[1],ARGV[1]) 1 k v
BLMOVE k j LEFT RIGHT 5 > RPUSH j w|RPUSH k v
BLMOVE k k LEFT RIGHT 5 > RPUSH k v
BRPOPLPUSH k j 5 > RPUSH k v w
BLMPOP 5 2 j k LEFT COUNT 2 > RPUSH k v w v
BLMPOP 5 1 k RIGHT > RPUSH k v
BZPOPMIN k 5 > ZADD k 2 v 1 w
BZPOPMAX j k 5 > ZADD k 2 v 1 w
BZPOPMIN k 5 > ZADD j 2 v 1 w|ZUNIONSTORE k 1 j WEIGHTS 2
BZPOPMIN k 5 > ZADD j 2 v 1 w|ZRANGESTORE k j 0 0
BZPOPMIN k 5 > GEOADD k 13.36 38.11 v
BZPOPMIN k 5 > GEOADD j 13.36 38.11 v|GEOSEARCHSTORE k j FROMLONLAT 13 38 BYRADIUS 100 km
BZMPOP 5 1 k MAX COUNT 2 > ZADD k 2 v 1 w
BZMPOP 5 2 j k MIN > ZADD k 2 v 1 w|ZINCRBY k 1 v
XREAD BLOCK 5000 STREAMS k 0 > XADD k 5-1 f v
XREAD COUNT 1 BLOCK 5000 STREAMS j k 0 5-1 > XADD k 5-1 f v|XADD k 5-2 f w
XREAD BLOCK 5000 STREAMS k 0 > XADD j 5-1 f v|RENAME j k
""".strip().split("\n")


def waiting(stories: Stories, tag: bytes) -> list[Request]:
  """A request that waits; what another client asks before, and what it asks then."""
  first, second = stories.random.choice(WAITS).split(" > ")
  words = {"j": tag + b"j", "k": tag + b"k", "v": stories.commands.notation.words("e")[0],
           "w": stories.random.choice((b"w", b"w" * 1100))}
  return [*lines(words, first), [b"DEL", words["k"], words["j"]], *lines(words, second)]


def lines(words: dict[str, bytes], text: str) -> list[Request]:
  return [[words.get(word, word.replace("#", " ").encode()) for word in line.split()]
          for line in text.split("|")]
