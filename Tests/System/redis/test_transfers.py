"""Clients that know nothing of groups move money between accounts by EXEC, WATCH and scripts, and
tokens between lists by BLMOVE. Meanwhile a third group joins, and leaders are killed. The sum must
be right at every moment. When all nodes are back, the locks from before must end within 2 s."""

import collections
import functools
import random
import re
import time
from typing import Any

import pytest
import redis

from load import Load
from processes import LUA, wait_for

ACCOUNTS = [f"account:{number}" for number in range(20)]
LISTS = [f"tokens:{number}" for number in range(6)]
BALANCE = 1_000
TOKENS = sorted(b"token:%d" % number for number in range(30))
CLIENTS = 16
# The second account is not declared.
TRANSFER = """
local balance = tonumber(redis.call('GET', KEYS[1]))
if balance < tonumber(ARGV[2]) then return 0 end
redis.call('SET', KEYS[1], balance - ARGV[2])
return redis.call('INCRBY', ARGV[1], ARGV[2])
"""
# What clients may be told while nodes are down.
TEMPORARY = re.compile("outcome unknown|nothing was changed|cluster is down", re.IGNORECASE)


def by_exec(client: Any, draw: random.Random) -> None:
  (source, target), amount = draw.sample(ACCOUNTS, 2), draw.randrange(10)
  client.pipeline().decrby(source, amount).incrby(target, amount).execute()


def by_watch(client: Any, draw: random.Random) -> None:
  (source, target), amount = draw.sample(ACCOUNTS, 2), draw.randrange(10)
  with client.pipeline() as transaction:
    transaction.watch(source, target)
    balances = int(transaction.get(source)), int(transaction.get(target))
    transaction.multi()
    transaction.mset({source: balances[0] - amount, target: balances[1] + amount}).execute()


def by_script(client: Any, draw: random.Random) -> None:
  client.eval(TRANSFER, 1, *draw.sample(ACCOUNTS, 2), draw.randrange(10))


def move_token(client: Any, draw: random.Random) -> None:
  client.blmove(*draw.sample(LISTS, 2), 0.1)


def audit(client: Any, _: random.Random) -> None:
  transaction = client.pipeline().mget(ACCOUNTS)
  for name in LISTS:
    transaction.lrange(name, 0, -1)
  balances, *lists = transaction.execute()
  assert sum(map(int, balances)) == BALANCE * len(ACCOUNTS)
  assert sorted(token for tokens in lists for token in tokens) == TOKENS


STEPS = [by_exec, by_watch, by_script, move_token, audit]


def take_step(client, draw, counts):
  step = draw.choice(STEPS)
  try:
    step(client, draw)
    counts[step] += 1
  except redis.WatchError:
    return
  except (redis.ConnectionError, ConnectionError):
    time.sleep(0.1)
  except redis.RedisError as error:
    assert TEMPORARY.search(str(error))


@pytest.mark.alone
@pytest.mark.needs(LUA)
def test_the_sum_is_right_and_no_lock_stays(start_store, size, seed):
  store, draw = start_store(routing="proxy", controllers=1), random.Random(seed)
  counts = collections.Counter()
  clients = [redis.Redis(*store.redis_address(node), retry=None, socket_timeout=120)
             for node in (store.nodes(1, 2) * CLIENTS)[:CLIENTS]]
  clients[0].mset(dict.fromkeys(ACCOUNTS, BALANCE))
  for number, token in enumerate(TOKENS):
    clients[0].rpush(LISTS[number % len(LISTS)], token)

  def leaders():
    return [store.wait_leader(group) for group in (1, 2, 3)]

  def most(metric, nodes):
    return max(store.metric(node, f"shardkv_transaction_{metric}") for node in nodes)

  with Load(*(functools.partial(take_step, client, random.Random(f"{seed} {number}"), counts)
              for number, client in enumerate(clients)), pause=size(0.01, 0)):
    time.sleep(1)
    store.control("add-group")
    for _ in range(size(6, 40)):
      # At any moment the clients are at all steps of their transactions.
      store.bounce(*draw.sample(leaders(), draw.choice([1, 1, 2])), seconds=draw.random())
      nodes, back = leaders(), time.monotonic()
      # Locks from before that moment are as old as the failure was long.
      while most("oldest_lock_seconds", nodes) > time.monotonic() - back + 0.1:
        assert time.monotonic() < back + 2, "a lock is left 2 s after all nodes are back"
        time.sleep(0.02)
      time.sleep(0.5)
  assert set(counts) == set(STEPS), "a kind of request has never succeeded"
  audit(clients[0], draw)
  wait_for(lambda: not any(most(name, leaders()) for name in ("locked_keys", "decisions")), 5,
           "locks or decisions are left")
  # After the join a group has several runs of shards, and must still be asked only once.
  clients[0].function_load(
    "#!lua name=one\nredis.register_function('one', function() return 1 end)")
  clients[0].function_delete("one")
  assert not clients[0].function_list()
