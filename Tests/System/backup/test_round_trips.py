"""Random data is backed up and restored while nodes and the command are paused. A reader that uses
only Redis' commands and etcd's API finds it equal, or the command has failed."""

import collections
import contextlib
import json
import os
import random
import shutil
import signal
import time

import pytest
import redis

from namespace import etcd_keys, put_etcd_keys
from processes import LUA, PATIENCE, Command, wait_for
from released import releases
from sources import LIBRARY, ours

YEAR_2100 = 4_102_444_800
READS = {
  b"string": ("GET",), b"list": ("LRANGE", 0, -1), b"zset": ("ZRANGE", 0, -1, "WITHSCORES"),
  b"set": ("SORT_RO", "ALPHA"), b"hash": ("HGETALL",),
}


def change(store, chance, count):
  for database in (0, 3):
    batch = ours(store, db=database).pipeline(transaction=False)
    for _ in range(count):
      key, kind = b"\xffkey%d" % chance.randrange(200), chance.randrange(7)
      length = chance.randint(200, 900) if chance.random() < 0.2 else chance.randint(1, 9)
      values = [chance.randbytes(chance.randint(1, 200)).hex() for _ in range(length)]
      batch.delete(key)
      if kind == 0:
        batch.set(key, chance.randbytes(100 * length))
      elif kind == 1:
        batch.rpush(key, *values)
      elif kind == 2:
        batch.sadd(key, *values)
      elif kind == 3:
        batch.zadd(key, {value: chance.random() for value in values})
      elif kind == 4:
        batch.hset(key, mapping=dict(enumerate(values)))
        batch.hexpireat(key, YEAR_2100 + length, *range(chance.randrange(9), length + 9, 3))
      elif kind == 5:
        for value in values:
          batch.xadd(key, {"field": value})
        batch.xgroup_create(key, "group", 0).xreadgroup("group", "ann", {key: ">"}, count=3)
      if chance.random() < 0.3:
        batch.expireat(key, YEAR_2100 + length)
    batch.execute()
  ours(store).function_load(LIBRARY.replace("return 1", f"return {chance.random()}"), replace=True)
  put_etcd_keys(store, {f"/key{chance.randrange(99)}": chance.randbytes(900) for _ in range(20)})


def contents(store):
  found = {"etcd": etcd_keys(store), "functions": ours(store).function_list(withcode=True)}
  for database in (0, 3):
    client = ours(store, db=database)
    for key in client.keys("*"):
      if (kind := client.type(key)) == b"stream":
        value = client.xrange(key), client.xinfo_groups(key), client.xpending(key, "group")
      else:
        value = client.execute_command(READS[kind][0], key, *READS[kind][1:])
      if kind == b"hash":
        value = value, client.hexpiretime(key, *sorted(value))
      found[database, key] = kind, value, client.expiretime(key)
  return found


def settled(work):
  """Its result, once the groups have leaders again."""
  def attempt():
    with contextlib.suppress(redis.RedisError, OSError):
      return [work()]

  return wait_for(attempt, PATIENCE, "the cluster does not answer", 0.2)[0]


def pause(processes, seconds):
  for number, wait in ((signal.SIGSTOP, seconds), (signal.SIGCONT, 0)):
    for process in processes:
      os.kill(process, number)
    time.sleep(wait)


def succeeds_under_pauses(store, chance, counts, *words):
  nodes = store.processes()
  process = store.cli.start(*words, "--rate", "4MiB")
  time.sleep(chance.uniform(0.05, 1))
  group = [one for name, one in nodes.items() if name.startswith("g1")]
  victims = chance.choice([group, group, [process.pid], chance.sample(sorted(nodes.values()), 2)])
  pause(victims, chance.choice((0.3, 1.5, 4.5)))
  said = process.communicate()[0]
  assert process.returncode in (0, 69), said
  counts[words[0], process.returncode] += 1
  counts["started again"] += "Starting again" in said
  return process.returncode == 0


@pytest.mark.slow
@pytest.mark.needs(LUA)
def test_random_data_comes_back_equal(start_store, size, seed):
  chance, counts = random.Random(seed), collections.Counter()
  source = start_store(routing="proxy", controllers=1, shards=16)
  target = start_store(routing="proxy", controllers=1, groups=3, replicas=1, shards=10)
  change(source, chance, 200)
  for number in range(size(2, 100)):
    if number % 2 == 0:
      shutil.rmtree("backup", ignore_errors=True)
    settled(lambda: change(source, chance, 30))
    expected = settled(lambda: contents(source))
    if not succeeds_under_pauses(source, chance, counts, "backup", "backup", "--incremental"):
      continue
    if succeeds_under_pauses(target, chance, counts, "restore", "backup", "--progress=state"):
      found = settled(lambda: contents(target))
      assert [key for key in {*found, *expected} if found.get(key) != expected.get(key)] == []
      target.patient("backup", "verify", "backup", "--compare")
    # No command deletes a namespace.
    target.control("clean")
    target.start(routing="proxy", controllers=1, groups=3, replicas=1, shards=chance.randint(3, 40))
  print(dict(counts))
  assert counts["restore", 0] >= size(1, 90)


@pytest.mark.parametrize("release", releases(below=7)[-1:])
def test_released_and_new_programs_copy_for_each_other(start_store, old_programs):
  store = start_store(routing="proxy", controllers=1, groups=1, replicas=1, programs=old_programs)
  released = Command(f"{old_programs}/shardkv-cli", environment=store.environment)
  ours(store).rpush("list", *range(20_000))
  store.patient.expect(0, "cannot prove", "backup", "unchecked")
  for name in ("dump.rdb", "dump.jsonl"):
    store.patient.expect(0, "could not be compared", "export", name)
  for words in (("restore", "unchecked"), ("import", "dump.rdb"), ("import", "dump.jsonl")):
    ours(store).flushall()
    store.patient(*words, "--progress=state")
    store.patient("backup", "verify", "unchecked", "--compare")
  store.control("restart", "c1", "g1n1")
  store.cli.wait_for("", "upgrade", "--confirm")
  assert json.loads(store.patient("backup", "checked", "--json"))["unchecked"] == []
  released("backup", "checked", "--incremental")
  ours(store).flushall()
  released("restore", "checked", "--progress=state")
  store.patient("backup", "verify", "checked", "--compare")
