"""A transfer over two groups is held at a step, by pausing the followers of the group that must
commit next. Then the leader of the coordinator's group, of the other group, or both are killed.
The short form has one case; `TransactionStepScenarios` has all in simulated time."""

import concurrent.futures
import os
import re
import signal
import time

import pytest
import redis

from processes import wait_for

BALANCE = 1_000
COORDINATOR, PARTICIPANT = GROUPS = 1, 2
STEPS = ("participant-locks", "commit-proposed", "committed", "resolved")
# With so many bytes of commands, the coordinator locks its own keys, too.
LARGE_BYTES = 300_000


class Leaders:
  """The two leaders, and control over what they can commit."""

  def __init__(self, store):
    self.store, self.nodes = store, {group: store.wait_fresh_leader(group) for group in GROUPS}

  def send(self, number, group):
    # `cluster.sh stop` takes too long: a leader gives up after half a second without followers.
    for node in set(self.store.nodes(group)) - {self.nodes[group]}:
      os.kill(self.store.process(node), number)

  def hold(self, group):
    """Lets only the other group commit."""
    self.send(signal.SIGSTOP, group)
    self.send(signal.SIGCONT, COORDINATOR + PARTICIPANT - group)

  def most(self, metric, *groups):
    name = f"shardkv_transaction_{metric}"
    return max(self.store.metric(self.nodes[one], name) for one in groups)

  def has_proposed(self, group):
    state = self.store.node_status(self.nodes[group])
    return int(state["lastIndex"]) > int(state["commitIndex"])

  def conditions(self, is_large):
    """For each step: the group that must not commit, and how to see that the step is reached."""
    own, other = GROUPS
    return [
      (other, lambda: bool(self.most("locked_keys", own)) == is_large and self.has_proposed(other)),
      (own, lambda: self.most("locked_keys", other) and self.has_proposed(own)),
      (other, lambda: self.most("decisions", own) and self.has_proposed(other)),
      (own, lambda: not self.most("locked_keys", other)),
    ]

  def client(self):
    address = self.store.redis_address(self.nodes[COORDINATOR])
    return redis.Redis(*address, retry=None, socket_timeout=120)


def transfer(client, accounts, is_large):
  """Returns by how much the second account may have grown, by what the client is told."""
  pipeline = client.pipeline().decr(accounts[0]).incr(accounts[1])
  if is_large:
    pipeline.set(f"{accounts[0]}receipt", bytes(LARGE_BYTES))
  try:
    pipeline.execute()
  except (redis.ConnectionError, redis.WatchError):
    return [0, 1]
  except redis.RedisError as error:
    assert re.search("unknown|nothing was changed", str(error), re.IGNORECASE)
    return [0, 1] if "unknown" in str(error) else [0]
  return [1]


def strike(store, step, victims, is_large):
  accounts, leaders = [store.tag_of(group) for group in GROUPS], Leaders(store)
  client = leaders.client()
  client.mset(dict.fromkeys(accounts, BALANCE))
  wait_for(lambda: not leaders.most("decisions", COORDINATOR), 5, "a decision is left")
  doomed = [leaders.nodes[group] for group in victims]
  with concurrent.futures.ThreadPoolExecutor() as pool:
    try:
      leaders.hold(PARTICIPANT)
      answer = pool.submit(transfer, client, accounts, is_large)
      for name, (group, is_reached) in zip(
        STEPS[: step + 1], leaders.conditions(is_large), strict=False):
        leaders.hold(group)
        wait_for(is_reached, 5, f"the step {name} is not reached", 0.002)
      store.kill(*doomed)
    finally:
      for group in GROUPS:
        leaders.send(signal.SIGCONT, group)
    store.control("start", *doomed)
    leaders.nodes, back = {group: store.wait_leader(group) for group in GROUPS}, time.monotonic()
    wait_for(lambda: leaders.most("oldest_lock_seconds", *GROUPS) <= time.monotonic() - back, 2,
             "a lock is left 2 s after all nodes are back")
  source, target = map(int, leaders.client().pipeline().mget(accounts).execute()[0])
  assert source + target == 2 * BALANCE
  assert target - BALANCE in answer.result()
  assert target > BALANCE or step < STEPS.index("committed")
  wait_for(lambda: not leaders.most("locked_keys", *GROUPS) + leaders.most("decisions", *GROUPS), 5,
           "locks or decisions are left")


def pytest_generate_tests(metafunc):
  cases = [(step, is_large) for step in STEPS for is_large in (False, True)]
  is_long = metafunc.config.option.long
  metafunc.parametrize("step, is_large", cases if is_long else [("committed", True)])


@pytest.mark.quiet
def test_leaders_are_killed_at_a_step(start_store, step, is_large):
  store = start_store(routing="proxy", controllers=1)
  for victims in ([COORDINATOR], [PARTICIPANT], GROUPS):
    strike(store, STEPS.index(step), victims, is_large)
