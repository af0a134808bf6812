"""How rate and cost change with the number of clients, the size of values, the number of keys."""

import dataclasses
import time

from measure import measure
from rounds import Plan, Result, progress
from systems import Span, System, Work

# By what grows: the field of the work, and its steps unless told otherwise.
KINDS: dict[str, tuple[str, tuple[int, ...]]] = {
  "clients": ("clients", (1, 16, 64, 256)),
  "value-size": ("value_bytes", (16, 256, 4096, 65536)),
  "keys": ("keys", (100_000, 1_000_000)),
}


def grow(
  system: System, kind: str, steps: tuple[int, ...], base: Work, plan: Plan
) -> list[Result]:
  """The results of each operation, step by step. Each round of a step has servers of its own, so
  that their longest turn is one of this step, and none inherits what another has written."""
  field, default = KINDS[kind]
  results = [
    Result(system, dataclasses.replace(base, operation=operation, **{field: step}))
    for operation in system.operations for step in steps or default]
  for number in range(plan.rounds):
    for step in steps or default:
      progress(f"{kind} {step:,}: round {number + 1} of {plan.rounds}, {system.title}")
      same = [one for one in results if getattr(one.work, field) == step]
      system.start()
      try:
        begin = time.monotonic()
        system.fill(same[0].work)
        seconds = time.monotonic() - begin
        for result in same:
          result.fills.append(seconds)
          result.peaks.append(measure(system, result.work, Span(plan.seconds, plan.warmup)))
          turn = system.longest_turn()
          if turn is not None:
            result.turns.append(turn)
      finally:
        system.stop()
  progress("")
  return results
