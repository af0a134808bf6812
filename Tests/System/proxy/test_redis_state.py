"""The proxy for Redis does not take what one node does or tells for all of the cluster, nor one
client's doing for that of others."""

import collections
import signal
import time

import pytest

from load import Load
from processes import PATIENCE
from redis_clients import Counter, texts
from redis_servers import check
from resp import OK, request

pytestmark = pytest.mark.needs("redis-server", "redis-cli")

MIB = 1 << 20


def configure(cluster, *words):
  for server in cluster.servers:
    check(server.ask("CONFIG", "SET", *words))


def test_notifications_come_from_every_node(backend, connect_to_proxy):
  configure(backend, "notify-keyspace-events", "KEA")
  keys = {f"event:{number}" for number in range(300)}
  for words in (("PSUBSCRIBE", "__keyevent@*:set"), ("SUBSCRIBE", "__keyevent@0__:set")):
    (subscriber := connect_to_proxy()).ask(*words)
    connect_to_proxy().ask_all([("SET", key, 1) for key in keys])
    assert {texts(subscriber)[-1] for _ in keys} == keys
    subscriber.close()


def test_publish_and_pubsub_know_all_subscribers(connect_to_proxy):
  subscribers, writer = [connect_to_proxy() for _ in range(21)], connect_to_proxy()
  for subscriber in subscribers[1:]:
    subscriber.ask("SUBSCRIBE", "news")
  subscribers[0].ask("PSUBSCRIBE", "new*")
  assert writer.ask("PUBLISH", "news", "1").content == 21
  assert writer.ask("PUBSUB", "NUMSUB", "news").content[1].content == 20
  assert writer.ask("PUBSUB", "NUMPAT").content == 1
  assert [one.content for one in writer.ask("PUBSUB", "CHANNELS").content] == [b"news"]
  assert {texts(subscriber)[-1] for subscriber in subscribers} == {"1"}


@pytest.mark.quiet
def test_a_script_is_killed_wherever_it_runs(backend, connect_to_proxy):
  configure(backend, "busy-reply-threshold", 200)
  for key in "abc":
    (busy := connect_to_proxy()).send(request("EVAL", "while true do end", 1, key))
    time.sleep(0.5)
    assert connect_to_proxy().ask("SCRIPT", "KILL") == OK
    assert b"killed by user" in busy.receive(time.monotonic() + 5)[0].content


@pytest.mark.quiet
def test_wait_counts_the_replicas_that_have_the_writes_of_its_client(backend, connect_to_proxy):
  masters, client = backend.masters(), connect_to_proxy()
  key = next(backend.keys_of(masters[0], 1))
  assert client.ask("SET", key, 1) == OK and client.ask("WAIT", 1, 3_000).content == 1
  for server in set(backend.servers) - set(masters):
    server.signal(signal.SIGSTOP)
  assert client.ask("SET", key, 2) == OK and client.ask("WAIT", 1, 300).content == 0


@pytest.mark.quiet
def test_large_values_are_no_matter_of_other_clients(backend, connect_to_proxy):
  errors = collections.Counter()
  steps = [Counter(connect_to_proxy(), f"{{large}}{number}", errors).step for number in range(8)]
  configure(backend, "proto-max-bulk-len", MIB)
  with Load(*steps, pause=0.002):
    for _ in range(20):
      assert connect_to_proxy().ask("SET", "{large}", b"x" * 2 * MIB).kind == "-"
  configure(backend, "proto-max-bulk-len", 512 * MIB)
  (reader := connect_to_proxy()).ask_all([("SETRANGE", "{large}", 64 * MIB - 1, "x")])
  with Load(*steps, pause=0.002) as load:
    for _ in range(5):
      reader.send(request("GET", "{large}"))
      assert load.goes_on(100), "others wait while a long answer is not read"
      assert len(reader.receive(time.monotonic() + PATIENCE)[0].content) == 64 * MIB
  assert not errors
