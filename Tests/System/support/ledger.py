"""What clients know of their own writes, and what a value that is read says about them.

A write that was sent is of unknown fate until it was acknowledged or refused: it may have been
done, or may be done at any later time, but once.
"""

import typing


class Fault(typing.NamedTuple):
  """Something that no store may show: lost, stale, doubled, reordered or strange, and how often."""

  kind: str
  times: int
  text: str


def token(number: int, size: int = 0) -> bytes:
  """What an append carries: its number, and as many bytes as wanted that follow from it."""
  head = b"%d=" % number
  filler = b"%x." % (number * 2654435761 % 4294967296)
  rest = max(0, size - len(head) - 1)
  return head + (filler * (rest // len(filler) + 1))[:rest] + b";"


class Appends:
  """A key to which one client alone appends tokens, in the order of their numbers."""

  def __init__(self, name: str, size: int = 0) -> None:
    self.name, self.size = name, size
    # Numbers by what is known of their writes; `seen` are those of unknown fate that were read.
    self.acks: set[int] = set()
    self.unknown: set[int] = set()
    self.refusals: set[int] = set()
    self.seen: set[int] = set()
    # Whether the key was deleted; None while nobody has tried.
    self.is_deleted: bool | None = None

  def sent(self, number: int) -> None:
    self.unknown.add(number)

  def acknowledged(self, number: int) -> None:
    self.unknown.discard(number)
    self.acks.add(number)

  def refused(self, number: int) -> None:
    self.unknown.discard(number)
    self.refusals.add(number)

  def deletion_sent(self) -> None:
    self.is_deleted = False

  def deletion_acknowledged(self) -> None:
    self.is_deleted = True

  def judge(self, value: bytes | None) -> list[Fault]:
    """What is wrong with a value that was read while no append was under way."""
    if self.is_deleted is not None:
      is_back = self.is_deleted and value is not None
      return [Fault("strange", 1, f"{self.name} was deleted and is there")] if is_back else []
    numbers, faults = self.numbers_in(value or b"")
    there = set(numbers)
    if twice := len(numbers) - len(there):
      which = sorted(number for number in there if numbers.count(number) > 1)
      faults.append(Fault("doubled", twice, f"{self.name}: {which[:5]} are there more than once"))
    if lost := sorted((self.acks | self.seen) - there):
      faults.append(Fault("lost", len(lost), f"{self.name}: {len(lost)} acknowledged or read are "
                          f"lost, the first is {lost[0]}"))
    if strange := sorted(there - self.acks - self.unknown):
      what = "refused" if strange[0] in self.refusals else "never sent"
      text = f"{self.name}: {strange[0]} is there and was {what}"
      faults.append(Fault("strange", len(strange), text))
    sure = [number for number in numbers if number in self.acks]
    for before, number in zip(sure, sure[1:], strict=False):
      if number < before:
        faults.append(Fault("reordered", 1, f"{self.name}: {number} stands behind {before}"))
        break
    self.seen |= there & self.unknown
    return faults

  def numbers_in(self, value: bytes) -> tuple[list[int], list[Fault]]:
    """The numbers of the tokens in a value, and what in it is no token."""
    numbers, faults = [], []
    *pieces, end = value.split(b";")
    for piece in pieces:
      head = piece.partition(b"=")[0]
      if head.isdigit() and piece + b";" == token(int(head), self.size):
        numbers.append(int(head))
      else:
        text = f"{self.name} holds {piece[:60]!r}, which nobody wrote"
        faults.append(Fault("strange", 1, text))
    if end:
      faults.append(Fault("strange", 1, f"{self.name} ends in the middle of a value"))
    return numbers, faults


class Increments:
  """A counter, to which each write adds one."""

  def __init__(self, name: str) -> None:
    self.name = name
    self.acks = self.unknown = 0

  def sent(self) -> None:
    self.unknown += 1

  def acknowledged(self) -> None:
    self.unknown -= 1
    self.acks += 1

  def refused(self) -> None:
    self.unknown -= 1

  def judge(self, value: int, is_read: bool = False) -> list[Fault]:
    """What is wrong with a value that was read, or that an increment has answered. What it has more
    than was acknowledged are writes whose fate is known from now on."""
    more = value - self.acks
    text = f"{self.name} is {value} after {self.acks} and {self.unknown} of unknown fate"
    faults = []
    if more < 0:
      faults.append(Fault("stale" if is_read else "lost", -more, text))
    if more > self.unknown:
      faults.append(Fault("doubled", more - self.unknown, text))
    self.unknown = max(0, self.unknown - max(0, more))
    self.acks = value
    return faults
