"""Proxies under the same load in turn: the command line, the costs and the table of results."""

import argparse
import collections.abc
import datetime
import glob
import shlex
import statistics
import sys
import typing

from ports import Ports
from processes import end_with
from proxies import OURS
from report import machine, short
from trial import Parser, names_of, need, need_programs

Rows = list[list[str]]


class Contest(Parser):
  """Needs some tools."""

  def __init__(
    self, script: str, text: str | None, tools: tuple[str, ...], kinds: tuple[str, ...],
    seconds: int,
  ) -> None:
    super().__init__(script, text, (
      f"Prints a table in Markdown. Needs {', '.join(tools)}.\n"
      "Environment: SHARDKV_BIN (folder of built programs)."))
    self.tools = tools
    self.add_argument("--only", metavar="NAMES", type=names_of(*kinds), default=list(kinds),
                      help=f"some of {','.join(kinds)}")
    self.add_argument("--program", metavar="FILE", help="another shardkv-proxy")
    self.add_number("--rounds", 5, "number of rounds")
    self.add_number("--seconds", seconds, "length of each load")

  def run(
    self, measure: collections.abc.Callable[[argparse.Namespace, int], Rows]
  ) -> typing.NoReturn:
    """Prints the rows that are measured; the first one is the head."""
    options = self.read()
    need(*self.tools)
    if OURS in options.only and not options.program:
      need_programs(OURS)
    with Ports() as ports:
      end_with(lambda: self.print(measure(options, ports.block())))

  def print(self, rows: Rows) -> None:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = ["| " + " | ".join(map(str.ljust, row, widths)) + " |" for row in rows]
    lines.insert(1, "| " + " | ".join("-" * width for width in widths) + " |")
    command = shlex.join([*self.prog.split(), *sys.argv[1:]])
    print(f"`{command}` on {machine()}, {datetime.date.today()}.\n", *lines, sep="\n")


def in_turn(kinds: list[str], turn: int) -> list[str]:
  """Each begins as often as the others."""
  first = turn % len(kinds)
  return kinds[first:] + kinds[:first]


def processor_seconds(processes: list[int]) -> float:
  """Of all threads; finer than the ticks of /proc/PID/stat."""
  nanoseconds = 0
  for process in processes:
    for path in glob.glob(f"/proc/{process}/task/*/schedstat"):
      with open(path, encoding="ascii") as file:
        nanoseconds += int(file.read().split()[0])
  return nanoseconds / 1e9


def middle(samples: collections.abc.Sequence[object], *fields: str) -> list[str]:
  """The medians of these fields."""
  return [short(statistics.median(getattr(one, field) for one in samples)) for field in fields]


def ratio(
  mine: collections.abc.Sequence[object], others: collections.abc.Sequence[object] | None,
  field: str,
) -> str:
  """The median of the ratios within each round; nothing without others."""
  if not others:
    return ""
  pairs = zip(mine, others, strict=True)
  return short(statistics.median(getattr(a, field) / getattr(b, field) for a, b in pairs))
