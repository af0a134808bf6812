"""A backup is restored into a cluster with other groups and shards while replicas are killed."""

import hashlib
import http.client
import itertools
import os
import pathlib
import random
import shutil
import signal
import time

import pytest

from load import Load
from processes import LUA, PATIENCE, wait_for
from resp import OK

# Money moves between two accounts of a tag, so their sum never changes.
ACCOUNTS = [(f"{{{tag}}}a", f"{{{tag}}}b") for tag in range(50)]
BALANCE = 1000
SCRIPT = b"return 1"
DIGEST = hashlib.sha1(SCRIPT).hexdigest()
# So that a restore lasts long enough for something to happen meanwhile.
RESTORE_SECONDS = 3
# Keys whose time is over before the restore.
PASSING = [f"passing{number}" for number in range(200)]


def find(store, keys):
  """The value, version and deadline of each key."""
  link, found = http.client.HTTPConnection(*store.http_address("g1n1"), timeout=60), {}
  deadlines = store.connect().ask_all([("PEXPIRETIME", key) for key in keys])
  for key, deadline in zip(keys, deadlines, strict=True):
    link.request("GET", f"/v1/kv/{key}")
    answer = link.getresponse()
    found[key] = answer.status, answer.read(), answer.getheader("X-Shardkv-Version"), deadline
    assert answer.status == 200, key
  return found


def transfers(store):
  link, numbers = store.connect(), itertools.count()
  link.ask_all([("MSET", one, BALANCE, other, 0) for one, other in ACCOUNTS])

  def step():
    number = next(numbers)
    (one, other), amount = ACCOUNTS[number % len(ACCOUNTS)], number % 7
    link.ask_all([("MULTI",), ("DECRBY", one, amount), ("INCRBY", other, amount), ("EXEC",)])

  return Load(step, pause=0.002)


def fill(store, count, chance):
  """Some keys are changed after they were written, and some have a deadline in a month."""
  keys, requests = [f"key{number}" for number in range(count)], []
  late = int(time.time() * 1000) + 30 * 86_400_000
  for number, key in enumerate(keys):
    requests.append(("SET", key, chance.randbytes(chance.randint(0, 700))))
    requests += [("APPEND", key, "+")] * (number % 4)
    if number % 10 == 5:
      requests.append(("PEXPIREAT", key, late + number))
  store.connect().ask_all(requests)
  return keys


def back_up_with_passing_keys(store):
  for seconds in (5, 20, 80):
    end = time.time() + seconds
    store.connect().ask_all([("SET", key, "x", "PXAT", int(end * 1000)) for key in PASSING])
    store.patient("backup", "backup")
    if time.time() < end:
      return
    # It took so long that they may not be in it.
    shutil.rmtree("backup")
  pytest.fail("the backup takes too long")


def wait_expired(store):
  """Keys go by the clock of their group, which may be a little behind that of the machine."""
  link = store.connect()
  wait_for(lambda: link.ask("EXISTS", *PASSING).content == 0, PATIENCE, "expired keys are there")


def restore_in_trouble(store, chance):
  """Kills one, two or all replicas of a group meanwhile, or the command."""
  rate = sum(file.stat().st_size for file in os.scandir("backup")) // RESTORE_SECONDS
  restore = store.cli.plus("restore", "backup", "--rate", rate)
  process = restore.start()
  time.sleep(chance.uniform(0.3, RESTORE_SECONDS))
  if nodes := chance.sample(store.nodes(chance.randint(1, 3)), chance.randint(0, 3)):
    store.bounce(*nodes, seconds=chance.uniform(0, 2))
  else:
    process.send_signal(chance.choice((signal.SIGKILL, signal.SIGINT)))
  for _ in range(5):
    said = process.communicate()[0]
    if process.returncode == 0:
      return
    # The signal may come before the program listens to signals.
    assert process.returncode in (-signal.SIGKILL, -signal.SIGINT, 69, 130), said
    process = restore.start()
  pytest.fail("the restore does not come to its end")


@pytest.mark.slow
@pytest.mark.needs(LUA)
def test_every_key_version_and_deadline_is_restored(start_store, size, seed):
  chance = random.Random(seed)
  source = start_store(routing="proxy", controllers=1)
  keys = fill(source, size(1000, 4000), chance)
  source.connect().ask_all([("SCRIPT", "LOAD", SCRIPT)])
  with transfers(source):
    back_up_with_passing_keys(source)
  wait_expired(source)
  expected = find(source, keys)
  source.control("down")
  target = start_store(groups=3, shards=16, routing="proxy", controllers=1)
  for _ in range(size(4, 40)):
    assert target.connect().ask("FLUSHALL") == OK
    restore_in_trouble(target, chance)
    wait_expired(target)
    assert find(target, keys) == expected
    assert target.connect().ask("EVALSHA", DIGEST, 0).content == 1
    for reply in target.connect().ask_all([("MGET", *pair) for pair in ACCOUNTS]):
      assert sum(int(one.content) for one in reply.content) == BALANCE


def test_damaged_cut_and_mixed_backups_are_refused(start_store, seed):
  store = start_store(routing="proxy", controllers=1, replicas=1)
  fill(store, 500, random.Random(seed))
  for name in ("backup", "other"):
    store.patient("backup", name)
    store.patient("put", "key0", name)
  assert store.connect().ask("FLUSHALL") == OK
  part = max(pathlib.Path("backup").glob("*.skb"), key=os.path.getsize)
  whole = part.read_bytes()
  half = len(whole) // 2
  flipped = whole[:half] + bytes([whole[half] ^ 1]) + whole[half + 1:]
  for content in (flipped, whole[:half], pathlib.Path("other", part.name).read_bytes()):
    part.write_bytes(content)
    assert "byte" in store.cli.expect(65, part.name, "restore", "backup")
  assert store.connect().ask("DBSIZE").content == 0


@pytest.mark.needs(LUA)
def test_a_restore_by_prefix_says_that_it_leaves_out_scripts(start_store):
  store = start_store(routing="proxy", controllers=1, replicas=1)
  link = store.connect()
  link.ask_all([("SET", "key", "value"), ("SCRIPT", "LOAD", SCRIPT)])
  store.patient("backup", "backup")
  link.ask_all([("FLUSHALL",), ("SCRIPT", "FLUSH")])
  store.patient.expect(
    0, "1 script or library of functions was not restored", "restore", "backup", "--prefix", "key")
  assert link.ask("SCRIPT", "EXISTS", DIGEST).content[0].content == 0
