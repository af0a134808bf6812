"""redis-py finds the leader of a group as it finds a master with Redis Sentinel, and the next one
after the first was killed."""

import asyncio
import contextlib

import pytest
import redis
import redis.asyncio.sentinel
import redis.sentinel

from processes import PATIENCE, wait_for

NAME = "shop"


@pytest.fixture(params=["proxy", "redirect"])
def store(request, start_store):
  return start_store(groups=1, routing=request.param, redis_master_name=NAME)


def sentinels(store):
  return [store.redis_address(node) for node in store.nodes(1)]


def test_master_and_replicas_are_found(store):
  sentinel = redis.sentinel.Sentinel(sentinels(store), socket_timeout=10)
  assert sentinel.discover_master(NAME) not in sentinel.discover_slaves(NAME)
  with pytest.raises(redis.sentinel.MasterNotFoundError):
    sentinel.discover_master("unknown")
  writer, reader = sentinel.master_for(NAME), sentinel.slave_for(NAME)
  writer.set("key", "sync")
  assert writer.get("key") == b"sync"
  wait_for(lambda: reader.get("key") == b"sync", 5, "no replica has the value")

  async def use_asyncio():
    sentinel = redis.asyncio.sentinel.Sentinel(sentinels(store), socket_timeout=10)
    assert await sentinel.discover_master(NAME) not in await sentinel.discover_slaves(NAME)
    async with sentinel.master_for(NAME) as writer, sentinel.slave_for(NAME) as reader:
      await writer.set("key", "asyncio")
      assert await writer.get("key") == b"asyncio"
      async with asyncio.timeout(5):
        while await reader.get("key") != b"asyncio":
          await asyncio.sleep(0.01)

  asyncio.run(use_asyncio())


def test_the_next_master_is_found_and_announced(store):
  sentinel = redis.sentinel.Sentinel(sentinels(store), socket_timeout=2)
  client, first = sentinel.master_for(NAME), sentinel.discover_master(NAME)
  listener = redis.Redis(*next(one for one in sentinels(store) if one != first)).pubsub()
  listener.subscribe("+switch-master")
  assert listener.get_message(timeout=10)
  client.set("key", "before")
  store.kill(store.nodes(1)[sentinels(store).index(first)])

  def writes():
    with contextlib.suppress(redis.RedisError):
      return client.set("other", "after")

  wait_for(writes, 60, "no write succeeds", 0.1)
  assert [client.get(key) for key in ("key", "other")] == [b"before", b"after"]
  master = sentinel.discover_master(NAME)
  assert master != first

  def is_announced():
    message = listener.get_message(timeout=1)
    words = message["data"].decode().split() if message else []
    return words[:1] + words[3:] == [NAME, master[0], str(master[1])]

  wait_for(is_announced, PATIENCE, f"no message names {master}")
