"""Writes keys of 256 bytes, and prints a table of memory, disk space, start time and latency.

It waits for nodes to come to rest, so it takes eight minutes even with few keys.
"""

import sys

import size
from place import part
from ports import Ports
from trial import Parser, need_programs


def main() -> int:
  parser = Parser("bench/run size", __doc__, (
    "Environment: SHARDKV_BIN (folder of built programs), TMPDIR (/var/tmp; on a real disk)."))
  parser.add_number("keys", 1_000_000, "how many")
  options = parser.read()
  need_programs("shardkv-server", "shardkv-cli")
  print("This takes eight minutes or more; the table comes at the end.", file=sys.stderr)
  with Ports() as ports:
    return part("size", lambda place: size.work(place, options.keys, ports.block()))


if __name__ == "__main__":
  sys.exit(main())
