"""Clients that know nothing of groups find the order, atomicity and patience of a single Redis."""

import concurrent.futures
import itertools
import socket
import time

import pytest
import redis

from load import Load
from processes import LUA
from resp import request

KEYS = [f"key:{number}" for number in range(40)]
# Each depends on replies in another way, so that guesses go wrong differently.
SCRIPTS = {
  "sum": "local n = 0 for i = 1, 3000 do n = n + redis.call('GET', 'n' .. i) end return n",
  "branches": """local n = 0 for i = 1, 3000 do
    if redis.call('GET', 'n' .. i) % 3 == 0 then n = n + redis.call('INCR', 'm' .. i) end
    end return n""",
  "queue": """local n = 0 while true do local job = redis.call('RPOP', 'jobs')
    if not job then return n end n = n + redis.call('APPEND', 'n' .. job, 'x') end""",
  "total": """for i = 1, 3000 do
    redis.call('SET', 'm', (redis.call('GET', 'm') or 0) + redis.call('GET', 'n' .. i)) end""",
  "pops": """for i = 1, 3000 do redis.call('SADD', 'set', i) end
    for i = 1, 3000 do redis.call('SET', 'm' .. redis.call('SPOP', 'set'), 1) end""",
  "until-missing": "local i = 1 while redis.call('DEL', 'n' .. i) == 1 do i = i + 1 end return i",
  "endless-if-guessed": """redis.call('GET', 'n1') local n = 0
    for i = 2, 9 do local v = redis.call('STRLEN', 'n' .. i) while v == 0 do end n = n + v end
    return n""",
  "greedy-if-guessed": """local t = {} for i = 1, 9 do
    if not redis.call('HGET', 'h' .. i, 'f') then while true do t[#t + 1] = ('x'):rep(1e6) .. #t end
    end end return 1""",
}


@pytest.fixture
def store(start_store):
  return start_store(groups=3, replicas=1, controllers=1, routing="proxy")


def connect(store, node="g1n1", **options):
  return redis.Redis(*store.redis_address(node), retry=None, socket_timeout=120, **options)


def test_nobody_sees_a_later_write_of_a_pipeline_first(store):
  writer, reader, rounds = connect(store), connect(store, "g2n1"), itertools.count(1)

  def write():
    pipeline, number = writer.pipeline(transaction=False), next(rounds)
    for key in KEYS:
      pipeline.set(key, number)
    pipeline.execute()

  write()
  with Load(write, pause=0):
    for _ in range(200):
      pipeline = reader.pipeline(transaction=False)
      for key in reversed(KEYS):
        pipeline.get(key)
      for values in (pipeline.execute(), [reader.get(key) for key in KEYS[5::-1]]):
        assert (numbers := list(map(int, values))) == sorted(numbers)
  assert next(rounds) > 10


@pytest.mark.slow
def test_commands_on_several_keys_are_atomic(store):
  writer, remover, reader = (connect(store, f"g{group}n1") for group in (1, 2, 3))
  numbers = itertools.count()

  def remove():
    assert {remover.delete(*KEYS), remover.unlink(*KEYS)} <= {0, len(KEYS)}

  with Load(lambda: writer.mset(dict.fromkeys(KEYS, next(numbers))), remove, pause=0):
    for _ in range(200):
      assert len(set(reader.mget(KEYS))) == 1
      assert {reader.exists(*KEYS), reader.touch(*KEYS)} <= {0, len(KEYS)}


@pytest.mark.parametrize("command", ["FLUSHALL", "FLUSHDB"])
def test_a_flush_leaves_no_part_of_a_transaction(store, command):
  writer, remover, reader = (connect(store, f"g{group}n1") for group in (1, 2, 3))
  with Load(lambda: writer.mset(dict.fromkeys(KEYS, 1)), lambda: remover.execute_command(command),
            pause=0.002):
    assert {reader.exists(*KEYS) for _ in range(500)} == {0, len(KEYS)}


@pytest.mark.needs(LUA)
@pytest.mark.quiet
def test_the_calls_of_a_script_have_a_limit(store):
  """On a busy machine the script would reach its limit of time first."""
  script = "for i = 1, 250001 do redis.call('SET', KEYS[1 + i % 2], 1) end"
  with pytest.raises(redis.ResponseError, match="may call 250000 commands"):
    connect(store).eval(script, 2, store.tag_of(1), store.tag_of(2))
  assert connect(store).dbsize() == 0


@pytest.mark.needs(LUA, "redis-server")
def test_scripts_visit_many_keys_with_few_entries(store, start_redis):
  def entries():
    return sum(store.metric(f"g{group}n1", "shardkv_raft_commit") for group in (1, 2, 3))

  clients = connect(store), redis.Redis(*start_redis().address)
  for name, script in SCRIPTS.items():
    for client in clients:
      client.flushall()
      client.mset({f"n{number}": number * 7 % 11 for number in range(1, 3001)})
      client.rpush("jobs", *range(1, 3001))
      for number in range(1, 10):
        client.hset(f"h{number}", "f", 1)
    before = entries()
    ours, theirs = (client.eval(script, 0) for client in clients)
    assert (name, ours) == (name, theirs) and entries() - before < 40
    names = sorted(clients[1].keys("[mn]*"))
    assert clients[0].dbsize() == clients[1].dbsize()
    assert not names or clients[0].mget(names) == clients[1].mget(names)


