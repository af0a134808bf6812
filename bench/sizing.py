"""Measures the memory that typical data takes on a machine that runs `shardkv-server start`.

It prints the table of the guide on deploying: the bytes for each item, and the memory of a machine
that has a million or ten million of them and leaves a quarter of its replica's limit free.
"""

import base64
import http.client
import json
import math
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

from ports import Ports
from processes import PATIENCE, SERVER, end_on_signals
from resp import Connection
from trial import Parser, need_programs

MIB, GIB = 1 << 20, 1 << 30
# What `start` leaves to the system and the controller: see `Machine.memory(ofLimit:)`.
USABLE_SHARE, OTHER_BYTES = 0.9, 128 * MIB
BATCH = 100


class Machine:
  def __init__(self, folder: str, base: int) -> None:
    words = ["start", f"--data={folder}", f"--listen=127.0.0.1:{base}", "--log-level=error",
             f"--redis-listen=127.0.0.1:{base + 399}", "--memory-max=8GiB"]
    self.process = subprocess.Popen([*SERVER.words, *words], stdout=subprocess.PIPE, text=True)
    if not (self.process.stdout and self.process.stdout.readline().startswith("ready")):
      sys.exit("FAIL: the machine does not start")
    self.redis = Connection(("127.0.0.1", base + 399), PATIENCE)
    self.http = http.client.HTTPConnection("127.0.0.1", base + 100, timeout=PATIENCE)

  def data_bytes(self) -> int:
    # The figure is that of the latest measurement, which an idle replica takes once a second.
    time.sleep(2)
    self.http.request("GET", "/metrics")
    page = self.http.getresponse().read().decode()
    [size] = re.findall(r'(?m)^shardkv_memory_use_bytes{.*group="1".*use="data".*} (\d+)', page)
    return int(size)

  def send(self, commands: list[tuple[object, ...]]) -> None:
    if errors := [reply for reply in self.redis.ask_all(commands) if reply.kind == "-"]:
      sys.exit(f"FAIL: {errors[0]}")

  def put(self, keys: list[str], value: bytes) -> None:
    def text(content: bytes) -> str:
      return base64.b64encode(content).decode()

    puts = [{"request_put": {"key": text(key.encode()), "value": text(value)}} for key in keys]
    self.http.request("POST", "/v3/kv/txn", json.dumps({"success": puts}))
    if b'"succeeded":true' not in (answer := self.http.getresponse().read()):
      sys.exit(f"FAIL: {answer!r}")


def sessions(machine: Machine, numbers: range) -> None:
  machine.send([("SET", f"session:{number:032x}", b"s" * 200, "EX", 86_400) for number in numbers])


def hashes(machine: Machine, numbers: range) -> None:
  fields = [word for place in range(10) for word in (f"field{place}", b"v" * 20)]
  machine.send([("HSET", f"user:{number:010}", *fields) for number in numbers])


def jobs(machine: Machine, numbers: range) -> None:
  machine.send([("LPUSH", "queue:default", b"%0500d" % number) for number in numbers])


def etcd_keys(machine: Machine, numbers: range) -> None:
  machine.put([f"/registry/pods/default/{number:017}" for number in numbers], b"e" * 1000)


SHAPES: dict[str, Callable[[Machine, range], None]] = {
  "Sessions of 200 bytes with a deadline": sessions,
  "Hashes with ten fields of 20 bytes": hashes,
  "Jobs of 500 bytes in a list": jobs,
  "Keys of etcd's API with 1,000 bytes, without old revisions": etcd_keys,
}


def machine_for(data_bytes: float) -> str:
  needed = (data_bytes / 0.75 + OTHER_BYTES) / USABLE_SHARE
  return f"{math.ceil(needed / GIB * 10) / 10} GiB"


def bytes_for_each(fill: Callable[[Machine, range], None], count: int, base: int) -> float:
  with tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR") or "/var/tmp") as folder:
    machine = Machine(folder, base)
    try:
      before = machine.data_bytes()
      for first in range(0, count, BATCH):
        fill(machine, range(first, min(first + BATCH, count)))
      return (machine.data_bytes() - before) / count
    finally:
      machine.process.terminate()
      machine.process.wait()


def main() -> None:
  parser = Parser("bench/run sizing", __doc__, (
    "Environment: SHARDKV_BIN (folder of built programs), TMPDIR (/var/tmp)."))
  parser.add_number("--items", 300_000, "how many of each kind")
  options = parser.read()
  need_programs("shardkv-server")
  end_on_signals()
  print("| Data | Bytes for each | A machine for 1 million | For 10 million |")
  print("| --- | ---: | ---: | ---: |")
  with Ports() as ports:
    for name, fill in SHAPES.items():
      each = bytes_for_each(fill, options.items, ports.block())
      print(f"| {name} | {each:,.0f} | {machine_for(each * 1e6)} | {machine_for(each * 1e7)} |",
            flush=True)


if __name__ == "__main__":
  main()
