"""Random words after the templates in commands.txt, whose first lines explain the notation."""

import collections.abc
import os
import random
import re

Words = list[bytes]
# Appends some words.
Part = collections.abc.Callable[[Words], None]
# Gives a word for a capital letter.
Given = collections.abc.Callable[[], bytes]

ESCAPES = {"s": b" ", "e": b"", "r": b"\r", "n": b"\n", "0": b"\0"}
PIECES = re.compile(r"\\x(..)|\\(.)|<([^>]+)>|([^\\<]+|<)")
NUMBERS = re.compile(r"(-?\d+)\.\.(-?\d+)")
WEIGHT = re.compile(r"(\d+):")


def definitions() -> dict[str, list[str]]:
  """The tokens behind each name in commands.txt."""
  path = os.path.join(os.path.dirname(os.path.abspath(__file__)), "commands.txt")
  found: dict[str, list[str]] = {}
  with open(path, encoding="utf-8") as file:
    for line in file:
      tokens = line.split()
      if not tokens or line.startswith("#"):
        continue
      if not line.startswith(" "):
        name, _, *tokens = tokens
        if name in found:
          raise ValueError(f"commands.txt says twice what '{name}' is")
        found[name] = []
      found[name] += tokens
  return found


class Notation:
  """Chooses by `chooser`, and asks `given` for the words of capital letters."""

  definitions = definitions()

  def __init__(self, chooser: random.Random, given: dict[str, Given]) -> None:
    self.random, self.given = chooser.random, given
    self.parts: dict[str, Part] = {}

  def words(self, name: str) -> Words:
    """What is chosen of this name."""
    result: Words = []
    self.part(name)(result)
    return result

  def part(self, name: str) -> Part:
    if name not in self.parts:
      tokens = collections.deque(self.definitions[name])
      self.parts[name] = self.choice(tokens)
      if tokens:
        raise ValueError(f"{name}: '{tokens[0]}' closes nothing")
    return self.parts[name]

  def choice(self, tokens: collections.deque[str]) -> Part:
    """Reads up to the bracket that ends the choice."""
    sequences: list[list[Part]] = []
    begins = True
    while tokens and not re.fullmatch(r"\)[*?]?", tokens[0]):
      token = tokens.popleft()
      if begins:
        weight = WEIGHT.fullmatch(token)
        sequence: list[Part] = []
        sequences += [sequence] * (int(weight[1]) if weight else 1)
        begins = False
        if weight:
          continue
      if token == "|":
        begins = True
      elif token == "(":
        part = self.choice(tokens)
        sequence.append(self.repeated(part, tokens.popleft()[1:]))
      else:
        ending = token[-1] if token[-1] in "*?" and token[-2:-1] not in ("", "\\") else ""
        sequence.append(self.repeated(self.word(token.removesuffix(ending)), ending))
    count, choose = len(sequences), self.random

    def choice(words: Words) -> None:
      for part in sequences[int(choose() * count)]:
        part(words)
    return choice

  def repeated(self, part: Part, ending: str) -> Part:
    if not ending:
      return part
    most, choose = {"*": 4, "?": 2}[ending], self.random

    def several(words: Words) -> None:
      for _ in range(int(choose() * most)):
        part(words)
    return several

  def word(self, text: str) -> Part:
    if len(text) == 1 and (text in self.definitions or text.isupper()):
      return self.named(text)
    parts = [self.piece(*found.groups()) for found in PIECES.finditer(text)]
    if len(parts) == 1:
      return parts[0]

    def joined(words: Words) -> None:
      pieces: Words = []
      for part in parts:
        part(pieces)
      words.append(b"".join(pieces))
    return joined

  def piece(self, code: str | None, escape: str | None, inner: str | None, text: str) -> Part:
    if not inner:
      word = (bytes([int(code, 16)]) if code else
              ESCAPES.get(escape, escape.encode()) if escape else text.encode())
      return lambda words: words.append(word)
    name, power, count = inner.partition("^")
    if power:
      return self.power(name, count)
    if numbers := NUMBERS.fullmatch(inner):
      low, size, choose = int(numbers[1]), int(numbers[2]) - int(numbers[1]) + 1, self.random
      return lambda words: words.append(b"%d" % (low + int(choose() * size)))
    return self.named(inner)

  def power(self, name: str, count: str) -> Part:
    numbers, choose = NUMBERS.fullmatch(count), self.random
    low, high = (int(numbers[1]), int(numbers[2])) if numbers else (int(count), int(count))
    part = self.named(name) if name in self.definitions else None

    def power(words: Words) -> None:
      times = low + int(choose() * (high - low + 1))
      pieces: Words = [] if part else [name.encode() * times]
      if part:
        for _ in range(times):
          part(pieces)
      words.append(b"".join(pieces))
    return power

  def named(self, name: str) -> Part:
    """Looked up when it is needed, since names may stand behind their use."""
    if name in self.given:
      word = self.given[name]
      return lambda words: words.append(word())
    if name not in self.definitions:
      raise ValueError(f"commands.txt does not say what '{name}' is")
    return lambda words: self.part(name)(words)
