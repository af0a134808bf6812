"""A backup shows all groups at one moment, or says why it does not."""

import contextlib
import functools
import itertools
import json
import os
import random
import shutil
import statistics
import time

import pytest
import redis

import reader
from load import Load
from loads import fill
from processes import wait_for
from store import tag_in

GROUPS, SHARDS, BALANCE = (1, 2, 3, 4), 16, 1000
ACCOUNTS = [f"account:{number}" for number in range(100)]
# One client counts these up in their order, with a request for each.
COUNTERS = [f"counter:{number}" for number in range(8)]
UNAVAILABLE, USAGE = 69, 64


def connect(store, group=1):
  return redis.Redis(*store.redis_address(f"g{group}n1"), retry=None, socket_timeout=120)


def transfer(client, chance):
  (source, target), amount = chance.sample(ACCOUNTS, 2), chance.randrange(1, 10)
  # A busy machine can cause an election.
  with contextlib.suppress(redis.ResponseError):
    client.pipeline().decrby(source, amount).incrby(target, amount).execute()


def count(client, numbers, waits):
  number = next(numbers)
  for key in COUNTERS:
    begin = time.monotonic()
    client.set(key, number)
    waits.append((begin, time.monotonic() - begin))


def check(values):
  assert sum(int(values[key]) for key in ACCOUNTS) == BALANCE * len(ACCOUNTS)
  numbers = [int(values[key]) for key in COUNTERS]
  assert numbers == sorted(numbers, reverse=True) and numbers[0] - numbers[-1] <= 1


@pytest.mark.slow
def test_a_bank_adds_up_under_load_and_moves(start_store, size, seed):
  """Prints the longest wait of a write during each backup, and that of the whole run."""
  shape = {"controllers": 1, "replicas": 1, "shards": SHARDS, "routing": "proxy"}
  store, chance, waits, spans = start_store(groups=4, **shape), random.Random(seed), [], []
  connect(store).mset(dict.fromkeys(ACCOUNTS, BALANCE) | dict.fromkeys(COUNTERS, 0))
  works = [functools.partial(transfer, connect(store, group), random.Random(seed + group))
           for group in GROUPS]
  folders = [f"backup{number}" for number in range(size(8, 50))]
  with Load(*works, functools.partial(count, connect(store), itertools.count(1), waits)):
    for number, folder in enumerate(folders):
      store.ask_move(chance.randrange(SHARDS), chance.choice(GROUPS))
      if number % 2:
        shutil.copytree(folders[number - 1], folder)
      begin = time.monotonic()
      flags = ["--one-moment", "--json", *["--incremental"] * (number % 2)]
      said = store.patient("backup", folder, *flags)
      spans.append((begin, time.monotonic()))
      assert '"oneMoment":true' in said
      check({key.decode(): value for key, value in reader.read(folder).items()})
  longest = sorted(
    max((wait for at, wait in waits if begin <= at + wait and at <= end), default=0)
    for begin, end in spans)
  print(f"\nlongest write in each backup: median {statistics.median(longest) * 1000:.0f} ms, at "
        f"most {longest[-1] * 1000:.0f} ms; of all: {max(w for _, w in waits) * 1000:.0f} ms")
  store.control("down")
  store = start_store(groups=2, **shape)
  for folder in folders[-size(2, 50):]:
    connect(store).flushall()
    store.patient("restore", folder)
    check(dict(zip(ACCOUNTS + COUNTERS, connect(store).mget(ACCOUNTS + COUNTERS), strict=True)))


def is_of_one_moment(store, folder):
  return json.loads(store.cli("backup", "verify", folder, "--json"))["oneMoment"]


@pytest.mark.needs("cc")
def test_a_backup_starts_again_when_a_leader_fails(start_store):
  store = start_store(shards=8, controllers=1)
  fill(store, [tag_in(shard, 8) for shard in range(8)], 6000, 1024)
  leader = store.wait_leader(store.owner(7))
  process = store.cli.start("backup", "backup", "--rate", "1MiB")
  wait_for(lambda: os.path.isdir("backup") and os.listdir("backup"), 60, "the backup has no file")
  store.kill(leader)
  said = process.communicate()[0]
  assert process.returncode == 0 and "Starting again" in said, said
  assert is_of_one_moment(store, "backup") and len(reader.read("backup")) == 6000


def test_a_backup_says_when_its_shards_have_different_moments(start_store):
  store = start_store(controllers=1, replicas=1)
  store.patient("backup", "plain", "--shard-by-shard")
  store.cli.expect(USAGE, "exclude each other", "backup", "x", "--one-moment", "--shard-by-shard")
  store.kill("g2n1")
  store.cli.expect(0, "different moments", "backup", "rest", "--available", "--timeout", "1s",
                   "--keep", 1)
  store.cli.expect(UNAVAILABLE, "cannot read shard", "backup", "none", "--timeout", "1s")
  assert not is_of_one_moment(store, "plain") and not is_of_one_moment(store, "rest")


def test_a_fifth_backup_is_told_of_the_other_four(start_store):
  store = start_store(controllers=1, replicas=1, groups=1, shards=8)
  fill(store, [tag_in(shard, 8) for shard in range(8)], 8000, 1024)
  for name in "abcd":
    process = store.cli.start("backup", name, "--rate", "1MiB", "--one-moment")
    wait_for(lambda name=name: os.path.isdir(name) and os.listdir(name), 60, "no file")
    process.kill()
    process.communicate()
  store.cli.expect(UNAVAILABLE, "serves 4 other backups", "backup", "e", "--one-moment")
