"""Replicas are killed while a cluster is backed up: each backup is whole, or says it has failed."""

import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil
import time

import pytest

import reader
from client import Answered, Client, Lost, Refused
from load import Load
from loads import fill
from processes import Command, run
from resp import address
from store import tag_in

pytestmark = pytest.mark.needs("cc")

SHARDS, VALUE_BYTES = 8, 1024
TAGS = [tag_in(shard, SHARDS) for shard in range(SHARDS)]
UNAVAILABLE, DAMAGED = 69, 65


def write_pairs(store):
  """Writes two keys of each shard at once: the first and the last of all."""
  clients = {tag: Client(map(address, store.redis()), 1.0) for tag in TAGS}
  numbers = itertools.count()

  def step():
    for (tag, client), number in zip(clients.items(), numbers, strict=False):
      with contextlib.suppress(Refused, Lost, Answered):
        client.ask("MSET", f"{{{tag}}}!first", number, f"{{{tag}}}~last", number)

  return Load(step, pause=0.005)


def back_up_in_trouble(store, chance, *flags):
  """Kills one, two or all replicas of a group meanwhile. Sometimes a shard moves, too, or the
  command is killed and run again."""
  process = store.cli.start("backup", "backup", *flags)
  if chance.random() < 0.2:
    time.sleep(chance.random() * 0.5)
    process.kill()
    process.communicate()
    if os.path.exists("backup/manifest.json") and "--incremental" not in flags:
      return
    process = store.cli.start("backup", "backup", *flags)
  if chance.random() < 0.3:
    store.ask_move(chance.randrange(SHARDS), chance.choice((1, 2)))
  nodes = chance.sample(store.nodes(chance.choice((1, 2))), chance.randint(1, 3))
  time.sleep(chance.random() * 0.5)
  store.bounce(*nodes, seconds=chance.random() * 2)
  said = process.communicate()[0]
  if process.returncode != 0:
    assert process.returncode == UNAVAILABLE and "No backup was written" in said, said
    # The next one is full, wherever this one was to go.
    shutil.rmtree("backup", ignore_errors=True)


@pytest.mark.slow
def test_backups_are_whole_while_replicas_are_killed(start_store, size, seed):
  store, chance, megabytes = start_store(shards=SHARDS), random.Random(seed), size(16, 64)
  keys, whole = (megabytes << 20) // VALUE_BYTES, 0
  fill(store, TAGS, keys, VALUE_BYTES)
  with write_pairs(store):
    for number in range(size(6, 50)):
      is_incremental = number % 2 == 1 and os.path.exists("backup")
      if not is_incremental:
        shutil.rmtree("backup", ignore_errors=True)
      back_up_in_trouble(
        store, chance, "--rate", f"{megabytes // 2}MiB", *["--incremental"] * is_incremental)
      if os.path.exists("backup"):
        whole += 1
        store.cli("backup", "verify", "backup")
        found = reader.read("backup")
        for tag in TAGS:
          first, last = (found.pop(f"{{{tag}}}{end}".encode(), None) for end in ("!first", "~last"))
          assert first == last, "the backup has half a transaction"
        assert len(found) == keys
  assert whole > 0


@pytest.fixture
def store(start_store):
  """A cluster with a full and an incremental backup in the folder `backup`."""
  store = start_store(shards=SHARDS, controllers=1)
  fill(store, TAGS, 1000, VALUE_BYTES)
  store.patient("backup", "backup")
  store.patient("backup", "backup", "--incremental")
  return store


def test_gnu_tar_can_pack_a_backup_in_each_format(store):
  ways = [(f"--format={kind}", "backup") for kind in ("gnu", "pax", "ustar", "v7")]
  ways += [("--format=oldgnu", "./backup"), ("-C", "backup", "."), ("-g", "list", "backup")]
  # Names that are too long for their field, which each format solves in its own way.
  ways += [(f"--format={kind}", f"--transform=s,^,{'deep/' * 30},", "backup")
           for kind in ("gnu", "pax")]
  for way in ways:
    run("tar", "-cf", "backup.tar", *way)
    store.cli("backup", "verify", "backup.tar")


def test_backups_are_listed_by_their_time(store):
  os.mkdir("all")
  store.cli.expect(0, "contains no backups", "backup", "list", "all")
  run("tar", "-cf", "all/older.tar", "backup")
  store.patient("backup", "all/newer")
  shutil.copytree("all/newer", "all/cut", ignore=shutil.ignore_patterns("manifest.json"))
  pathlib.Path("all/notes").write_text("no backup")
  os.mkfifo("all/pipe.tar")
  said = store.cli.expect(0, "all/cut is unfinished or damaged", "backup", "list", "all/")
  assert "notes" not in said
  listed = json.loads(store.cli("backup", "list", "all", "--json"))["backups"]
  assert [(one["path"], one["backups"]) for one in listed] == [
    ("all/older.tar", 2), ("all/newer", 1)]
  for path in ("backup", "all/older.tar"):
    store.cli.expect(0, f"\n{path} ", "backup", "list", path)
  store.cli.expect(74, "cannot read", "backup", "list", "none")


def test_an_unfinished_incremental_backup_is_named_and_replaced(store):
  os.mkdir("backup/incremental-0002", 0o700)
  store.cli.expect(DAMAGED, "backup/incremental-0002/manifest.json", "backup", "verify", "backup")
  store.patient("backup", "backup", "--incremental")
  store.cli("backup", "verify", "backup")
  for path in [pathlib.Path("backup"), *pathlib.Path("backup").rglob("*")]:
    assert path.stat().st_mode & 0o077 == 0, f"others can read {path}"


@pytest.mark.needs("strace")
def test_a_backup_fails_if_one_of_its_steps_cannot_be_written(store):
  # Linux reports such an error only once, so the final sync would succeed.
  strace = Command("strace", "-f", "-o", "calls", "-e", "trace=sync_file_range", "-e",
                   "inject=sync_file_range:error=EIO:when=2", environment=store.cli.environment)
  strace.expect(74, "Input/output error", *store.cli.words, "backup", "failed")
  assert not os.path.exists("failed")


def test_damage_and_a_dead_group_are_reported(store):
  part = max(pathlib.Path("backup").glob("*.skb"), key=os.path.getsize)
  content = bytearray(part.read_bytes())
  content[5000] ^= 4
  part.write_bytes(content)
  store.cli.expect(DAMAGED, f"{part.name}, byte ", "backup", "verify", "backup")
  part.unlink()
  store.cli.expect(DAMAGED, "a full backup in another folder", "backup", "backup", "--incremental")
  store.kill(*store.nodes(2))
  store.cli.attempt("backup", "part", "--available", "--timeout", "3s")
  store.cli.expect(0, " 4-7 ", "backup", "list", "part")
  store.cli.expect(UNAVAILABLE, "", "backup", "dead", "--timeout", "3s")
  assert not os.path.exists("dead")
