"""Released nodes are upgraded group by group. If they lack transactions over groups, clients must
be told to upgrade until all groups are confirmed. No transaction may be applied in part."""

import collections
import json
import re

import pytest
import redis

from load import Load
from processes import wait_for

# What clients may be told while nodes restart.
UNKNOWN = re.compile("unknown|TRYAGAIN|CLUSTERDOWN|cluster is down|LOADING", re.IGNORECASE)


def add_one(address, pair):
  """Adds 1 to both keys by EXEC, and returns what the client learns."""
  try:
    with redis.Redis(*address, retry=None, socket_timeout=120) as client:
      client.pipeline().incr(pair[0]).incr(pair[1]).execute()
  except (redis.ConnectionError, redis.WatchError):
    return "unknown"
  except redis.RedisError as error:
    if "'shardkv-cli upgrade'" in str(error):
      return "told to upgrade"
    if isinstance(error, redis.exceptions.ClusterCrossSlotError) or "CROSSSLOT" in str(error):
      return "CROSSSLOT"
    return "unknown" if UNKNOWN.search(str(error)) else repr(error)
  return "done"


@pytest.mark.slow
def test_transactions_while_groups_are_upgraded(start_store, old_programs):
  store = start_store(routing="proxy", controllers=1, programs=old_programs)
  one, two = store.tag_of(1), store.tag_of(2)
  pairs = [(f"{one}first", f"{two}first"), (f"{two}second", f"{one}second")]
  counts = {pair: collections.Counter() for pair in pairs}

  def ask_every_node():
    for node in store.nodes(1, 2):
      for pair in pairs:
        counts[pair][add_one(store.redis_address(node), pair)] += 1

  def expect(*answers):
    """What the nodes of each group answer, whichever group has the first key."""
    for group, allowed in enumerate(answers, 1):
      for address in map(store.redis_address, store.nodes(group)):
        for pair in ((f"{one}tried", f"{two}tried"), (f"{two}tried", f"{one}tried")):
          wait_for(lambda: add_one(address, pair) in allowed, 10,  # noqa: B023
                   f"{address} does not answer with one of {allowed}", 0.1)

  # A released node gives the advice only if it has asked an upgraded group.
  advice, refusal = {"told to upgrade"}, {"told to upgrade", "CROSSSLOT"}
  has_transactions = add_one(store.redis_address("g1n1"), (one, two)) == "done"
  if has_transactions:
    advice = refusal = {"done"}
  with Load(ask_every_node, pause=0.05):
    store.control("restart", "c1", *store.nodes(1))
    expect(advice, refusal)
    assert store.cli.attempt("upgrade", "--confirm")[0] != 0, "confirmed with released nodes"
    levels = json.loads(store.cli("upgrade", "--json"))
    assert all(group["level"] < levels["newest"] for group in levels["groups"])
    expect(advice, refusal)
    store.control("restart", *store.nodes(2))
    expect(advice, advice)
    assert any(count["done"] for count in counts.values()) == has_transactions
    wait_for(lambda: store.cli.attempt("upgrade", "--confirm")[0] == 0, 10, "it is not confirmed")
    expect({"done"}, {"done"})
    wait_for(lambda: all(count["done"] >= 50 for count in counts.values()), 60, "EXEC fails")
  client = redis.Redis(*store.redis_address("g1n1"))
  for pair, count in counts.items():
    first, second = map(int, client.pipeline().mget(pair).execute()[0])
    assert count.keys() <= {"done", "unknown", *refusal}
    assert count["done"] <= first == second <= count["done"] + count["unknown"]
