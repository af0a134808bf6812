"""Clients take a lock by a script, count by another and release the lock by a third, while leaders
are killed. No lock may be held twice, and no count lost or doubled, unless its outcome was
unknown."""

import math
import random
import threading
import time

import pytest

import client
from load import Load
from processes import LUA

TAKE = """
if redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then
  return redis.call('incr', KEYS[2])
end
return 0"""
COUNT = "return redis.call('incrby', KEYS[1], ARGV[1])"
RELEASE = """
if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end
return 0"""
LOCK_SECONDS = 2.0


class Lock:
  """What all clients know together."""

  def __init__(self):
    self.guard = threading.Lock()
    # The owner, and until when it may believe that.
    self.owner, self.until, self.token = None, -math.inf, 0

  def took(self, name, until, token):
    with self.guard:
      if until > (now := time.monotonic()):
        assert self.until <= now, f"{name} got the lock of {self.owner}"
        assert token > self.token
      self.owner, self.until, self.token = name, until, max(token, self.token)

  def released(self, name):
    with self.guard:
      if self.owner == name:
        self.until = -math.inf


class Client(client.Client):
  def __init__(self, name, servers, lock):
    super().__init__(random.sample(servers, len(servers)), 10)
    self.name, self.lock, self.counted, self.unknown = name, lock, 0, 0

  def eval(self, *arguments):
    """The answer; None if the outcome is unknown. What was certainly not done is sent again."""
    for _ in range(3000):
      try:
        return self.ask("EVAL", *arguments)
      except client.Refused:
        time.sleep(0.02)
      except (client.Lost, client.Answered) as error:
        assert isinstance(error, client.Lost) or str(error).startswith("ERR outcome unknown")
        return None
    pytest.fail("a request is refused for a minute")

  def step(self):
    if self.eval(COUNT, 1, "count", 1) is None:
      self.unknown += 1
    else:
      self.counted += 1
    asked = time.monotonic()
    if token := self.eval(TAKE, 2, "{lock}", "{lock}token", self.name, int(LOCK_SECONDS * 1000)):
      self.lock.took(self.name, asked + LOCK_SECONDS, token)
      time.sleep(0.001)
      self.lock.released(self.name)
      self.eval(RELEASE, 1, "{lock}", self.name)


@pytest.mark.needs(LUA)
@pytest.mark.any_setup
def test_locks_and_counters_while_leaders_are_killed(start_store, size):
  store, lock = start_store(groups=1, controllers=1, routing="proxy"), Lock()
  servers = [store.redis_address(node) for node in store.nodes(1)]
  clients = [Client(f"c{number}", servers, lock) for number in range(100)]
  with Load(*(one.step for one in clients), pause=size(0.05, 0)):
    for _ in range(size(3, 10)):
      time.sleep(2)
      store.bounce(store.wait_leader(1))
    time.sleep(2)
  counted, unknown = sum(one.counted for one in clients), sum(one.unknown for one in clients)
  assert counted <= int(clients[0].read("GET", "count")) <= counted + unknown
  assert lock.token > 0
