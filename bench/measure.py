"""One short load on one system, and what it cost the servers."""

import dataclasses
import json
import os
import re
import signal
import subprocess
import tempfile
import time

from processes import Wrong, run
from systems import Span, System, Work

TICKS = os.sysconf("SC_CLK_TCK")
SECTOR_BYTES = 512
# So long strace takes until it watches every thread.
ATTACH_SECONDS = 0.5
SYNCS = ("fsync", "fdatasync")


@dataclasses.dataclass(frozen=True)
class Sample:
  """What one round has shown; costs are those of one operation, of all servers together."""

  rate: float
  p50: float
  p99: float
  p999: float
  errors: int
  processor_microseconds: float
  written_bytes: float | None
  syncs: float | None


@dataclasses.dataclass(frozen=True)
class Calls:
  """System calls and syncs of one operation, counted in a round of its own."""

  calls: float
  syncs: float


def processor_seconds(processes: list[int]) -> float:
  ticks = 0
  for process in processes:
    with open(f"/proc/{process}/stat", encoding="utf-8", errors="replace") as file:
      fields = file.read().rpartition(")")[2].split()
    ticks += int(fields[11]) + int(fields[12])
  return ticks / TICKS


def disk_bytes() -> int | None:
  """What was written to the disk that has the servers' folders, whoever did it; None if the machine
  does not say. The kernel counts for each process, too, but whole folios: ten times too much where
  little is written to a file of a fixed size."""
  device = os.stat(os.environ["TMPDIR"]).st_dev
  number = f"{os.major(device)}:{os.minor(device)}"
  try:
    with open(f"/sys/dev/block/{number}/stat", encoding="ascii") as file:
      return int(file.read().split()[6]) * SECTOR_BYTES
  except OSError:
    return None


def measure(system: System, work: Work, span: Span) -> Sample:
  command, processes = system.command(work, span), system.processes(work)
  syncs, written = system.syncs(), disk_bytes()
  used = processor_seconds(processes)
  found = json.loads(run(*command))
  used = processor_seconds(processes) - used
  written_after, syncs_after = disk_bytes(), system.syncs()
  # Warming up has its costs, too.
  operations = found["operationsPerSecond"] * (span.seconds + span.warmup)
  latency = found["latencyMs"]
  return Sample(
    rate=found["operationsPerSecond"], p50=latency["p50"], p99=latency["p99"],
    p999=latency["p999"], errors=found["errors"],
    processor_microseconds=used * 1e6 / operations,
    written_bytes=None if written is None or written_after is None
    else (written_after - written) / operations,
    syncs=None if syncs is None or syncs_after is None else (syncs_after - syncs) / operations)


class Tracer:
  """Counts system calls with perf, or else with strace, which slows the servers down."""

  def __init__(self) -> None:
    self.tool = next((tool for tool in ("perf", "strace") if self.works(tool)), None)

  def works(self, tool: str) -> bool:
    try:
      return "all" in self.count(tool, [os.getpid()], ["sleep", "0.1"])[1]
    except (OSError, Wrong):
      return False

  def count(self, tool: str, processes: list[int], command: list[str]) -> tuple[str, dict]:
    """What a command prints, and by name how often the processes called the system meanwhile."""
    with tempfile.NamedTemporaryFile("r", encoding="utf-8") as file:
      if tool == "perf":
        events = ["raw_syscalls:sys_enter", *(f"syscalls:sys_enter_{one}" for one in SYNCS)]
        output = run(
          "perf", "stat", "-x", ",", "-o", file.name, "-e", ",".join(events),
          "-p", ",".join(map(str, processes)), "--", *command)
        # What never happened is "not counted"; what cannot be counted has another word.
        found = re.findall(
          r"^(\d+|<not counted>),.*sys_enter(?:_(\w+))?,", file.read(), re.MULTILINE)
        return output, {
          name or "all": int(count) if count.isdigit() else 0 for count, name in found}
      watched = [word for process in processes for word in ("-p", str(process))]
      with subprocess.Popen(["strace", "-f", "-c", "-o", file.name, *watched],
                            stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as tracer:
        time.sleep(ATTACH_SECONDS)
        try:
          output = run(*command)
        finally:
          tracer.send_signal(signal.SIGINT)
      found = re.findall(r"^ *[\d.]+ +[\d.]+ +\d* +(\d+) .*?(\w+)$", file.read(), re.MULTILINE)
      return output, {"all" if name == "total" else name: int(count) for count, name in found}

  def calls(self, system: System, work: Work, seconds: float) -> Calls | None:
    """None if the machine allows neither of the tools."""
    if self.tool is None:
      return None
    command = system.command(work, Span(seconds, 0))
    output, counts = self.count(self.tool, system.processes(work), command)
    operations = json.loads(output)["operations"]
    return Calls(
      calls=counts["all"] / operations,
      syncs=sum(counts.get(name, 0) for name in SYNCS) / operations)
