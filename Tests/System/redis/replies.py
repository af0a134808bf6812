"""Whether two servers mean the same by replies that are not equal byte for byte."""

import collections.abc
import re
import typing

from resp import Reply

Request = list[bytes]

# Lists whose order Redis does not define, of elements and of pairs.
ELEMENTS = {b"smembers", b"sinter", b"sunion", b"sdiff", b"spop", b"hkeys", b"hvals"}
PAIRS = {b"hgetall"}
SCANS = {b"scan": 1, b"sscan": 1, b"hscan": 2, b"zscan": 2}
PLACES = {b"geosearch", b"georadius", b"georadius_ro", b"georadiusbymember",
          b"georadiusbymember_ro"}
DRAWS = {b"srandmember", b"hrandfield", b"zrandmember"}
# Fields of XINFO that say how long ago something was, or how the server stores it.
OWN_FIELDS = set(map(str, (b"idle", b"seen-time", b"radix-tree-keys", b"radix-tree-nodes")))
# These are -1 for a consumer that has never got an entry.
ACTIVITY = set(map(str, (b"inactive", b"active-time")))
# Fields of XINFO that only Redis 8.8 has, or that it calculates differently.
NEWEST_FIELDS = re.compile(r"b'(idmp-.*|[ip]ids-.*|nacked-count|entries-read|lag)'")
FRACTION = re.compile(rb"-?(\d+\.\d+(e[-+]\d+)?|\d+e[-+]\d+|\d{16,})")
ENTRY = re.compile(r"b'\d+-\d+'")


