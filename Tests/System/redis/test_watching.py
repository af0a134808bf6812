"""What tools that watch Redis see: MONITOR, INFO commandstats, and the events of fields."""

import re
import time

import pytest

import conda
from processes import PATIENCE
from resp import Connection, request


@pytest.fixture
def store(start_store):
  return start_store(routing="proxy", controllers=1, replicas=1)


def receive(connection, count):
  return [connection.receive(time.monotonic() + PATIENCE)[0].content for _ in range(count)]


def watched(address):
  """What a monitor sees of some commands, without times and addresses."""
  monitor, client = Connection(address), Connection(address)
  assert monitor.ask("MONITOR").content == b"OK"
  for words in (("SET", "a", b'"\\\n\x00\xff'), ("CONFIG", "SET", "masterauth", "secret"),
                ("AUTH", "user", "secret"), ("SELECT", 3), ("get", "b"), ("ECHO", "end")):
    client.ask(*words)
  lines = [re.sub(rb"^\d+\.\d{6} \[(\d+) 127\.0\.0\.1:\d+\]", rb"\1", line)
           for line in receive(monitor, 5)]
  assert monitor.ask("RESET").content == b"RESET"
  client.ask("PING")
  assert monitor.ask("ECHO", "alone").content == b"alone"
  return lines


def test_a_monitor_sees_what_one_of_redis_sees(store, start_redis):
  assert watched(store.redis_address("g1n1")) == watched(start_redis().address)


def test_a_monitor_gets_parts_of_long_commands_and_is_dropped_if_it_does_not_read(store):
  monitor, client = (Connection(store.redis_address("g1n1")) for _ in range(2))
  monitor.ask("MONITOR")
  client.ask("ECHO", "x" * 100_000)
  assert receive(monitor, 1)[0].endswith(b'x... (34464 more bytes)"')
  for _ in range(300):
    assert client.ask("EXISTS", bytes(60_000)).content == 0
  monitor.exchange(b"", seconds=PATIENCE)
  assert monitor.is_closed


def test_commands_are_counted_as_by_redis(store, start_redis):
  def counts(address):
    client = Connection(address)
    client.ask("CONFIG", "RESETSTAT")
    client.send(request("SET", "a", "x") + request("GET", "a") * 3 + request("INCR", "a")
                + request("GET") + request("CLIENT", "ID") + request("MGET", "a", "b", "c"))
    receive(client, 8)
    text = client.ask("INFO", "commandstats").content
    return sorted(re.findall(rb"cmdstat_(?!config|info|ping)(\S+):calls=(\d+),usec=\d+,"
                             rb"usec_per_call=[\d.]+,(\S+)", text))

  assert counts(store.redis_address("g1n1")) == counts(start_redis().address) != []


def test_deadlines_of_fields_have_the_events_of_redis(store, start_redis):
  def events(address):
    listener, client = Connection(address), Connection(address)
    # This waits until the node knows the groups.
    client.ask("DEL", "h")
    assert client.ask("CONFIG", "SET", "notify-keyspace-events", "KA").content == b"OK"
    listener.ask("SUBSCRIBE", "__keyspace@0__:h")
    for line in ("HSET h a 1 b 2 c 3 d 4", "HEXPIRE h 100 FIELDS 1 a", "HPERSIST h FIELDS 1 a",
                 "HGETDEL h FIELDS 1 a", "HEXPIRE h 0 FIELDS 1 b", "HGETEX h EX 9 FIELDS 1 c",
                 "HSETEX h PX 50 FIELDS 2 c 5 d 6"):
      assert client.ask(*line.split()).kind != "-"
    names = []
    while b"del" not in names:
      names.append(receive(listener, 1)[0][2].content)
    return names

  assert events(store.redis_address("g1n1")) == events(start_redis(package=conda.REDIS_8).address)


def test_new_keys_of_every_type_are_announced_as_by_redis(store, start_redis):
  def events(address):
    listener, client = Connection(address), Connection(address)
    client.ask("DEL", "{a}")
    assert client.ask("CONFIG", "SET", "notify-keyspace-events", "KAn").content == b"OK"
    listener.ask("PSUBSCRIBE", "__keyspace@0__:*")
    for line in 2 * ("RPUSH {a}l 1 2", "SADD {a}s 1", "ZADD {a}z 1 m", "HSET {a}h f v",
                     "XADD {a}x * f v", "LMOVE {a}l {a}m LEFT LEFT", "LMOVE {a}l {a}l LEFT RIGHT",
                     "SUNIONSTORE {a}u {a}s", "ZUNIONSTORE {a}v 1 {a}z", "ZADD {a}none XX 1 m",
                     "SREM {a}none 1") + ("SET {a}end 1",):
      assert client.ask(*line.split()).kind != "-"
    found = []
    while (b"__keyspace@0__:{a}end", b"set") not in found:
      found.append(tuple(part.content for part in receive(listener, 1)[0][2:]))
    return found

  assert events(store.redis_address("g1n1")) == events(start_redis(package=conda.REDIS_8).address)
