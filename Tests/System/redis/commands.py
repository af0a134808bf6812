"""Random requests, valid and not, after the templates in commands.txt."""

import random

from notation import Notation
from store import slot

Request = list[bytes]

# Commands on keys of all types.
TYPES = ("strings", "bitmaps", "hashes", "lists", "sets", "sorted", "streams", "places",
         "estimates")
KEYED: tuple[str, ...] = (
  *TYPES * 3, *("lists", "sorted", "streams") * 3, "keys", "dumps", "sorting")
# Their keys can be in several slots, where clients need not know about slots.
SPANNING = {b"MGET", b"MSET", b"DEL", b"UNLINK", b"EXISTS", b"TOUCH", b"MSETEX"}
# With other arguments, these would draw elements, wait, delete all keys, or make HyperLogLogs,
# whose bytes differ.
EXACT = {b"FLUSHALL", b"FLUSHDB", b"SPOP", b"BLPOP", b"BRPOP", b"BLMOVE", b"BRPOPLPUSH", b"BLMPOP",
         b"BZPOPMIN", b"BZPOPMAX", b"BZMPOP", b"XREAD", b"XREADGROUP", b"PFADD", b"PFCOUNT",
         b"PFMERGE"}
ODD_NAMES = (b"\r\n\x00", b"\xff\xfe", b"\xc3\xa9", b"e\xcc\x81", b"", b"k" * 3000)


class Commands:
  """`tag` begins the names of all keys of a request. `epoch` is a time in seconds that all
  deadlines are far from."""

  def __init__(self, seed: str, epoch: int, tag: bytes = b"{t}") -> None:
    self.random = random.Random(seed)
    self.epoch, self.tag = epoch, tag
    # What DUMP has last returned, also of a HyperLogLog.
    self.payload = self.estimate = b""
    given = {letter: (lambda letter=letter: self.key(letter)) for letter in "SLHEZXPGA"}
    self.notation = Notation(self.random, given | {
      "N": lambda: b"%d" % self.random.randrange(12),
      "T": lambda: b"%d" % self.period(), "M": lambda: b"%d" % (1000 * self.period() + 7),
      "D": lambda: b"%d" % (self.epoch + self.period()),
      "U": lambda: b"%d" % (1000 * (self.epoch + self.period()) + 7),
      "R": lambda: self.payload, "Q": lambda: self.estimate,
      "W": lambda: self.watched(self.random.randrange(3)), "B": lambda: self.tag + b"great",
      "J": lambda: self.tag, "K": lambda: b"%d" % slot(self.tag),
      "Y": lambda: self.tag + b"Y%d" % self.random.randrange(2),
      "F": lambda: self.tag + b"F%d" % self.random.randrange(2),
      "C": lambda: self.tag + b"C%d" % self.random.randrange(2),
    })

  def watched(self, number: int) -> bytes:
    return self.tag + b"W%d" % number

  def key(self, letter: str) -> bytes:
    """Of this type, or now and then of another one."""
    if letter == "A" or letter not in "PG" and self.random.random() < 0.03:
      letter = self.random.choice("SLHEZX")
    if self.random.random() < 0.003:
      return self.tag + letter.encode() + self.random.choice(ODD_NAMES)
    number = self.random.randrange(2 if letter in "XGP" else 3)
    return b"%s%s%d" % (self.tag, letter.encode(), number)

  def period(self) -> int:
    """Seconds from now; some are over."""
    far = self.random.randrange(600, 10**7)
    return far if self.random.random() < 0.8 else -far

  def request(self, *names: str) -> Request:
    """One of these lists, with a mistake now and then."""
    request = self.notation.words(self.random.choice(names))
    draw = self.random.random()
    if draw < 0.3:
      request[0] = request[0].lower()
    elif draw > 0.98 and request[0].upper() not in EXACT:
      if draw > 0.99:
        request.append(self.tag + b"x")
      elif len(request) > 1:
        request.pop()
    return request

  def spread(self, request: Request, tags: list[bytes]) -> Request:
    """The same with keys of these tags."""
    return [self.random.choice(tags) + word[len(self.tag) :] if word.startswith(self.tag) else word
            for word in request]

  def any_arguments(self, one_slot: bool) -> Request:
    """A command that gets what it may not expect; all of it may be keys."""
    request = self.request(*KEYED, "plain")[:1]
    if request[0].upper() in EXACT:
      return request
    # No key may end while it is looked at: a millisecond, or a second, is too short.
    number = b"7000000" if b"EX" in request[0].upper() else b"1"
    words = [self.tag + b"x"] * 3 if one_slot else [self.tag + b"x", number, b"x"]
    return request + self.random.choices(words, k=self.random.randrange(7))

  def note(self, request: Request, payload: bytes) -> None:
    """That a DUMP returned this. Great values would make the run slow."""
    if len(payload) > 100_000:
      return
    if b"P" in request[1]:
      self.estimate = payload
    else:
      self.payload = payload
