"""A cache is upgraded: its newer features must not disturb released nodes and clients."""

import os
import random

import pytest
import redis

from processes import PATIENCE, Command, wait_for
from released import LEVELS, in_turn, releases


@pytest.mark.slow
@pytest.mark.parametrize("release", in_turn(releases(since=5)))
def test_a_cache_is_upgraded(release, old_programs, start_store):
  """Caches exist from feature level 5 on."""
  store = start_store(groups=1, controllers=1, routing="proxy", programs=old_programs)
  released = Command(os.path.join(old_programs, "shardkv-cli"), environment=store.environment)
  released.wait_for("", "eviction", "allkeys-lru")
  value = random.Random(1).randbytes(3 << 20)

  def use_each_leader():
    for leader in store.nodes(1):
      store.cli.wait_for("", "group", "transfer", 1, store.peer(leader))
      client = redis.Redis(*store.redis_address("g1n1"), single_connection_client=True)
      client.client_no_touch("ON")
      assert client.set(leader, value) and client.expire(leader, 1000)
      assert client.append(leader, "x") and client.mget(leader, "none") == [value + b"x", None]

  store.control("restart", "g1n1")
  use_each_leader()
  store.control("restart", "c1", "g1n2", "g1n3")
  use_each_leader()
  store.patient("upgrade", "--confirm")
  store.patient("eviction", "ALLKEYS-LFU")
  follower = redis.Redis(*store.redis_address("g1n1"))
  wait_for(lambda: follower.info()["maxmemory_policy"] == "allkeys-lfu", PATIENCE, "no policy")
  use_each_leader()
  # A program that does not know a policy is told the most similar one.
  released.expect(0, "allkeys-lru" if LEVELS[release] < 6 else "allkeys-lfu", "eviction")
  released.expect(0, "", "status")
  released.expect(0, "", "put", "key", "value")
  assert "rebuil" not in store.logs()
