"""Measures what data costs at real sizes, in three parts that take about ten minutes each.

  shapes    the memory for small keys of each type, beside Redis and Valkey from conda-forge
  group     a group of three with small keys through a failover, a restart, a rebuild, a backup and
            a mass expiry; with 20 million keys this needs 9 GiB of memory and 15 GiB of disk
  replica   disk space, start time and latency of one replica with values of 256 bytes
"""

import argparse
import shutil

import size
import size_group
import size_shapes
from place import part
from store import Store
from trial import Trial, lack, names_of, positive

PARTS = ("shapes", "group", "replica")


def work(store: Store, options: argparse.Namespace) -> int:
  if "shapes" in options.only:
    if not shutil.which("micromamba"):
      lack("micromamba is missing; it installs Redis and Valkey from conda-forge")
    size_shapes.print_table(store, options.keys or 3_000_000)
  if "group" in options.only:
    size_group.print_table(store, options.keys or 20_000_000)
  if "replica" not in options.only:
    return 0
  store.control("clean", check=False)
  return part("size", lambda place: size.work(place, options.keys or 1_000_000, store.base))


if __name__ == "__main__":
  trial = Trial("bench/run size", __doc__)
  trial.add_argument("keys", metavar="KEYS", type=positive, nargs="?",
                     help="how many; by default 3, 20 and 1 million")
  trial.add_argument("--only", metavar="PARTS", type=names_of(*PARTS), default=PARTS,
                     help="some of the parts, separated by commas")
  trial.run(work)
