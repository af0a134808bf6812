"""Leaders are killed while a shard moves back and forth, and native and Redis clients append to its
keys: nothing may be lost, doubled or read wrongly."""

import random
import time
import types

import pytest

import bench
from appenders import Writers
from client import Client
from loads import fill
from processes import PATIENCE
from resp import address

KEYS, VALUE_BYTES = 8192, 1024
# Leaders are killed within this part of the usual time of a move, since some moves are quicker.
KILL_PART = 0.8


@pytest.mark.slow
@pytest.mark.needs("cc")
def test_a_leader_is_killed_during_each_move(start_store, size, seed):
  store, chance = start_store(shards=1), random.Random(seed)
  addresses = [address(text) for text in store.redis()]
  cluster = types.SimpleNamespace(client=lambda timeout: Client(addresses, timeout))
  fill(store, ["base"], KEYS, VALUE_BYTES)
  native = bench.append(store.cli, "--mix", "append=50,get=50", "--keys", 200, rate=400)
  writers = Writers(cluster, count=8, size=60, pause=size(0.02, 0.003), seed=seed).start()
  try:
    usual, under_way = store.move(0, 2).seconds, 0
    for number in range(1, size(6, 200) + 1):
      to, victim = 3 - store.owner(0), store.wait_leader(chance.choice((1, 2)))
      store.ask_move(0, to)
      time.sleep(chance.random() * usual * KILL_PART)
      under_way += not (store.is_settled() and store.owner(0) == to)
      store.bounce(victim, seconds=chance.random() * 2)
      store.wait_moved(0, to, PATIENCE)
      writers.check()
      if number % 10 == 0:
        writers.look()
    print(f"{under_way} of {number} kills came before the end of the move;", writers.end())
  finally:
    writers.ends = True
  native.finish(may_fail=True)
  reader = cluster.client(5)
  for number in range(KEYS):
    assert len(reader.read("GET", f"{{base}}:{number:08}") or b"") == VALUE_BYTES
