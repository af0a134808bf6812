"""Replicas are killed while a real cluster is backed up: each backup is whole, or says it is none.

Backs up two real groups of three while a client writes pairs of keys to every shard, each pair in
one transaction. During each backup, one, two or all replicas of a group are killed (kill -9) at a
random moment and started again up to 2 s later. Sometimes shards move, or the backup itself is
killed and started again. Every other backup is incremental.

A backup that exits with 0 must pass 'backup verify', and a second reader must find equal values in
both keys of each pair. A backup that fails must have said why, and left no manifest. At the end,
one group stays down, and a file is damaged. The last line begins with PASS or FAIL (exit code 1).
"""

import argparse
import collections
import os
import random
import shutil
import subprocess
import threading
import time

import reader
from client import Answered, Client, Lost, Refused
from loads import fill
from processes import Wrong, run
from resp import address
from store import Store, tag_in
from trial import Trial

SHARDS = 8
VALUE_BYTES = 1024
# Longer than all that happens to a cluster here, even on a busy machine.
BACKUP_SECONDS = 900
UNAVAILABLE, DAMAGED = 69, 65


class Pairs(threading.Thread):
  """Writes two keys of each shard again and again, both at once: the first and the last of all."""

  def __init__(self, store: Store, tags: list[str]) -> None:
    super().__init__(daemon=True)
    self.addresses = [address(text) for text in store.redis()]
    self.tags = tags
    self.is_over = threading.Event()
    self.count = 0

  def run(self) -> None:
    clients = {tag: Client(self.addresses, 1.0) for tag in self.tags}
    number = 0
    while not self.is_over.is_set():
      number += 1
      for tag, client in clients.items():
        try:
          client.ask("MSET", f"{{{tag}}}!first", str(number), f"{{{tag}}}~last", str(number))
          self.count += 1
        except (Refused, Lost, Answered):
          time.sleep(0.005)


def start_backup(store: Store, path: str, *flags: str) -> subprocess.Popen:
  return subprocess.Popen(
    [store.client, "backup", path, *flags], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
    stderr=subprocess.STDOUT, text=True)


def end_backup(process: subprocess.Popen) -> tuple[int, str]:
  try:
    output, _ = process.communicate(timeout=BACKUP_SECONDS)
  except subprocess.TimeoutExpired:
    process.kill()
    raise Wrong(f"a backup has not ended after {BACKUP_SECONDS} s") from None
  return process.returncode, output


def judge(store: Store, path: str, tags: list[str], keys: int) -> None:
  """A backup must be whole, by its own reader and by another one."""
  store.cli("backup", "verify", path)
  found = reader.read(path)
  for tag in tags:
    pair = [found.pop(f"{{{tag}}}{end}".encode(), None) for end in ("!first", "~last")]
    if pair[0] != pair[1]:
      raise Wrong(f"{path} has half a transaction of tag {tag}: {pair}")
  if len(found) != keys:
    raise Wrong(f"{path} has {len(found)} keys besides the pairs, not {keys}")


def disturb(store: Store, chance: random.Random, counts: collections.Counter) -> None:
  """Kills replicas of one group and starts them again."""
  group, killed = chance.choice((1, 2)), chance.choice((1, 2, 3))
  nodes = [f"g{group}n{number}" for number in chance.sample((1, 2, 3), killed)]
  time.sleep(chance.random() * 0.5)
  store.kill(*nodes)
  counts[f"{killed} killed"] += 1
  time.sleep(chance.random() * 2)
  store.control("start", *nodes)


def one_round(
  store: Store, chance: random.Random, path: str, is_incremental: bool, counts: collections.Counter
) -> None:
  flags = ["--rate", "32MiB", *(["--incremental"] if is_incremental else [])]
  process = start_backup(store, path, *flags)
  if chance.random() < 0.2:
    time.sleep(chance.random() * 0.5)
    process.kill()
    end_backup(process)
    counts["backups killed"] += 1
    if os.path.exists(os.path.join(path, "manifest.json")) and not is_incremental:
      return
    process = start_backup(store, path, *flags)
  if chance.random() < 0.3:
    store.ask_move(chance.randrange(SHARDS), chance.choice((1, 2)))
    counts["moves"] += 1
  disturb(store, chance, counts)
  code, output = end_backup(process)
  if code != 0:
    counts["gave up"] += 1
    print(f"  ended with {code}: {output.strip()}", flush=True)
    if code != UNAVAILABLE or "No backup was written" not in output:
      raise Wrong(f"a backup ended with {code}: {output}")
    # The next one is full, wherever this one was to go.
    shutil.rmtree(path, ignore_errors=True)


