"""etcd's API beside etcd, with its client for Go: 64 clients on 8 connections, which are spread
over the three replicas, and values of 256 bytes. The systems take turns; figures are medians.

It uses the etcd in PATH. Debian 12 has 3.4; the tests download 3.5 into .build/etcd/programs."""

import argparse
import json
import statistics

from processes import Wrong, run
from servers import built, lacks
from store import Store
from systems import Etcd
from trial import Trial, lack

LOADS = {
  "put": "put", "get": "get", "page": "a page of 100 keys", "lock": "lock and unlock",
  "watch": "a put to 1,000 watchers",
}
UNITS = {"rate": "/s", "processor": "µs", "p99": "ms"}


def measure(load: str, ports: list[int], processes: list[int], seconds: float) -> dict[str, float]:
  endpoints = ",".join(f"127.0.0.1:{port}" for port in ports)
  found = json.loads(run(
    built("etcd"), f"-endpoints={endpoints}", "-pin", "-c=8", "-P=8", f"-op={load}",
    f"-warmup={seconds / 4}", f"-z={seconds}", *map(str, processes)))
  if found["errors"]:
    raise Wrong(f"{found['errors']} requests of the load {load} failed")
  return {"rate": found["operationsPerSecond"], "processor": found["processorMicroseconds"],
          "p99": found["latencyMs"]["p99"]}


def work(store: Store, options: argparse.Namespace) -> int:
  if missing := lacks(Etcd.needs):
    lack(f"etcd is missing: {missing}")
  store.start(groups=1, controllers=1)
  etcd, nodes = Etcd(store.folder, store.base + 50), store.nodes(1)
  print(f"{run('etcd', '--version').splitlines()[0]}; each figure: shardkv, etcd, their ratio")
  print(f"{'':24}{'rate':>31}{'processor time of the servers':>31}{'p99':>31}")
  try:
    etcd.start()
    systems = [
      ([store.http_address(node)[1] for node in nodes], [store.process(node) for node in nodes]),
      ([etcd.port + number for number in (1, 2, 3)], [one.pid for one in etcd.servers.running])]
    for ports, _ in systems:
      run(built("etcd"), f"-endpoints=127.0.0.1:{ports[0]}", "-op=fill")
    for load, title in LOADS.items():
      rounds = [[measure(load, *system, options.seconds) for system in systems]
                for _ in range(options.rounds)]
      line = f"{title:24}"
      for name, unit in UNITS.items():
        ours, theirs = (statistics.median(both[side][name] for both in rounds) for side in (0, 1))
        line += f"{ours:11,.1f}{theirs:10,.1f} {unit}{ours / theirs:7.2f}"
      print(line, flush=True)
  finally:
    etcd.stop()
  return 0


if __name__ == "__main__":
  trial = Trial("bench/run etcd-api", __doc__)
  trial.add_number("--seconds", 3.0, "length of each load")
  trial.add_number("--rounds", 3, "how often each load runs")
  trial.run(work)
