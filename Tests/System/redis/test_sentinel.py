"""redis-py finds the leader of a group as it finds a master with Redis Sentinel, and the next one
after the first was killed. The port for Sentinel answers as Redis Sentinel does."""

import asyncio
import contextlib

import pytest
import redis
import redis.asyncio.sentinel
import redis.sentinel

from processes import PATIENCE, SERVER, wait_for
from resp import OK, Connection, Reply

NAME = "shop"


@pytest.fixture(params=["proxy", "redirect"])
def store(request, start_store):
  return start_store(groups=1, controllers=1, routing=request.param, redis_master_name=NAME)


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


def sentinel_port(store, node):
  return "127.0.0.1", store.redis_address(node)[1] + 100


def test_the_port_for_sentinel_is_only_a_sentinel(start_store):
  store = start_store(groups=1, controllers=1, routing="proxy", redis_sentinel_offset="100",
                      redis_password="word")
  address = sentinel_port(store, "g1n1")
  stranger = Connection(address, PATIENCE)
  for command in (("INFO",), ("ROLE",), ("SENTINEL", "MASTERS"), ("SUBSCRIBE", "+sdown")):
    assert stranger.ask(*command).content.startswith(b"NOAUTH")
  assert stranger.ask("AUTH", "wrong").content.startswith(b"WRONGPASS")
  assert stranger.ask("AUTH", "word") == OK
  assert stranger.ask("ACL", "WHOAMI").content == b"default"
  for command in (("GET", "k"), ("MULTI",), ("PUBLISH", "a", "b"), ("RESET",)):
    assert stranger.ask(*command).content.startswith(b"ERR unknown command")
  assert b"does not serve" in stranger.ask("CLIENT", "LIST").content
  assert b"too many" in stranger.ask("SUBSCRIBE", *range(200)).content
  assert stranger.ask_all([("PING",)] * 5_000) == [Reply("+", b"PONG")] * 5_000
  for protocol in (2, 3):
    client = redis.Redis(*address, password="word", protocol=protocol)
    assert client.info("server")["redis_mode"] == "sentinel"
    assert client.info()["master0"]["sentinels"] == 3
    assert client.execute_command("ROLE") == [b"sentinel", [b"mymaster"]]
    assert client.sentinel_slaves("mymaster") == []
    assert {one["port"] for one in client.sentinel_sentinels("mymaster")} == {
      address[1] + 1, address[1] + 2}
  assert Reply("$", b"sentinel") in stranger.ask("HELLO").content
  data = redis.Redis(*store.redis_address("g1n1"), password="word")
  assert data.info()["redis_mode"] == "standalone" and len(data.sentinel_slaves("mymaster")) == 2
  assert "wrong password" in store.logs()
  del store.environment["SHARDKV_REDIS_PASSWORD"]
  store.bounce("g1n2", seconds=0)
  assert store.connect("g1n2").ask("GET", "k").content.startswith(b"NOAUTH")


def test_a_group_that_works_is_named_while_the_first_has_no_majority(start_store):
  store = start_store(groups=2, controllers=1, routing="proxy", redis_sentinel_offset="100")
  first = store.owner(0)
  leader = store.wait_leader(first)
  survivor, follower = (node for node in store.nodes(first) if node != leader)
  others = store.nodes(3 - first)

  def await_naming(node, named):
    ask = redis.Redis(*sentinel_port(store, node)).sentinel_get_master_addr_by_name
    ports = [store.redis_address(one)[1] for one in named]
    wait_for(lambda: ask("mymaster", True)[1] in ports, PATIENCE, f"{node} names none of {named}")

  await_naming(others[0], [leader])
  store.kill(leader, follower)
  for node in (survivor, others[0]):
    await_naming(node, others)


def test_the_last_node_of_a_group_has_no_quorum(store):
  leader = store.wait_leader(1)
  survivor, follower = (node for node in store.nodes(1) if node != leader)
  client = store.connect(survivor)
  assert client.ask("SENTINEL", "CKQUORUM", NAME).content.startswith(b"OK 3")
  store.kill(leader, follower)
  wait_for(lambda: client.ask("SENTINEL", "CKQUORUM", NAME).content.startswith(b"NOQUORUM"),
           PATIENCE, "it has a quorum", 0.2)


def test_settings_that_cannot_work_fail_the_check():
  check = SERVER.plus("run", "-t", "--redis-listen=127.0.0.1:6379", "--redis-sentinel-offset")
  check.expect(0, "valid", 20000)
  for text, *words in (("too large", 60000), ("one word", 1, "--redis-master-name=my master"),
                       ("port of --http-listen", 1, "--http-listen=127.0.0.1:6380")):
    check.wait_for(text, *words, succeeds=False)
  check.wait_for("1 to 512 bytes", 1, succeeds=False, SHARDKV_REDIS_PASSWORD="")


def test_its_subscribers_hear_only_of_leaders(start_store):
  """Lettuce subscribes to `*`, and node-redis listens for `+slave` instead of `+switch-master`."""
  store = start_store(groups=1, controllers=1, routing="proxy", redis_sentinel_offset="100")
  leader = store.wait_fresh_leader(1)
  follower = next(node for node in store.nodes(1) if node != leader)
  assert store.connect(follower).ask("SET", "key", 1) == OK
  listeners = [redis.Redis(*address, protocol=protocol).pubsub() for address, protocol in (
    (sentinel_port(store, follower), 2), (sentinel_port(store, follower), 3),
    (store.redis_address(follower), 2))]
  for listener in listeners:
    listener.psubscribe("*")
    assert listener.get_message(timeout=PATIENCE)
  assert store.connect(follower).ask("PUBLISH", "news", "text") == Reply(":", 1)
  assert listeners[2].get_message(timeout=PATIENCE)["channel"] == b"news"
  store.kill(leader)
  for listener in listeners:
    channels = []
    while b"+slave" not in channels:
      channels.append(listener.get_message(timeout=PATIENCE)["channel"])
    assert channels[-2] == b"+switch-master" and set(channels[:-2]) <= {b"+sdown", b"-sdown"}


def test_an_offset_beyond_the_last_port_is_refused(ports):
  address = f"127.0.0.1:{next(ports)}"
  SERVER("init", "--data=node", "--cluster=c", "--group=1", f"--members={address}+{next(ports)}")
  SERVER.expect(78, "is too large", "run", "--data=node", f"--controllers=127.0.0.1:{next(ports)}",
                "--redis-sentinel-offset=65000")
