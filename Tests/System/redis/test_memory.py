"""A node stays within its memory, and a cache refuses no write. Prints the highest memory of each
replica. With --long the limit is 1 GiB instead of 128 MiB."""

import contextlib
import functools
import os
import signal
import time

import pytest
import redis

from cache_loads import MIB, NODES, Cache, growth, together
from processes import LUA, PATIENCE, wait_for

# On a busy machine, writes could wait for a snapshot for so long that they are refused.
pytestmark = pytest.mark.alone


@pytest.fixture
def cache(start_store, size):
  return Cache(start_store, size(128, 1024) * MIB)


@pytest.mark.parametrize(
  "load", ["pipelines", "larger_values", "large_offsets", "readers", "subscribers", "tracking",
           "sorting", "large_values_at_a_follower", "many_writers", "many_writers_at_a_follower",
           "very_many_writers", "many_http_writers", "many_native_writers", "many_pipelines",
           "many_pipelines_at_a_follower",
           *(pytest.param(load, marks=pytest.mark.needs(LUA))
             for load in ("scripts_that_write", "scripts_with_large_arguments", "hungry_scripts",
                          "scripts_with_many_calls"))])
def test_a_load_stays_below_the_limit(cache, load):
  if load not in ("pipelines", "larger_values", "large_offsets"):
    cache.fill()
  getattr(cache, load)()
  cache.check()
  # memory_data is from the latest measurement, which may be from before the last write.
  assert cache.client().info()["used_memory_dataset"] > cache.limit / 5


@pytest.mark.needs(LUA)
def test_all_loads_together(cache):
  together(cache.pipelines, cache.larger_values, cache.large_offsets, cache.readers, cache.script)
  cache.check()


def test_long_elements_need_no_more_memory_than_is_reserved(start_store):
  """Nothing is reserved for reading one, and a write must not keep a copy for each division of its
  run."""
  cache, value = Cache(start_store, 1024 * MIB), os.urandom(16 * MIB)
  client, nodes = cache.client(0), [cache.store.wait_leader(1), cache.follower()]

  def measure(command, answer):
    def work():
      assert client.execute_command(*command) == answer
      for node in NODES:
        cache.await_catch_up(node)

    sizes = [size / len(value) for size in growth(cache.store, nodes, work)]
    print(f"{command[0]}: leader {sizes[0]:.2f}, follower {sizes[1]:.2f} times the element")
    return sizes

  client.hset("hash", mapping=dict.fromkeys(range(100), ""))
  client.rpush("list", *range(100))
  client.sadd("set", *range(100))
  for command, answer in [(("HSET", "hash", "long", value), 1), (("SADD", "set", value), 1),
                          (("LINSERT", "list", "BEFORE", 50, value), 101)]:
    leader, follower = measure(command, answer)
    assert leader < 5.5 and follower < 4.5
  for command, answer in [
    (("HGET", "hash", "long"), value), (("HMGET", "hash", "long", "none"), [value, None]),
    (("HSTRLEN", "hash", "long"), len(value)), (("HEXISTS", "hash", "long"), True),
    (("LINDEX", "list", 50), value), (("LRANGE", "list", 49, 50), [b"49", value]),
    (("LPOS", "list", 99), 100), (("SMEMBERS", "set"), {value, *(b"%d" % n for n in range(100))}),
  ]:
    # The parts of an answer that wait to be sent take up to 8 MiB.
    assert max(measure(command, answer)) < 0.9


def test_sorting_does_not_copy_the_values_of_its_pattern(start_store):
  cache, names = Cache(start_store, 1024 * MIB), [b"%03d" % number for number in range(200)]
  client, leader = cache.client(0), cache.store.wait_leader(1)
  for name, first in zip(names, reversed(names), strict=True):
    client.set(b"weight:" + name, first + b"x" * 200_000)
  client.rpush("names", *names)

  def sort():
    assert client.execute_command("SORT_RO", "names", "BY", "weight:*", "ALPHA") == names[::-1]

  assert growth(cache.store, [leader], sort)[0] < 10 * MIB


