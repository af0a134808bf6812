"""What clients of the proxy for Redis notice while something happens to the cluster behind it."""

import collections
import signal
import time

import pytest

from load import Load
from processes import wait_for
from redis_backends import each_cluster
from redis_clients import Counter, texts
from redis_servers import NODE_TIMEOUT_MS
from resp import Connection
from resp import request as encoded

pytestmark = pytest.mark.needs("redis-server", "redis-cli")

CLIENTS = 8
# Within which all clients have to go on after a master was elected.
BACK_SECONDS = 2.0
# A node with routing proxy answers a write that it has forwarded to a hung leader after so long.
FORWARD_SECONDS = 5.0
# Messages that subscribers may miss when their node is killed; there is one each 5 ms.
GAP_MAX = 40


def fail_master(backend, connect_to_proxy, number, seconds):
  """Every client has a key there. Nothing is done twice, and reads wait."""
  errors, victim = collections.Counter(), backend.masters()[0]
  counters = [Counter(connect_to_proxy(), f"{name}{number}.{place}", errors)
              for place, name in enumerate(backend.keys_of(victim, CLIENTS))]
  with Load(*(counter.step for counter in counters), pause=0.005):
    time.sleep(0.5)
    victim.signal(number)
    elected = backend.wait_replaced(victim)
    wait_for(lambda: min(counter.acknowledged_at for counter in counters) >= elected, seconds,
             f"{seconds} s after the election a client still waits")
    time.sleep(0.5)
  assert all("outcome unknown" in text or (text == "lost" and backend.may_lose) for text in errors)
  # Each client had one write under way.
  assert errors.total() <= 2 * CLIENTS
  victim.kill()
  victim.start()
  backend.settle()


@each_cluster
@pytest.mark.quiet
def test_a_master_is_killed_and_another_one_frozen(request, backend, connect_to_proxy):
  forwards = request.node.callspec.params["backend"] == "proxy"
  fail_master(backend, connect_to_proxy, signal.SIGKILL, BACK_SECONDS)
  fail_master(backend, connect_to_proxy, signal.SIGSTOP, BACK_SECONDS + FORWARD_SECONDS * forwards)


@each_cluster
def test_a_slot_moves_while_clients_use_its_keys(backend, connect_to_proxy):
  errors, slot, several = collections.Counter(), backend.slot("{t}"), connect_to_proxy()
  keys = [f"{{t}}counter{number}" for number in range(CLIENTS)]
  counters = [Counter(connect_to_proxy(), key, errors) for key in keys]
  for counter in counters:
    counter.step()
  steps = [lambda: several.ask_all([("MGET", *keys)]), *(one.step for one in counters)]
  with Load(*steps, pause=0.002):
    for number in range(6):
      owner = backend.owner(slot)
      others = [server for server in backend.masters() if server != owner]
      backend.migrate(slot, others[number % len(others)], pause=0.2)
  assert not errors
  assert [int(several.ask("GET", key).content) for key in keys] == [
    counter.ledger.acks for counter in counters]


@each_cluster
def test_no_update_under_watch_is_lost_while_the_slot_moves(backend, connect_to_proxy):
  done, slot = [], backend.slot("{w}")

  def writer(connection):
    def step():
      value = int(connection.ask_all([("WATCH", "{w}"), ("GET", "{w}")])[1].content or 0)
      if connection.ask_all([("MULTI",), ("SET", "{w}", value + 1), ("EXEC",)])[2].content:
        done.append(value)

    return step

  with Load(*(writer(connect_to_proxy()) for _ in range(CLIENTS)), pause=0.002):
    for _ in range(3):
      time.sleep(0.5)
      owner = backend.owner(slot)
      backend.migrate(slot, next(each for each in backend.masters() if each != owner), 0.1)
  assert int(connect_to_proxy().ask("GET", "{w}").content) == len(done)


@pytest.mark.quiet
def test_no_element_is_popped_for_a_client_that_has_gone(connect_to_proxy):
  waiting = [connect_to_proxy() for _ in range(2 * CLIENTS)]
  for connection in waiting:
    connection.send(encoded("BLPOP", "queue", 0))
  time.sleep(0.3)
  for connection in waiting[::2]:
    connection.close()
  time.sleep(0.3)
  connect_to_proxy().ask_all([("RPUSH", "queue", number) for number in range(CLIENTS)])
  assert sorted(int(texts(connection)[1]) for connection in waiting[1::2]) == list(range(CLIENTS))


def subscribe_and_kill_master(backend, connect_to_proxy, version):
  writer, subscriber = connect_to_proxy(), connect_to_proxy()

  def hears_each_once():
    text = time.monotonic()
    writer.ask_all([("PUBLISH", "a", text), ("PUBLISH", "p5", text), ("SPUBLISH", "s1", text),
                    ("SPUBLISH", "s2", text)])
    found = []
    while answer := subscriber.receive(time.monotonic() + 0.5):
      found.append(b" ".join(one.content for one in answer[0].content).decode())
    return sorted(found) == [
      f"{start} {text}" for start in ("message a", "pmessage p* p5", "smessage s1", "smessage s2")]

  subscriber.ask("HELLO", version)
  subscriber.send(encoded("SUBSCRIBE", "a", "b") + encoded("PSUBSCRIBE", "p*")
                  + encoded("SSUBSCRIBE", "s1") + encoded("SSUBSCRIBE", "s2"))
  # Those of different slots are confirmed by different nodes, in any order.
  _, names, counts = map(sorted, zip(*(texts(subscriber) for _ in range(5)), strict=True))
  assert (names, counts) == (["a", "b", "p*", "s1", "s2"], [1, 1, 2, 2, 3])
  assert hears_each_once()

  # The node of a channel is killed while another one publishes there.
  victim, other = backend.masters()[:2]
  channel, listener = next(backend.keys_of(victim, 1)), connect_to_proxy()
  listener.ask("SUBSCRIBE", channel)
  direct, found = Connection(other.address), set()
  for number in range(200):
    if number == 100:
      victim.kill()
    direct.ask_all([("PUBLISH", channel, number)])
    time.sleep(0.005)
  while answer := listener.receive(time.monotonic() + 0.5):
    found.add(answer[0].content[2].content)
  assert len(found) >= 200 - GAP_MAX

  time.sleep(NODE_TIMEOUT_MS / 1_000)
  backend.settle()
  # While the new master takes over a channel, a message may be missed or arrive twice.
  wait_for(hears_each_once, BACK_SECONDS, "messages are missed or come twice")
  assert hears_each_once()
  subscriber.send(encoded("UNSUBSCRIBE") + encoded("PUNSUBSCRIBE") + encoded("SUNSUBSCRIBE"))
  assert sorted(texts(subscriber)[0] for _ in range(5)) == [
    "punsubscribe", *["sunsubscribe"] * 2, *["unsubscribe"] * 2]
  assert subscriber.ask("PING").content == b"PONG"
  victim.start()
  backend.settle()


@pytest.mark.quiet
def test_subscribers_get_messages_after_masters_are_killed(backend, connect_to_proxy):
  for version in (2, 3):
    subscribe_and_kill_master(backend, connect_to_proxy, version)