@pytest.mark.needs(LUA)
def test_busy_keys_give_no_errors(store):
  script = "for i = 1, 200 do redis.call('HINCRBY', KEYS[1 + i % 2], i, 1) end"
  pair = [store.tag_of(1), store.tag_of(2)]

  def work(number):
    client = connect(store, f"g{1 + number % 3}n1")
    client.eval(script, 2, *pair[:: 1 if number % 2 else -1])
    assert client.execute_command("WATCH", *pair)
    assert client.brpop([f"{key}:list" for key in pair], 0.2) is None

  with concurrent.futures.ThreadPoolExecutor(60) as threads:
    list(threads.map(work, range(120)))
  assert set(connect(store).hvals(pair[0])) == {b"60"}


def beside_a_slow_script(store, keys, work):
  """The script has the keys for longer than a request waits for a group that has failed."""
  client, script = connect(store), "redis.call('SET', KEYS[1], 'never') while 1 do end"
  client.mset(dict.fromkeys(keys, "on"))
  with concurrent.futures.ThreadPoolExecutor(2) as threads:
    running = threads.submit(client.eval, script, len(keys), *keys)
    time.sleep(0.5)
    waiting = threads.submit(work)
    time.sleep(3)
    client.script_kill()
    assert "killed" in str(running.exception())
    return waiting.result()


@pytest.mark.needs(LUA)
def test_a_read_waits_for_keys_that_stay_busy(store):
  keys = [store.tag_of(1), store.tag_of(2)]
  assert beside_a_slow_script(store, keys, lambda: connect(store).mget(keys)) == [b"on", b"on"]


@pytest.mark.needs(LUA)
def test_a_forwarded_transaction_waits_for_a_script(store):
  key = store.tag_of(1)
  transaction = connect(store, "g2n1").pipeline().set(key, "off")
  assert beside_a_slow_script(store, [key], transaction.execute) == [True]


def test_a_transaction_has_as_many_commands_as_fit(store):
  transaction = connect(store).pipeline()
  for number in range(40_000):
    transaction.setbit(KEYS[number % 40], number, 1)
  assert transaction.execute() == [0] * 40_000
  assert connect(store, "g3n1").info("keyspace")["db0"]["keys"] == 40


# COPY is forwarded, so a node that is starved of processor time can miss its deadline.
@pytest.mark.quiet
def test_large_collections_are_renamed_and_combined(store):
  client, names = connect(store), [store.tag_of(group) for group in (1, 2, 3)]
  client.zadd(names[0], {f"member:{number}": number for number in range(20_000)})
  client.expire(names[0], 1000)
  assert client.rename(names[0], names[1]) and client.copy(names[1], names[2])
  assert client.ttl(names[2]) > 900 and client.zunionstore(names[0], names[1:]) == 20_000
  assert client.zscore(names[0], "member:21") == 42


def fill(client, key, count):
  for first in range(0, count, 50_000):
    client.zadd(key, {f"member:{number}": number for number in range(first, first + 50_000)})


@pytest.mark.alone
def test_a_copy_waits_until_its_source_is_restored(start_store):
  store = start_store(groups=2, replicas=3, controllers=1, routing="proxy")
  near, far = (store.tag_of(group) for group in (1, 2))
  one, two = (connect(store, store.leader(group)) for group in (1, 2))
  fill(one, near, 300_000)
  assert one.rename(near, far) and two.copy(far, near)
  assert one.zcard(near) == two.zcard(far) == 300_000


@pytest.mark.alone
def test_a_group_that_is_busy_with_a_long_command_is_waited_for(store):
  near, far = (store.tag_of(group) for group in (1, 2))
  one, two, copies, took = connect(store, "g3n1"), connect(store, "g2n1"), 4, 0
  fill(two, far, 50_000)
  # Group 3 forwards MSET to group 1, which asks group 2. The command there grows until it takes
  # longer than either would wait for a silent group, in steps that keep it below ten seconds.
  with concurrent.futures.ThreadPoolExecutor() as pool:
    while took < 5.3:
      began = time.monotonic()
      union = pool.submit(two.zunionstore, far + "sum", [far] * copies)
      while not union.done():
        assert one.mset({near + "a": 1, far + "a": 1})
      assert union.result() == 50_000
      took = time.monotonic() - began
      copies = int(copies * min(4, 6 / took)) + 1


@pytest.mark.needs(LUA)
def test_the_messages_of_a_transaction_with_scripts_keep_their_order(store):
  client, tags = connect(store), [store.tag_of(group) for group in (1, 2, 3)]
  script = "redis.call('publish', 'news', ARGV[1]) return redis.call('incr', KEYS[#KEYS]) > 0"
  subscribers = [connect(store, node).pubsub() for node in ("g1n1", "g2n1")]
  for subscriber in subscribers:
    subscriber.subscribe("news")
    assert subscriber.get_message(timeout=30)["type"] == "subscribe"
  for keys in (tags[:1], tags[1:2], tags[:2], tags[1:]):
    transaction = client.pipeline().publish("news", 1).eval(script, len(keys), *keys, 2)
    transaction.publish("news", 3).eval(script, len(keys), *keys, 4).set(keys[0], 1)
    assert transaction.execute() == [1, 1, 1, 1, True]
    client.publish("news", 5)
    for subscriber in subscribers:
      assert [int(subscriber.get_message(timeout=30)["data"]) for _ in range(5)] == [1, 2, 3, 4, 5]


def test_a_client_hears_of_changes_in_all_groups(store):
  with socket.create_connection(store.redis_address("g1n1"), 10) as link:
    lines = link.makefile("rb")
    link.sendall(request("HELLO", 3) + request("CLIENT", "TRACKING", "ON") + request("MGET", *KEYS)
                 + request("ECHO", "ready"))
    assert b"ready\r\n" in lines
    connect(store, "g2n1").mset(dict.fromkeys(KEYS, 1))
    # Each message has six lines, and ends with its key.
    heard = [lines.readline().decode().strip() for _ in range(6 * len(KEYS))]
  assert sorted(heard[5::6]) == sorted(KEYS)
