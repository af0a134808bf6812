"""What scripts and transactions learn about the server and its subscribers, beside redis-server."""

import concurrent.futures
import itertools
import re
import time

import pytest

from processes import LUA, PATIENCE, PROXY, is_listening, wait_for
from resp import OK, Connection

pytestmark = [pytest.mark.shapes(routing="proxy"), pytest.mark.needs(LUA)]

SCRIPTS = [
  "return redis.call('publish', 'news', 'a')",
  "return redis.pcall('publish', 'nobody', 'a') + redis.call('spublish', 'shard', 'a')",
  "local call = redis.call; local count = call('publish', 'new', 'a'); return count",
  "return select(2, pcall(redis.call, 'publish', 'news', 'a'))",
  "return coroutine.wrap(function() return {redis.call('publish', 'news', 'a')} end)()",
  "return {redis.call('pubsub', 'numsub', 'news', 'none'), redis.call('pubsub', 'numpat')}",
  "return redis.call('pubsub', 'channels', 'ne*')",
  "return {redis.call('pubsub', 'shardchannels'), redis.call('pubsub', 'shardnumsub', 'shard')}",
  """local counts = {}
  for i = 1, 100 do counts[i] = redis.call('publish', 'c' .. i, redis.call('incr', 'k' .. i % 7))
  end
  return counts""",
  "while redis.call('pubsub', 'numsub', 'news')[2] == 0 do end return 1",
  "local count = redis.call('publish', 'news', 'a') while count == 0 do end return count",
  "assert(redis.call('publish', 'news', redis.call('incr', 'k1') and 'a') > 0) return 1",
  "return {redis.call('mget', 'k1', 'k2'), redis.pcall('subscribe', 'news') ~= nil}",
]


def subscribe(addresses):
  """Three subscribers, at as many of these addresses as possible."""
  clients = [Connection(addresses[-1 - number % len(addresses)]) for number in range(3)]
  for client in clients:
    client.ask("SUBSCRIBE", "news")
  clients[0].ask_all([("PSUBSCRIBE", "new*"), ("SUBSCRIBE", "c50")])
  clients[1].ask_all([("PSUBSCRIBE", "new*"), ("PSUBSCRIBE", "c9?")])
  # With routing `redirect`, only the leader accepts it.
  clients[1].ask("SSUBSCRIBE", "shard")
  return clients


@pytest.mark.shapes(routing="redirect", groups=1, asked="leader")
def test_scripts_in_a_cluster_count_the_subscribers_of_all_nodes(shape):
  """A client's own PUBSUB shows one node, because it can ask the others."""
  subscribers, client = subscribe(shape.addresses), shape.connect()
  call = "EVAL", "return redis.call(unpack(ARGV))", 0
  assert client.ask(*call, "PUBLISH", "news", "a") == client.ask("PUBLISH", "news", "a")
  assert client.ask(*call, "PUBSUB", "NUMSUB", "news").content[1].content == 3
  replica = Connection(next(one for one in shape.addresses if one != shape.address))
  for first in "READWRITE", "READONLY":
    replica.ask_all([(first,), ("MULTI",), ("DBSIZE",)])
    assert replica.ask("EXEC").content.startswith(b"READONLY")
  for subscriber in subscribers:
    subscriber.close()


def subscribe_after(messages, subscriber, *channels):
  """Reads the waiting messages first, because one would be taken for the answer to SUBSCRIBE."""
  for _ in range(messages):
    assert subscriber.receive(time.monotonic() + PATIENCE)[0].content[0].content == b"pmessage"
  assert subscriber.ask("SUBSCRIBE", *channels).content[0].content == b"subscribe"