def test_large_offsets_fill_a_database_that_keeps_its_keys(cache):
  pipeline = cache.client(0).pipeline(transaction=False)
  for number in range(3 * cache.limit // (8 * MIB)):
    pipeline.setrange(f"range{number}", 8 * MIB, "x")
  answers = pipeline.execute(raise_on_error=False)
  stored = [answer for answer in answers if answer == 8 * MIB + 1]
  assert all(isinstance(one, redis.OutOfMemoryError) for one in answers[len(stored):])
  assert len(stored) * 8 * MIB > cache.limit / 2
  cache.check()


def test_slow_clients_do_not_stop_other_writers(cache):
  """They have sent more than the node reads without a queue, and then nothing."""
  pool = cache.client().connection_pool
  slow = [pool.make_connection() for _ in range(200)]
  for connection in slow:
    connection.send_packed_command([b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$999999\r\n" + b"x" * 99_999])
  cache.many_writers(clients=10)
  cache.check()


def test_clients_that_do_not_read_do_not_stop_writers(start_store):
  """New entries of a stream do not wait for memory, so these fill the process."""
  cache = Cache(start_store, 128 * MIB)
  cache.fill()
  client, silent = cache.client(0), []
  client.xadd("large", {"field": b"x" * (2 * MIB)})
  groups = [f"group-{number}" for number in range(50)]
  for group in groups:
    client.xgroup_create("large", group, 0)
  while "wait for their memory" not in cache.store.logs():
    assert len(silent) < 10
    reads = [f"XREADGROUP GROUP {groups.pop()} c STREAMS large >\r\n" for _ in range(5)]
    silent.append(client.connection_pool.make_connection())
    silent[-1].send_packed_command(["".join(["MULTI\r\n", *reads, "EXEC\r\n"]).encode()])
    time.sleep(0.3)
    assert cache.client().set("small", 1)
  assert "are refused" not in cache.store.logs()


@pytest.mark.parametrize("place", ["leader", "follower"])
def test_a_pipeline_may_be_sent_before_any_answer_is_read(cache, size, place):
  """As redis-py does. One that is too long for that ends with a reason instead of waiting."""
  client = cache.client(node=cache.follower() if place == "follower" else None)

  def exchange(count, length):
    values = [os.urandom(length) for _ in range(count)]
    pipeline = client.pipeline(transaction=False)
    for value in values:
      pipeline.set("key", value).get("key")
    assert pipeline.execute() == [answer for value in values for answer in (True, value)]

  exchange(size(300, 2_000), 100_000)
  exchange(25_000, 1_000)
  cache.fill()
  exchange(100, 100_000)
  with pytest.raises(redis.ConnectionError):
    exchange(cache.limit // 200_000, 100_000)
  # The connection ends before the log has the reason.
  wait_for(lambda: "send shorter pipelines" in cache.store.logs(), PATIENCE, "no reason in the log")
  cache.check()


def test_a_cache_makes_room_for_transactions_that_stay_open(cache, size):
  """Together they stay below the 64 MiB that a port reads besides the oldest large request."""
  cache.fill()
  client, value = cache.client(), b"x" * size(330_000, 1_400_000)
  connections = [client.connection_pool.make_connection() for _ in range(10)]
  commands = [("MULTI",), *[("SET", "key", value)] * 5]

  def queue(connection):
    connection.send_packed_command(connection.pack_commands(commands))
    assert [connection.read_response() for _ in commands] == [b"OK"] + [b"QUEUED"] * 5

  together(*(functools.partial(queue, connection) for connection in connections))
  for connection in reversed(connections):
    connection.send_command("EXEC")
    assert connection.read_response() == [b"OK"] * 5
  cache.check()


def test_a_full_node_accepts_the_first_write_after_a_delete(cache):
  client, value, names = cache.client(0), b"x" * 200_000, []
  with contextlib.suppress(redis.OutOfMemoryError):
    while client.set(len(names), value):
      names.append(len(names))
  assert client.delete(*names[::4])
  assert client.set("small", 1)
  cache.check()


@pytest.mark.parametrize("blocks_first", [False, True])
def test_blocked_clients_stop_nobody_and_take_nothing_after_they_have_left(cache, blocks_first):
  cache.fill()
  client, commands = cache.client(), [("SET", "result", b"x" * 200_000), ("BLPOP", "jobs", 0)]
  workers = [client.connection_pool.make_connection() for _ in range(100)]
  for worker in workers:
    worker.send_packed_command(worker.pack_commands(commands[::-1] if blocks_first else commands))
  wait_for(lambda: client.info()["blocked_clients"] == 100, 30, "not all workers wait")
  assert client.set("other", b"x" * 100_000)
  for worker in workers:
    worker.disconnect()
  wait_for(lambda: client.info()["blocked_clients"] == 0, 30, "workers that have left still wait")
  cache.check()


def test_large_values_at_a_follower_do_not_wait_for_each_other(cache):
  """Their copies take half of a small node, so few other keys remain."""
  cache.fill()
  client, value = cache.client(node=cache.follower()), b"x" * (16 * MIB)
  together(*(functools.partial(client.set, f"large{name}", value) for name in range(3)))
  cache.check()


def test_large_values_replace_tiny_ones(cache):
  """They need whole pages, so the cache evicts for longer than a request would otherwise wait."""
  cache.write("tiny", 60, 0.8, depth=2000)
  leader, follower = cache.client(), cache.client(node=cache.follower())
  is_done = False

  def large():
    nonlocal is_done
    try:
      for number in range(4):
        assert leader.set(f"large{number}", b"x" * 8_000_000)
    finally:
      is_done = True

  def transactions():
    longest = 0
    while not is_done:
      begin = time.monotonic()
      assert follower.pipeline().set("one", 1).set("other", 2).execute() == [True, True]
      longest = max(longest, time.monotonic() - begin)
    print(f"\nThe longest transaction took {longest:.1f} s")

  together(large, transactions)
  cache.check()


def test_a_paused_follower_returns_beside_many_writers(cache):
  cache.fill()
  follower = cache.follower()
  # Each load has a fixed size, so that the leader's log covers the pause on a fast machine, too.
  for _ in range(2):
    end = time.monotonic() + 3
    os.kill(cache.store.process(follower), signal.SIGSTOP)
    try:
      cache.many_writers(clients=8)
      time.sleep(max(0, end - time.monotonic()))
    finally:
      os.kill(cache.store.process(follower), signal.SIGCONT)
    cache.many_writers(clients=8)
    cache.await_catch_up(follower)
  cache.check()


def test_a_cache_shrinks_to_a_lower_limit(start_store):
  cache = Cache(start_store, 512 * MIB)
  cache.write("page", 100_000, 0.4, depth=10)
  cache.store.control("down")
  cache.store.environment["SHARDKV_MEMORY_MAX"] = "128MiB"
  cache.store.control("up", "--detach")
  # A follower is also small while it has replayed only a part of its log.
  wait_for(lambda: cache.client().dbsize() < 128 * MIB / 100_000, 60, "too little is evicted")
  for node in NODES:
    cache.await_catch_up(node)
  wait_for(lambda: all(
    cache.store.metric(node, "shardkv_memory_used_bytes") < 128 * MIB for node in NODES), 60,
    "a replica stays above its limit")
  assert cache.client().set("small", 1) and cache.client().dbsize() > 600


def test_a_follower_that_was_down_needs_no_snapshot(cache):
  cache.write("old", 10_000, 0.5)
  leader, follower = cache.store.wait_leader(1), cache.follower()
  before = cache.store.node_status(leader)
  cache.store.kill(follower)
  cache.write("new", 10_000, 1.5)
  status = cache.store.node_status(leader)
  assert int(status["snapshotIndex"]) > int(before["lastIndex"])
  cache.store.control("start", follower)
  cache.await_catch_up(follower)
  # Only the leader that it has left knows what it lacks.
  if cache.store.node_status(leader)["term"] == before["term"]:
    assert "restored the leader's snapshot" not in cache.store.logs()
  cache.check()


@pytest.mark.parametrize("depth", [1, 10])
def test_a_follower_that_lags_applies_larger_values(cache, depth):
  """Its leader evicts without hearing of its shortage. Pipelines make the segments longer that the
  leader must read for it."""
  cache.write("small", 500, 0.9, depth=1000)
  follower = cache.follower()
  os.kill(cache.store.process(follower), signal.SIGSTOP)
  try:
    cache.write("large", 1_000_000, 0.5, depth)
  finally:
    os.kill(cache.store.process(follower), signal.SIGCONT)
  cache.await_catch_up(follower)
  cache.check()


def test_a_follower_gets_a_snapshot_under_load(cache, size):
  """It has no memory for two states, so it starts again without its own."""
  cache.fill()
  follower = cache.follower()
  cache.store.kill(follower)
  # More than the leader keeps of its log, which depends on the size of the data.
  cache.write("new", 100_000, size(4, 6), depth=10)
  together(lambda: cache.store.control("start", follower), cache.pipelines)
  wait_for(lambda: "restored the leader's snapshot" in cache.store.logs(), 300, "no snapshot")
  cache.check(may_start_over=True)


@pytest.mark.parametrize("order", ["all", "key"])
def test_pipelines_over_two_groups(start_store, size, order):
  cache = Cache(start_store, size(128, 1024) * MIB, groups=2, redis_pipeline_order=order)
  cache.write("page", 100_000, 1.2, depth=10)
  count = cache.client().dbsize()
  together(*[lambda: cache.send((("GET", f"page:{one}") for one in range(300)), 300)] * 24)
  assert cache.client().dbsize() > 0.95 * count
  together(*(lambda name=name: cache.send(
    (("SETRANGE", f"{name}:{one}", 60_000, "x") for one in range(500)), 500) for name in range(8)))
  cache.check()


def test_shards_move_between_caches_under_load(start_store, size):
  cache = Cache(start_store, size(128, 1024) * MIB, groups=2)
  # Both groups are nearly full.
  cache.write("old", 10_000, 1.2)
  shards = [shard for shard, owner in enumerate(cache.store.owners()) if owner == 1][:8]
  together(lambda: [cache.store.move(shard, 2, 300) for shard in shards],
           lambda: cache.write("old", 10_000, 0.6))
  cache.check()
