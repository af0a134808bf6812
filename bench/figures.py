"""What scripts print and save of the times that clients have waited."""

import json

from trial import UNITS, Trial, size_in_bytes


def milliseconds(nanoseconds: float) -> float:
  return round(nanoseconds / 1e6, 2)


def latencies(values: list[int]) -> dict[str, float]:
  """In milliseconds; 0 if there is none."""
  ordered = sorted(values) or [0]
  at = [ordered[min(len(ordered) - 1, int(part * len(ordered)))] for part in (0.5, 0.99, 1)]
  return dict(zip(("p50Ms", "p99Ms", "maxMs"), map(milliseconds, at), strict=True))


def in_words(size: int) -> str:
  unit = next(unit for unit in "GMK" if size >= UNITS[unit] or unit == "K")
  return f"{size / UNITS[unit]:.4g} {unit}iB"


def errors_in_words(errors: dict[str, int]) -> str:
  return ", ".join(f"{count:,} {word}" for word, count in sorted(errors.items())) or "none"


def save(path: str | None, document: dict) -> None:
  """Writes all figures to the file of --json, if it was given."""
  if path:
    with open(path, "w", encoding="utf-8") as file:
      json.dump(document, file, indent=1)
      file.write("\n")


def add_options(trial: Trial, rate: float, requests: str, quiet: float, changes: str) -> None:
  """Those of the scripts that do something to a cluster that is full of data."""
  trial.add_argument("size", metavar="SIZE", nargs="?", type=size_in_bytes, default=2 << 30,
                     help="of the data (2G)")
  trial.add_number("--value-size", 1024, "bytes of a value")
  trial.add_number("--rate", rate, requests)
  trial.add_number("--quiet", quiet, f"seconds to measure before {changes}")
  trial.add_file("--json", "all figures")
  trial.add_short("24M, after 2 s", size=24 << 20, quiet=2)
