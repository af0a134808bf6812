"""What the history of etcd's API costs, beside etcd: reads at a revision before 100,000 changes,
and 1,000 watchers that resume before 30,000 changes of other keys. Both have three replicas.

It uses the etcd in PATH. Debian 12 has 3.4; the tests download 3.5 into .build/etcd/programs."""

import argparse

from processes import run
from servers import built, lacks
from store import Store
from systems import Etcd
from trial import Trial, lack


def measure(port: int) -> dict[str, float]:
  lines = run(built("etcd"), "-op=history", "-c=1", f"-endpoints=127.0.0.1:{port}").splitlines()
  return {title: float(time) for title, time in (line.split("\t") for line in lines)}


def work(store: Store, _: argparse.Namespace) -> int:
  if missing := lacks(Etcd.needs):
    lack(f"etcd is missing: {missing}")
  store.start(groups=1, controllers=1)
  ours, etcd = measure(store.http_address("g1n1")[1]), Etcd(store.folder, store.base + 50)
  try:
    etcd.start()
    theirs = measure(etcd.port + 1)
  finally:
    etcd.stop()
  print(f"{run('etcd', '--version').splitlines()[0]}; medians in ms: shardkv, etcd, their ratio")
  for title, time in ours.items():
    print(f"{title:48}{time:10.2f}{theirs[title]:10.2f}{time / theirs[title]:7.2f}")
  return 0


if __name__ == "__main__":
  Trial("bench/run etcd-history", __doc__).run(work)
