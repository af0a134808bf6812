"""What a real group of three asks of the kernel for an operation, which callgrind does not see."""

import os
import pathlib
import tempfile
import typing

from measure import Tracer
from ports import Ports
from processes import Wrong, run
from store import Store

# The options of `redis-benchmark`. One client waits for each pipeline, so that the size of batches
# does not depend on the machine's speed. A pipeline of writes makes an entry above 64 KiB.
LOADS = {
  "real-set": ("-t", "set", "-P", "1", "-n", "1000"),
  "real-sets": ("-t", "set", "-P", "400", "-n", "80000"),
  "real-gets": ("-t", "get", "-P", "400", "-n", "80000"),
}


class KernelCost(typing.NamedTuple):
  """Of one operation, on all three replicas."""

  faults: float
  calls: float


def page_faults(processes: list[int]) -> int:
  count = 0
  for process in processes:
    with open(f"/proc/{process}/stat", encoding="utf-8", errors="replace") as file:
      count += int(file.read().rpartition(")")[2].split()[7])
  return count


def cost_of(load: str, store: Store, tracer: Tracer) -> KernelCost:
  if tracer.tool is None:
    raise Wrong("neither perf nor strace may watch a process on this machine")
  processes = [store.process(node) for node in store.nodes(1)]
  command = ["redis-benchmark", "-p", str(store.redis_address(store.wait_leader(1))[1]), "-q",
             "-c", "1", "-d", "256", "-r", "1000", *LOADS[load]]
  operations = int(command[-1])
  run(*command)  # The first run fills the keys and the log's cache.
  before = page_faults(processes)
  _, calls = tracer.count(tracer.tool, processes, command)
  faults = page_faults(processes) - before
  return KernelCost(round(faults / operations, 3), round(calls["all"] / operations, 3))


def kernel_costs(loads: list[str]) -> dict[str, KernelCost]:
  if not loads:
    return {}
  with Ports() as ports, tempfile.TemporaryDirectory(
      dir=os.environ.setdefault("TMPDIR", "/var/tmp")) as folder:
    store = Store.at(pathlib.Path(folder, "cluster"), ports.block())
    try:
      store.start(groups=1, controllers=1)
      tracer = Tracer()
      return {load: cost_of(load, store, tracer) for load in loads}
    finally:
      store.control("clean", check=False)
