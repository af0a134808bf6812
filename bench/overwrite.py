"""Overwrites the values of one group of three at full speed, and stops a follower for a minute.

Prints the highest memory of each replica, the bytes that it writes to its disk for each byte of the
values, and how the follower catches up while the writes continue.
"""

import argparse
import pathlib
import re
import subprocess
import time

from processes import until
from store import Store
from trial import Trial, size_in_bytes

VALUE_BYTES, MIB = 1024, 1 << 20
NODES = Store.nodes(1)


def number(store: Store, node: str, file: str, name: str) -> int:
  text = pathlib.Path(f"/proc/{store.process(node)}/{file}").read_text(encoding="ascii")
  return int(re.findall(rf"(?m)^{name}:\s+(\d+)", text)[0])


def show_memory(store: Store, size: int) -> None:
  peaks = [number(store, node, "status", "VmHWM") * 1024 / size for node in NODES]
  print("Highest memory for each byte of values:", *(f"{peak:.2f}" for peak in peaks), flush=True)


def load(store: Store, keys: int, requests: int) -> list[str]:
  """Each key is chosen at random, so after four rounds hardly any is missing."""
  port = store.redis_address(store.wait_leader(1))[1]
  options = ("-p", port, "-t", "set", "-d", VALUE_BYTES, "-r", keys, "-n", requests, "-P", 16, "-q")
  return ["redis-benchmark", *map(str, options)]


def index(store: Store, node: str, name: str) -> int:
  return int(store.node_status(node)[name])


def work(store: Store, options: argparse.Namespace) -> int:
  store.start(groups=1, controllers=1, routing="proxy", memory_max=str(options.limit))
  keys = options.size // VALUE_BYTES
  subprocess.run(load(store, keys, 4 * keys), check=True, stdout=subprocess.DEVNULL)
  before, begin = [number(store, node, "io", "write_bytes") for node in NODES], time.monotonic()
  subprocess.run(load(store, keys, 4 * keys), check=True, stdout=subprocess.DEVNULL)
  print(f"MiB a second: {4 * options.size / MIB / (time.monotonic() - begin):.0f}")
  print("Bytes written for each byte:", *(
    f"{(number(store, node, 'io', 'write_bytes') - old) / (4 * options.size):.2f}"
    for node, old in zip(NODES, before, strict=True)))
  show_memory(store, options.size)

  leader = store.wait_leader(1)
  follower = next(node for node in NODES if node != leader)
  with subprocess.Popen(load(store, keys, 1 << 30), stdout=subprocess.DEVNULL) as writer:
    try:
      store.kill(follower)
      time.sleep(options.down)
      begin = time.monotonic()
      store.control("start", follower)

      def is_near() -> bool:
        goal = index(store, leader, "commitIndex")
        time.sleep(1)
        return index(store, follower, "appliedIndex") >= goal

      has_caught_up = until(is_near, 900) and writer.poll() is None
    finally:
      writer.kill()
  how = "a snapshot" if "restored the leader's snapshot" in store.logs() else "the log"
  print(f"The follower has {'' if has_caught_up else 'not '}caught up by {how} after "
        f"{time.monotonic() - begin:.0f} s")
  show_memory(store, options.size)
  return 0 if has_caught_up else 1


if __name__ == "__main__":
  trial = Trial("bench/run overwrite", __doc__, "redis-benchmark")
  trial.add_argument("--size", type=size_in_bytes, default=1 << 30, help="of all values (1G)")
  trial.add_argument("--limit", type=size_in_bytes, default=16 << 30, help="of memory (16G)")
  trial.add_number("--down", 60, "seconds for which the follower is down")
  trial.run(work)
