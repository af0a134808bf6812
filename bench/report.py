"""Results as tables for people and for the docs, and as JSON."""

import bisect
import collections.abc
import dataclasses
import datetime
import itertools
import os
import statistics
import typing

from measure import Sample
from rounds import Result

LINE_WIDTH, NAME_WIDTH = 100, 21


class Column(typing.NamedTuple):
  """Its cells are made of a result, and of the one that it is compared with."""

  title: str
  width: int
  cell: collections.abc.Callable[[Result, Result], str]


class Table(typing.NamedTuple):
  """The first result is the one that the others are compared with."""

  title: str
  names: list[str]
  results: list[Result]
  columns: list[Column]


def short(number: float) -> str:
  """With three digits, or all that stand before the point."""
  if number >= 100:
    return f"{number:,.0f}"
  return f"{number:.{2 if number < 10 else 1}f}" if number >= 0.1 else f"{number:.2g}"


def with_range(values: list[float]) -> str:
  """The median, and the least and the most if there are several."""
  between = f" ({short(min(values))}-{short(max(values))})" if len(values) > 1 else ""
  return short(statistics.median(values)) + between


def middle(samples: list[Sample], field: str) -> str:
  values = [getattr(one, field) for one in samples]
  return "-" if not values or None in values else short(statistics.median(values))


def peak(title: str, width: int, field: str) -> Column:
  return Column(title, width, lambda one, _: middle(one.peaks, field))


def latencies(prefix: str, is_open: bool) -> list[Column]:
  """In milliseconds, at the peak or in the open loop."""

  def column(title: str, field: str) -> Column:
    return Column(f"{prefix} {title}", 13, lambda one, _: middle(
      one.tails if is_open else one.peaks, field))

  return [column("p50 ms", "p50"), column("p99", "p99"), column("p99.9", "p999")]


def syncs(one: Result, _: Result) -> str:
  """By the system's own counter, or else as they were traced."""
  counted = middle(one.peaks, "syncs")
  return short(one.calls.syncs) if counted == "-" and one.calls else counted


def relative(field: str) -> collections.abc.Callable[[Result, Result], str]:
  def cell(one: Result, first: Result) -> str:
    pairs = zip(one.peaks, first.peaks, strict=True)
    costs = [(getattr(mine, field), getattr(its, field)) for mine, its in pairs]
    return with_range([mine / its for mine, its in costs]) if all(b for _, b in costs) else "-"

  return cell


RATE = Column("a second (least-most)", 27, lambda one, _: with_range([x.rate for x in one.peaks]))
CPU = peak("CPU us", 8, "processor_microseconds")
DISK = [Column("syncs", 8, syncs), peak("written", 9, "written_bytes")]


def comparison(results: list[Result]) -> Table:
  """Systems under the same load."""
  first, work = results[0], results[0].work
  columns = [
    RATE,
    # How many times this one's rate the first has.
    Column(f"{first.system.name} / this one", 20,
           lambda one, base: "" if one is base else with_range(base.ratios(one))),
    CPU, *DISK, Column("calls", 7, lambda one, _: short(one.calls.calls) if one.calls else "-"),
    *latencies("peak", False), *latencies("half", True)]
  title = (f"{work.operation}, {work.clients} clients with {work.in_flight} in flight, "
           f"{work.value_bytes:,}-byte values, {work.keys:,} keys")
  return Table(title, [one.system.title for one in results], results, columns)


def growth(kind: str, field: str, results: list[Result]) -> Table:
  """One system and operation, step by step."""
  turn = Column("longest turn ms", 17, lambda one, _: (
    short(max(one.turns) / 1000) if one.turns else "-"))
  fill = Column("filling s", 11, lambda one, _: (
    short(statistics.median(one.fills)) if one.fills else "-"))
  columns = [
    RATE, Column("of the first", 18, relative("rate")), peak("p99 ms", 8, "p99"), CPU,
    Column("of the first", 18, relative("processor_microseconds")), *DISK, turn, fill]
  names = [f"{getattr(one.work, field):,}" for one in results]
  title = f"{results[0].work.operation} by {kind}, {results[0].system.title}"
  return Table(title, names, results, columns)


def as_text(table: Table) -> str:
  """Columns that a line has no room for follow below."""
  lines, rest = [table.title], table.columns
  while rest:
    ends = list(itertools.accumulate((one.width for one in rest), initial=NAME_WIDTH))
    count = bisect.bisect_right(ends, LINE_WIDTH) - 1
    columns, rest = rest[:count], rest[count:]
    lines.append(" " * NAME_WIDTH + "".join(f"{one.title:>{one.width}}" for one in columns))
    for name, result in zip(table.names, table.results, strict=True):
      cells = [f"{one.cell(result, table.results[0]):>{one.width}}" for one in columns]
      lines.append(f"{name:{NAME_WIDTH}}{''.join(cells)}")
  for name, result in zip(table.names, table.results, strict=True):
    if errors := sum(one.errors for one in result.peaks + result.tails):
      lines.append(f"{name}: {errors:,} requests were answered with an error")
  return "\n".join(lines) + "\n"


def machine() -> str:
  with open("/proc/cpuinfo", encoding="utf-8") as file:
    models = [line.partition(":")[2].strip() for line in file if line.startswith("model name")]
  model = models[0] if models else os.uname().machine
  return f"{os.cpu_count()} cores of {model}, Linux {os.uname().release}"


def as_markdown(tables: list[Table], command: str) -> str:
  lines = [f"`{command}` on {machine()}, {datetime.date.today()}."]
  header: list[str] = []
  for table in tables:
    titles = [one.title for one in table.columns]
    if titles != header:
      lines += ["", f"| | {' | '.join(titles)} |", "| --- " * (len(titles) + 1) + "|"]
      header = titles
    lines.append(f"| **{table.title}** |" + " |" * len(titles))
    for name, result in zip(table.names, table.results, strict=True):
      cells = [one.cell(result, table.results[0]) for one in table.columns]
      lines.append(f"| {name} | {' | '.join(cells)} |")
  return "\n".join(lines) + "\n"


def as_document(tables: list[Table], command: str) -> dict[str, typing.Any]:
  """Every round's values."""
  return {
    "command": command, "machine": machine(), "date": str(datetime.date.today()),
    "results": [
      {"title": table.title, "system": one.system.name, "name": name,
       "work": dataclasses.asdict(one.work),
       "peaks": [dataclasses.asdict(sample) for sample in one.peaks],
       "halfRate": [dataclasses.asdict(sample) for sample in one.tails],
       "traced": dataclasses.asdict(one.calls) if one.calls else None,
       "longestTurnMicroseconds": one.turns, "fillSeconds": one.fills}
      for table in tables for name, one in zip(table.names, table.results, strict=True)],
  }
