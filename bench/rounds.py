"""Systems in turn under the same load, in short rounds: what else the machine does meets all."""

import dataclasses
import statistics
import sys

from measure import Calls, Sample, Tracer, measure
from systems import Span, System, Work

TRACE_SECONDS = 0.3


@dataclasses.dataclass(frozen=True)
class Plan:
  rounds: int
  seconds: float
  warmup: float


@dataclasses.dataclass
class Result:
  """All rounds of one system under one load."""

  system: System
  work: Work
  # In a closed loop, and in an open one with half of that rate.
  peaks: list[Sample] = dataclasses.field(default_factory=list)
  tails: list[Sample] = dataclasses.field(default_factory=list)
  calls: Calls | None = None
  # Microseconds, by round; only when growth is measured.
  turns: list[int] = dataclasses.field(default_factory=list)
  # Seconds that it took to store the keys.
  fills: list[float] = dataclasses.field(default_factory=list)

  @property
  def rate(self) -> float:
    return statistics.median(one.rate for one in self.peaks)

  def ratios(self, other: "Result") -> list[float]:
    """How many times the other's rate this one had, by round."""
    return [mine.rate / its.rate for mine, its in zip(self.peaks, other.peaks, strict=True)]


def progress(text: str) -> None:
  if sys.stderr.isatty():
    print(f"\r\033[K{text}", end="", file=sys.stderr, flush=True)


def compare(systems: list[System], work: Work, plan: Plan, tracer: Tracer) -> list[Result]:
  results = [Result(one, work) for one in systems if work.operation in one.operations]
  for result in results:
    result.system.fill(work)
  for is_open in (False, True):
    for number in range(plan.rounds):
      # Nobody always follows the same one, whose writes the disk may still be busy with.
      first = number % len(results)
      for result in results[first:] + results[:first]:
        progress(f"{work.operation}, {work.clients} clients, {work.in_flight} in flight: round "
                 f"{number + 1} of {plan.rounds}, {result.system.title}")
        rate = result.rate / 2 if is_open else 0
        sample = measure(result.system, work, Span(plan.seconds, plan.warmup, rate))
        (result.tails if is_open else result.peaks).append(sample)
  for result in results:
    result.calls = tracer.calls(result.system, work, min(TRACE_SECONDS, plan.seconds))
  progress("")
  return results