@pytest.mark.shapes(routing="redirect", groups=2, asked="leader")
def test_subscribers_behind_the_proxy_count_once(shape, ports):
  """The proxy subscribes to a pattern at each master, and to a channel at one."""
  address = "127.0.0.1", next(ports)
  with PROXY.start("redis", "--admin-listen", "off", "--listen", "{}:{}".format(*address),
                   "{}:{}".format(*shape.address), log="proxy.log") as proxy:
    try:
      wait_for(lambda: is_listening(address[1]), PATIENCE, "the proxy does not listen")
      subscriber, client = Connection(address), Connection(address)
      subscriber.ask("PSUBSCRIBE", "*")
      for name in "abcd":
        assert client.ask("PUBLISH", name, 1).content == 1
        assert client.ask("EVAL", "return redis.call('publish', 'a', 1)", 1, name).content == 1
      subscribe_after(8, subscriber, "news")
      questions = ("NUMSUB", "news"), ("NUMPAT",), ("CHANNELS",)
      for name, words in itertools.product("abcd", questions):
        script = "EVAL", "return redis.call('pubsub', unpack(ARGV))", 1, name
        assert client.ask(*script, *words) == client.ask("PUBSUB", *words)
    finally:
      proxy.kill()


@pytest.mark.shapes(groups=1, asked="leader")
def test_the_error_of_a_function_names_it(shape, start_redis):
  code = "#!lua name=errors\nredis.register_function('fails', function() error('oh') end)"
  sides = shape.connect(), Connection(start_redis().address)
  for side in sides:
    side.ask("FUNCTION", "LOAD", "REPLACE", code)
  assert sides[0].ask("FCALL", "fails", 0) == sides[1].ask("FCALL", "fails", 0)


def test_scripts_count_the_subscribers_of_all_nodes(shape, start_redis):
  answers = []
  theirs = start_redis().address
  for addresses, asked in (shape.addresses, shape.address), ([theirs], theirs):
    subscribers, client = subscribe(addresses), Connection(asked)
    answers.append([client.ask("EVAL", script, 0) for script in SCRIPTS])
    # Runs that were interrupted have published nothing.
    client.ask("PUBLISH", "news", "last")
    heard = subscribers[2].exchange(b"", 1 << 20, 0.3)
    answers[-1].append(re.findall(rb"\r\n(a|last)\r\n", heard))
    for subscriber in subscribers:
      subscriber.close()
  assert answers[0] == answers[1]


def test_a_channel_may_change_with_each_run(shape):
  subscriber = Connection(shape.addresses[-1])
  subscriber.ask("PSUBSCRIBE", "at:*")
  script = "return redis.call('publish', 'at:' .. table.concat(redis.call('time')), 'a')"
  client = shape.connect()
  assert client.ask("EVAL", script, 0).content == 1
  subscribe_after(1, subscriber, *range(1025))
  assert b"Nothing was changed" in client.ask("EVAL", script, 0).content
  subscriber.close()


@pytest.mark.shapes(groups=1, asked="leader")
def test_a_script_runs_twice_for_all_replies_that_it_uses(shape):
  """The log has a line for each run of the script."""
  client = shape.connect()
  for name, call in ("dropped", "redis.call"), ("kept", "local _ = redis.call"):
    client.ask("EVAL", f"""redis.log(redis.LOG_WARNING, '{name} reply')
      for i = 1, 1000 do {call}('publish', 'channel' .. i, 'a') end""", 0)
  assert [shape.store.logs().count(f"{name} reply") for name in ("dropped", "kept")] == [1, 2]


@pytest.mark.shapes(groups=2, asked="leader")
@pytest.mark.parametrize("counter, other", [(1, 2), (2, 1)])
def test_messages_keep_the_order_of_scripts_on_the_same_key(shape, counter, other):
  """Some of the scripts stay in the group of the counter, and the others span both. Those run in
  the group of their first key."""
  subscriber, script = Connection(shape.addresses[-1]), f"""redis.call('set', KEYS[{other}], 1)
    redis.call('publish', 'counts', redis.call('incr', KEYS[{counter}]))"""
  subscriber.ask("SUBSCRIBE", "counts")

  def run(number):
    client, keys = shape.connect(), {counter: "counter", other: f"key{number}"}
    for _ in range(400):
      assert client.ask("EVAL", script, 2, keys[1], keys[2]).kind != "-"

  with concurrent.futures.ThreadPoolExecutor(12) as pool:
    list(pool.map(run, range(12)))
  heard = [subscriber.receive(time.monotonic() + 5)[0].content[2].content for _ in range(4800)]
  subscriber.close()
  assert heard == [b"%d" % count for count in range(1, 4801)]


