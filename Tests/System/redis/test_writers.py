"""redis-py writes while leaders are killed and shards move. It repeats nothing, so each write is
acknowledged, refused or unknown; none may be lost or done twice, and no read may be stale."""

import collections
import time

import pytest
import redis
from redis import exceptions
from redis.backoff import NoBackoff
from redis.cluster import ClusterNode, RedisCluster
from redis.retry import Retry

from ledger import Appends, Increments, token
from load import Load
from processes import PATIENCE, wait_for

# The server has not carried out what it answers so.
REFUSALS = (
  exceptions.AskError, exceptions.TryAgainError, exceptions.ClusterDownError,
  exceptions.ReadOnlyError, exceptions.BusyLoadingError, exceptions.ExecAbortError,
  exceptions.SlotNotCoveredError)
SHARDS = 4


class Writer:
  """Writes to keys of its own, and to one that it shares with another writer."""

  def __init__(self, number, addresses, is_cluster, protocol):
    self.addresses, self.is_cluster, self.client = collections.deque(addresses), is_cluster, None
    self.addresses.rotate(number)
    self.options = {"protocol": protocol, "socket_timeout": 5, "retry": Retry(NoBackoff(), 0)}
    self.counter, self.log = Increments(f"{{{number}}}count"), Appends(f"{{{number}}}log")
    self.common, self.number = Increments(f"common{number // 2}"), 0

  def attempt(self, action):
    """The answer, or the error."""
    try:
      if self.client is None and self.is_cluster:
        nodes = [ClusterNode(*address) for address in self.addresses]
        self.client = RedisCluster(startup_nodes=nodes, **self.options)
      self.client = self.client or redis.Redis(*self.addresses[0], **self.options)
      return action(self.client)
    except (redis.RedisError, exceptions.RedisClusterException, OSError) as error:
      if not isinstance(error, exceptions.ResponseError) and not self.is_cluster:
        self.client = None
        self.addresses.rotate()
      time.sleep(0.01)
      return error

  def write(self, ledger, action, *number):
    """Records its fate; returns the answer if it was acknowledged."""
    ledger.sent(*number)
    answer = self.attempt(action)
    if not isinstance(answer, Exception):
      ledger.acknowledged(*number)
      return answer
    # redis-py reports a connection that breaks after WATCH as a WatchError, too.
    is_conflict = isinstance(answer, exceptions.WatchError) and "changed" in str(answer)
    if is_conflict or isinstance(answer, REFUSALS) or "connecting to" in str(answer):
      ledger.refused(*number)
    return None

  def read(self, key):
    answers = []
    wait_for(lambda: answers.append(self.attempt(lambda client: client.get(key)))
             or not isinstance(answers[-1], Exception), PATIENCE, lambda: repr(answers[-1]))
    return answers[-1]

  def add_to_common(self, client):
    with client.pipeline(transaction=True) as pipe:
      pipe.watch(self.common.name)
      count = int(pipe.get(self.common.name) or 0)
      pipe.multi()
      return pipe.set(self.common.name, count + 1).execute()

  def step(self):
    counter, log, self.number = self.counter, self.log, self.number + 1
    if count := self.write(counter, lambda client: client.incr(counter.name)):
      assert not counter.judge(count)
    assert not counter.judge(int(self.read(counter.name) or 0), is_read=True)
    self.write(log, lambda client: client.append(log.name, token(self.number)), self.number)
    if self.number % 10 == 0:
      self.write(self.common, self.add_to_common)


@pytest.mark.parametrize("routing, protocol", [("proxy", 2), ("redirect", 3)])
@pytest.mark.any_setup
def test_no_write_is_lost_or_doubled(start_store, size, routing, protocol):
  store = start_store(routing=routing, shards=SHARDS)
  addresses = [store.redis_address(node) for node in store.nodes(1, 2)]
  writers = [Writer(number, addresses, routing == "redirect", protocol) for number in range(8)]
  with Load(*(writer.step for writer in writers), pause=size(0.02, 0)):
    for shard in list(range(SHARDS)) * size(1, 10):
      time.sleep(0.5)
      store.bounce(store.wait_leader(store.owner(shard)))
      store.move(shard, 3 - store.owner(shard))
  for writer in writers:
    assert writer.log.acks and not writer.log.judge(writer.read(writer.log.name))
    count = int(writer.read(writer.counter.name))
    assert writer.counter.acks and not writer.counter.judge(count, is_read=True)
  for pair in zip(writers[::2], writers[1::2], strict=True):
    acks, unknown = (sum(getattr(one.common, name) for one in pair) for name in ("acks", "unknown"))
    assert acks <= int(pair[0].read(pair[0].common.name) or 0) <= acks + unknown
