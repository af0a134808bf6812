"""Bars of what systems reach, as an SVG that is readable on light and on dark pages."""

import html
import statistics

from report import Table, short

WIDTH, LEFT, RIGHT = 760, 170, 90
ROW, BAR, TITLE = 24, 14, 40
STYLE = """
  text { font: 13px system-ui, sans-serif; fill: #24292f }
  .title { font-weight: 600 }
  .page { fill: #ffffff }
  .first { fill: #0969da }
  .other { fill: #9aa4af }
  .range { stroke: #24292f; stroke-width: 1.5 }
  @media (prefers-color-scheme: dark) {
    text { fill: #e6edf3 }
    .page { fill: #0d1117 }
    .first { fill: #4493f8 }
    .other { fill: #6e7681 }
    .range { stroke: #e6edf3 }
  }
"""


def panel(title: str, rates: dict[str, list[float]], marked: int, top: int) -> list[str]:
  """One table: a bar for the median of each row, and a line from its least round to its most."""
  scale = (WIDTH - LEFT - RIGHT) / max(map(max, rates.values()))
  lines = [f'<text class="title" x="10" y="{top + 24}">{html.escape(title)}</text>']
  for number, (name, row) in enumerate(rates.items()):
    y = top + TITLE + number * ROW
    middle, least, most = (scale * part(row) for part in (statistics.median, min, max))
    kind = "first" if number < marked else "other"
    lines += [
      f'<text x="{LEFT - 8}" y="{y + 12}" text-anchor="end">{html.escape(name)}</text>',
      f'<rect class="{kind}" x="{LEFT}" y="{y}" width="{middle:.1f}" height="{BAR}" rx="2"/>',
      f'<path class="range" d="M{LEFT + least:.1f} {y + BAR / 2}H{LEFT + most:.1f}"/>',
      f'<text x="{LEFT + most + 6:.1f}" y="{y + 12}">{short(statistics.median(row))}/s</text>']
  return lines


def as_svg(tables: list[Table]) -> str:
  return bars({
    table.title: {
      name: [sample.rate for sample in one.peaks]
      for name, one in zip(table.names, table.results, strict=True)}
    for table in tables}, marked=1)


def bars(panels: dict[str, dict[str, list[float]]], marked: int) -> str:
  """The rates of each round, by title and row. The first `marked` rows of each panel have color."""
  lines, top = [], 0
  for title, rates in panels.items():
    lines += panel(title, rates, marked, top)
    top += TITLE + len(rates) * ROW
  height = top + 16
  return "\n".join([
    f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" '
    f'height="{height}" role="img" aria-label="Requests a second">',
    f"<style>{STYLE}</style>", f'<rect class="page" width="{WIDTH}" height="{height}"/>', *lines,
    "</svg>", ""])
