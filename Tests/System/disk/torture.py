#!/usr/bin/env python3
"""Faults that no simulator has: real processes, real system calls, real file systems.

  kill-calls   kill -9 at each of the first COUNT (2000) system calls that write, sync, rename, remove
               or send: a single replica, and a quarter as often one of three
  power        COUNT (500) power cuts: the disk of one replica or of all three keeps only what a real
               ext4 had written to it. Needs root, for loop devices
  sync-errors  EIO and ENOSPC at each of the first COUNT (100) fdatasync and fsync calls of a single
               replica, and COUNT times in one of three, every second time the leader. Needs strace
  stall        the leader's disk hangs for 5 s in a sync, COUNT (20) times. Needs strace
  full         another file fills the disk to the last byte, COUNT (50) times each with three replicas
               and with one. Needs root
  flips        a bit changes in a replica's files, or their end is missing, COUNT (300) times
  memory       a bit changes in the memory of a running replica, every second time the leader, COUNT
               (10) times. Needs the right to write its memory: root, or ptrace
  short        all parts, briefly, as test_torture.py runs them

After each fault, every acknowledged write must exist once, and no refused write may exist. The last
line of a part begins with PASS, FAIL (exit code 1) or SKIPPED (69). After FAIL, the folders and logs
are kept. The parts start their own nodes in a folder of TMPDIR, which must be on a real disk.
"""

import os
import subprocess
import sys

import kill_calls
import flips
import full
import memory
import power
import stall
import sync_errors
from place import part
from trial import Parser, need_programs, positive

PORT = 23000
# What each part does, how often unless told otherwise, and where its ports begin after the first.
PARTS = {
  "kill-calls": (kill_calls.work, 2000, 0), "power": (power.work, 500, 400),
  "sync-errors": (sync_errors.work, 100, 500), "stall": (stall.work, 20, 600),
  "full": (full.work, 50, 700), "flips": (flips.work, 300, 800),
  "memory": (memory.work, 10, 850),
}
# The first one waits for most of its time, so the others run meanwhile.
SHORT = ("memory 2", "kill-calls 24", "power 6", "sync-errors 2", "stall 1", "full 2", "flips 6")


def short():
  os.environ.setdefault("PATIENCE", "10")
  first, *others = ([sys.executable, __file__, *words.split()] for words in SHORT)
  with subprocess.Popen(first) as waiting:
    codes = [subprocess.run(command).returncode for command in others]
  codes = {*codes, waiting.returncode}
  return max(codes) if codes <= {0, os.EX_UNAVAILABLE} else 1


def main():
  parser = Parser("bench/run disk", __doc__, (
    "Environment: SHARDKV_BIN (folder of built programs), SHARDKV_PORT_BASE (23000), TMPDIR\n"
    "(/var/tmp), JOBS (2: processes of kill-calls), PATIENCE (1; 10 for short): factor for all time\n"
    "limits, for slow or busy machines."))
  parser.add_argument("part", metavar="PART", choices=[*PARTS, "short"])
  parser.add_argument("count", metavar="COUNT", nargs="?", type=positive, help="how often")
  options = parser.read()
  need_programs("shardkv-server", "shardkv-cli")
  if options.part == "short":
    return short()
  work, count, base = PARTS[options.part]
  base += int(os.environ.get("SHARDKV_PORT_BASE") or PORT)
  return part(options.part, lambda place: work(place, options.count or count, base))


if __name__ == "__main__":
  sys.exit(main())