def check_archives(store: Store, path: str) -> None:
  """A backup is one, too, when GNU tar has packed it, in each of its formats."""
  parent, name = os.path.split(path)
  archive, listed = path + ".tar", path + ".list"
  packed = [("gnu", name), ("oldgnu", f"./{name}"), ("pax", name), ("ustar", name), ("v7", name)]
  ways: list[tuple[str, ...]] = [
    (f"--format={kind}", "-C", parent, place) for kind, place in packed]
  ways += [("-C", path, "."), (f"--listed-incremental={listed}", "-C", parent, name)]
  # Names that are too long for their field, which each format solves in its own way.
  ways += [(f"--format={kind}", f"--transform=s,^,{'deep/' * 30},", "-C", parent, name)
           for kind in ("gnu", "pax")]
  for way in ways:
    run("tar", "-cf", archive, *way)
    store.cli("backup", "verify", archive)
  os.remove(archive)
  os.remove(listed)


def check_privacy(path: str) -> None:
  """Nobody else on the machine can read what is in a backup."""
  for folder, _, names in os.walk(path):
    for item in (folder, *(os.path.join(folder, name) for name in names)):
      if os.stat(item).st_mode & 0o077:
        raise Wrong(f"others can read {item}")


def check_unfinished(store: Store, path: str) -> None:
  """An incremental backup that was killed is no part of the others, and is not passed over."""
  count = sum(name.startswith("incremental-") for name in os.listdir(path))
  folder = os.path.join(path, f"incremental-{count + 1:04}")
  os.mkdir(folder, 0o700)
  said = store.refusal(DAMAGED, "backup", "verify", path)
  if f"{folder}/manifest.json" not in said:
    raise Wrong(f"an unfinished backup: {said}")
  store.cli("backup", path, "--incremental")
  store.cli("backup", "verify", path)


def check_refusals(store: Store, path: str) -> None:
  """A damaged file is named with its byte, and a dead group makes a backup end with a reason."""
  name = max(
    (name for name in os.listdir(path) if name.endswith(".skb")),
    key=lambda name: os.path.getsize(os.path.join(path, name)))
  with open(os.path.join(path, name), "r+b") as file:
    file.seek(5000)
    byte = file.read(1)[0]
    file.seek(5000)
    file.write(bytes([byte ^ 4]))
  said = store.refusal(DAMAGED, "backup", "verify", path)
  if f"{name}, byte " not in said:
    raise Wrong(f"a damaged backup: {said}")
  store.kill("g2n1", "g2n2", "g2n3")
  code, output = end_backup(start_backup(store, path + "-dead", "--timeout", "3s"))
  if code != UNAVAILABLE or os.path.exists(path + "-dead"):
    raise Wrong(f"without a group a backup ended with {code}: {output}")


def work(store: Store, options: argparse.Namespace) -> int:
  chance = random.Random(options.seed)
  counts: collections.Counter[str] = collections.Counter()
  path = os.path.join(store.folder, "backup")
  tags = [tag_in(shard, SHARDS) for shard in range(SHARDS)]
  keys = (options.size << 20) // VALUE_BYTES
  store.begin("--groups", "2", "--shards", str(SHARDS))
  store.wait_settled(BACKUP_SECONDS)
  fill(store, tags, keys, VALUE_BYTES)
  pairs = Pairs(store, tags)
  pairs.start()
  for number in range(options.times):
    is_incremental = number % 2 == 1 and os.path.exists(path)
    if not is_incremental:
      shutil.rmtree(path, ignore_errors=True)
    one_round(store, chance, path, is_incremental, counts)
    if os.path.exists(path):
      judge(store, path, tags, keys)
      counts["whole"] += 1
    print(f"{number + 1} of {options.times}: {dict(counts)}, {pairs.count} writes", flush=True)
  pairs.is_over.set()
  pairs.join()
  if not os.path.exists(path):
    store.cli("backup", path)
  check_unfinished(store, path)
  check_privacy(path)
  check_archives(store, path)
  check_refusals(store, path)
  print(f"PASS: {options.times} backups: {dict(counts)}")
  return 0


if __name__ == "__main__":
  trial = Trial("Tests/System/run backup/backup_test", __doc__, 28100, "cc")
  trial.add_number("--times", 6, "number of backups")
  trial.add_number("--seed", 1, "seed for everything that is random")
  trial.add_number("--size", 64, "MiB of other data in the cluster")
  trial.run(work)