class Judge:
  """Allows what docs/reference/redis.md says need not be equal, and what differs as time passes."""

  def __init__(
    self, tolerance_ms: int, is_split: bool = False, redirects: bool = False,
    is_newest: bool = False,
  ) -> None:
    """`is_split`: several groups have data; `redirects`: clients know where keys are; `is_newest`:
    the other server is Redis 8.8."""
    self.is_newest = is_newest
    self.tolerance_ms, self.is_split, self.redirects = tolerance_ms, is_split, redirects

  def same(self, request: Request, ours: Reply, theirs: Reply) -> bool:
    words = [part.lower() for part in request]
    name = words[0]
    if self.redirects and self.is_split and ours.kind == theirs.kind == "-" and (
      ours.content[:9] == b"CROSSSLOT"
    ):
      # By a wrong number of keys, other words are keys, too.
      return True
    if name == b"zscan" or self.is_newest and (name == b"geopos" or name in PLACES):
      ours, theirs = as_numbers(ours), as_numbers(theirs)
    if name.startswith((b"z", b"bz")):
      ours, theirs = without_signs(ours), without_signs(theirs)
    if ours == theirs:
      return True
    if self.is_newest and ours.kind == theirs.kind == "-" and (
      ours.content.removesuffix(b", with args beginning with: ")
      == theirs.content.replace(b"an ID, '+', or", b"an ID or")
    ):
      return True
    rule: collections.abc.Callable[[list[bytes], Reply, Reply], bool] | None
    rule = getattr(self, "of_" + name.decode("latin-1"), None)
    if rule is not None:
      return rule(words, ours, theirs)
    if name in SCANS:
      return self.same_scan(words, ours, theirs)
    if name in ELEMENTS:
      return as_set(ours) == as_set(theirs)
    if name in PAIRS:
      return as_set(ours, 2) == as_set(theirs, 2)
    if name in DRAWS:
      return self.same_draw(words, ours, theirs)
    if name in PLACES and not {b"asc", b"desc", b"count"} & set(words):
      return as_set(ours) == as_set(theirs)
    return False

  # --- Times, which differ by what passes between the two requests ---

  def of_pttl(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    return self.near(ours, theirs, 1)

  def of_ttl(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    return self.near(ours, theirs, 1000)

  of_pexpiretime, of_expiretime = of_pttl, of_ttl

  def of_hpttl(self, words: list[bytes], ours: Reply, theirs: Reply) -> bool:
    unit_ms = 1 if words[0].startswith(b"hp") else 1000
    return ours.kind == theirs.kind == "*" and all(
      own == other or self.near(own, other, unit_ms)
      for own, other in zip(ours.content, theirs.content, strict=True))

  of_httl = of_hexpiretime = of_hpexpiretime = of_hpttl

  def near(self, ours: Reply, theirs: Reply, unit_ms: int) -> bool:
    if not are_numbers(ours, theirs) or min(ours.content, theirs.content) < 0:
      return False
    return abs(ours.content - theirs.content) * unit_ms <= max(self.tolerance_ms, unit_ms)

  def of_time(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    return ours.kind == theirs.kind and len(ours.content) == len(theirs.content) == 2

  def of_xpending(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """Rows of entry, consumer, idle time and count."""
    def timeless(reply: Reply) -> typing.Any:
      if not isinstance(reply.content, list):
        return reply
      return [row.content[:2] + row.content[3:] if isinstance(row.content, list)
              and len(row.content) == 4 else row for row in reply.content]
    return bool(timeless(ours) == timeless(theirs))

  def of_xinfo(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    if self.is_newest:
      ours, theirs = without_newest_fields(ours), without_newest_fields(theirs)
    return bool(without_own_fields(ours) == without_own_fields(theirs))

  # --- Keys ---

  def of_dbsize(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """Keys that are expired and not removed yet are counted, by both."""
    if not are_numbers(ours, theirs):
      return False
    # Only those of the node's group.
    if self.redirects and self.is_split:
      return bool(ours.content <= theirs.content + 3)
    return bool(abs(ours.content - theirs.content) <= 3)

  def of_cluster(self, words: list[bytes], ours: Reply, theirs: Reply) -> bool:
    if words[1] == b"countkeysinslot":
      return are_numbers(ours, theirs) and abs(ours.content - theirs.content) <= 3
    return as_set(ours) == as_set(theirs)

  def of_msetex(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """Redis looks at the slot of a key that has no value."""
    return ours.kind == theirs.kind == "-" and theirs.content.startswith(b"CROSSSLOT")

  def of_randomkey(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    return ours.kind == theirs.kind

  def of_keys(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    return self.same_keys(as_set(ours), as_set(theirs))

  def same_keys(self, ours: list[str], theirs: list[str]) -> bool:
    """With routing redirect, a node lists those of its group."""
    return set(ours) <= set(theirs) if self.redirects and self.is_split else ours == theirs

  def same_scan(self, words: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """A cursor, and elements or pairs. Each server has its own order and positions."""
    if not all(isinstance(side.content, list) and len(side.content) == 2
               for side in (ours, theirs)):
      return False
    cursors = [words[1 if words[0] == b"scan" else 2], *(
      side.content[0].content for side in (ours, theirs))]
    if cursors != [b"0"] * 3:
      return True
    size = 1 if b"novalues" in words else SCANS[words[0]]
    own, other = (as_set(side.content[1], size) for side in (ours, theirs))
    if words[0] == b"scan":
      return self.same_keys(own, other)
    # A table that Redis is growing can show an element twice.
    return set(own) == set(other)

  def of_sort(self, words: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """Sets have no order, and neither have elements of equal weight. Redis compares texts only up
    to a zero byte."""
    if ours.kind != theirs.kind or not isinstance(theirs.content, list):
      return False
    has_zero = any(b"\0" in (element.content or b"") for element in theirs.content)
    if b"by" not in words and not (b"alpha" in words and has_zero):
      return False
    return (len(ours.content) == len(theirs.content) if b"limit" in words
            else as_set(ours) == as_set(theirs))

  of_sort_ro = of_sort

  def same_draw(self, words: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """Of as many elements; the same ones if all are drawn."""
    if ours.kind != theirs.kind:
      return False
    if not isinstance(ours.content, list):
      return len(words) == 2
    is_nested = any(isinstance(element.content, list) for element in theirs.content)
    size = 2 if len(words) == 4 and not is_nested else 1
    own, other = as_set(ours, size), as_set(theirs, size)
    return own == other if words[2] == b"100000" else len(own) == len(other)

  def of_getbit(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """What only a Redis refuses whose values have at most 16 MiB, as here."""
    return theirs.kind == "-" and theirs.content[:14] in (b"ERR bit offset", b"ERR Insufficie")

  of_lcs = of_getbit

  # --- What describes a server or how it stores values ---

  def of_dump(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """Each server reads the payloads of both."""
    return ours.kind == theirs.kind == "$"

  def of_object(self, words: list[bytes], ours: Reply, theirs: Reply) -> bool:
    if words[1] == b"encoding":
      # Redis' depends on the commands that made the value.
      return ours.kind == theirs.kind == "$"
    # Redis does not share a number that came about by counting.
    return are_numbers(ours, theirs) or words[1] == b"freq" and ours.kind == theirs.kind == "-"

  def of_slowlog(self, words: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """Only shardkv's has requests that waited for disks."""
    return ours.kind == theirs.kind and words[1] in (b"len", b"get")

  def of_info(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    return ours.kind == theirs.kind

  def of_command(self, words: list[bytes], ours: Reply, theirs: Reply) -> bool:
    """The whole table; test_oracle.py compares each row."""
    return ours.kind == theirs.kind == "*" and words in ([b"command"], [b"command", b"info"])

  def of_memory(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    return are_numbers(ours, theirs)

  def of_client(self, words: list[bytes], ours: Reply, theirs: Reply) -> bool:
    # There are other connections.
    return words[1:] == [b"id"] and are_numbers(ours, theirs) or (
      words[1:] == [b"list"] and ours.kind == theirs.kind)

  def of_hello(self, _: list[bytes], ours: Reply, theirs: Reply) -> bool:
    return self.without_id(ours) == self.without_id(theirs)

  @staticmethod
  def without_id(hello: Reply) -> Reply:
    """What HELLO answers, but the number of the connection."""
    if not isinstance(hello.content, list):
      return hello
    names = [element.content for element in hello.content[::2]]
    values = hello.content[1::2]
    return Reply(hello.kind, [
      (name, value.kind, None if name == b"id" else value.content)
      for name, value in zip(names, values, strict=False)
    ])

  # --- Transactions ---

  def same_of_transaction(self, requests: list[Request], ours: Reply, theirs: Reply) -> bool:
    """What EXEC answers to the requests that were queued."""
    if ours.kind != theirs.kind or not isinstance(ours.content, list):
      return False
    if not isinstance(theirs.content, list) or len(ours.content) != len(theirs.content):
      return False
    return len(requests) == len(ours.content) and all(
      own == other or self.same(request, own, other)
      for request, own, other in zip(requests, ours.content, theirs.content, strict=True)
    )


def are_numbers(ours: Reply, theirs: Reply) -> bool:
  return ours.kind == theirs.kind == ":"


def without_signs(reply: Reply) -> Reply:
  """With scores as they are here, where none is -0."""
  if isinstance(reply.content, list):
    return Reply(reply.kind, [without_signs(element) for element in reply.content])
  return Reply(reply.kind, b"0") if reply.content == b"-0" else reply


def as_numbers(reply: Reply) -> Reply:
  """With the shortest digits for each fraction or very large number."""
  if isinstance(reply.content, list):
    return Reply(reply.kind, [as_numbers(element) for element in reply.content])
  is_fraction = isinstance(reply.content, bytes) and FRACTION.fullmatch(reply.content)
  return Reply(reply.kind, repr(float(reply.content)).encode()) if is_fraction else reply


def without_newest_fields(reply: Reply) -> Reply:
  if not isinstance(reply.content, list):
    return reply
  return Reply(reply.kind, [
    without_newest_fields(element) for place, element in enumerate(reply.content)
    if not NEWEST_FIELDS.fullmatch(str(reply.content[place - place % 2].content))])


def as_set(reply: Reply, size: int = 1) -> list[str]:
  """The elements of a reply, or groups of so many, in one order."""
  if not isinstance(reply.content, list):
    return [repr(reply)]
  elements = reply.content
  return sorted(repr(elements[place : place + size]) for place in range(0, len(elements), size))


def without_own_fields(reply: Reply) -> typing.Any:
  """XINFO's answer with the fields that can be equal. The last but one of a pending entry is a
  time."""
  if not isinstance(reply.content, list):
    return reply
  elements, kept = reply.content, []
  if len(elements) in (3, 4) and ENTRY.fullmatch(str(elements[0].content)):
    return elements[:-2] + elements[-1:]
  for place, element in enumerate(elements):
    is_own = place % 2 == 1 and str(elements[place - 1].content) in OWN_FIELDS
    if place % 2 == 1 and str(elements[place - 1].content) in ACTIVITY:
      kept.append(element.content == -1)
    else:
      kept.append(None if is_own else without_own_fields(element))
  return kept