def test_a_script_reads_info(shape):
  client = shape.connect()
  client.ask_all([("SELECT", 3), ("MSET", *(word for key in "abcdefgh" for word in (key, 1))),
                  ("EXPIRE", "a", 1000)])
  script = """redis.call('incr', KEYS[1])
    return {redis.call('info', 'server'), redis.call('info', 'replication', 'keyspace')}"""
  server, rest = (part.content for part in client.ask("EVAL", script, 1, "b").content)
  assert re.search(rb"\r\nrun_id:[0-9a-f]{40}\r\n", server) and b"role:master\r\n" in rest
  assert re.search(rb"db3:keys=8,expires=1,avg_ttl=(9\d{5}|1000000),", rest), rest
  assert client.ask("GET", "b").content == b"2"
  endless = "for i = 1, 100 do redis.call('incr', 'c'); redis.call('info', 's' .. i) end"
  assert b"Nothing was changed" in client.ask("EVAL", endless, 0).content
  assert client.ask("GET", "c").content == b"1"


@pytest.mark.shapes(groups=1)
def test_info_counts_the_keys_at_its_place_in_a_script_or_transaction(shape, start_redis):
  answers = []
  for client in shape.connect(), Connection(start_redis().address):
    script = "redis.call('set', 'c', 1, 'ex', 1000) return redis.call('info')"
    client.ask_all([("MULTI",), ("INFO", "keyspace"), ("SET", "a", 1), ("INFO",), ("SET", "b", 1),
                    ("INFO", "clients"), ("EVAL", script, 0), ("DEL", "a", "b")])
    texts = [reply.content for reply in client.ask("EXEC").content if reply.kind == "$"]
    answers.append([re.findall(rb"connected_clients|db0:keys=\d+,expires=\d+", text)
                    for text in texts])
  assert answers[0] == answers[1] and answers[0][-1][-1] == b"db0:keys=3,expires=1"


@pytest.mark.shapes(groups=1, asked="leader")
def test_help_is_served_in_scripts_and_transactions(shape):
  client = shape.connect()
  for name in "PUBSUB", "OBJECT", "XINFO":
    expected = client.ask(name, "HELP")
    assert client.ask("EVAL", "return redis.call(ARGV[1], 'help')", 0, name) == expected
    assert client.ask_all([("MULTI",), (name, "HELP"), ("EXEC",)])[2].content[0] == expected


def test_a_transaction_loads_a_script_and_counts_subscribers(shape, start_redis):
  script, answers = "return redis.call('incr', KEYS[1])", []
  digest = start_redis().ask("SCRIPT", "LOAD", script).content
  theirs = start_redis().address
  for addresses, asked in (shape.addresses, shape.address), ([theirs], theirs):
    subscribers, client = subscribe(addresses), Connection(asked)
    assert client.ask("SCRIPT", "FLUSH") == client.ask("MULTI") == OK
    client.ask_all([
      ("SCRIPT", "LOAD", script), ("EVALSHA", digest, 1, "a"), ("EVALSHA", digest, 1, "b"),
      ("PUBSUB", "NUMSUB", "news"), ("PUBSUB", "NUMPAT"), ("PUBSUB", "CHANNELS", "c*")])
    answers.append([client.ask("EXEC"), *(client.ask("EVALSHA", digest, 1, key) for key in "abcd")])
    for subscriber in subscribers:
      subscriber.close()
  assert answers[0] == answers[1]
