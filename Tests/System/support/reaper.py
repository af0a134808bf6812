"""reaper.py PROCESS FOLDER: when that process of pytest has ended, in whatever way, removes the
processes, mounts and hosts that its tests have left behind."""

import glob
import os
import select
import shutil
import sys

from processes import kill_all_in, run

process, folder = sys.argv[1:]
select.select([os.pidfd_open(int(process))], [], [])
kill_all_in(folder)
for point in reversed(run("findmnt", "--raw", "--noheadings", "--output=TARGET").split()):
  if point.startswith(f"{folder}/"):
    run("umount", point, check=False)
for path in glob.glob(f"/run/netns/shardkv-{process}-*"):
  run("ip", "netns", "delete", os.path.basename(path), check=False)
  shutil.rmtree(path.replace("/run/", "/etc/"), ignore_errors=True)
