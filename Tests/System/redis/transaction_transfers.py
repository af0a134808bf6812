"""The part `transfers` of Tests/System/redis/transactions.sh: transaction_transfers.py [SECONDS]"""

import collections
import random
import re
import sys
import threading
import time
from typing import Any

import redis

from local_cluster import NODES, await_leaders, check, client, cluster, most, wait_until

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


def by_exec(store: Any, draw: random.Random) -> None:
  (source, target), amount = draw.sample(ACCOUNTS, 2), draw.randrange(10)
  store.pipeline().decrby(source, amount).incrby(target, amount).execute()


def by_watch(store: Any, draw: random.Random) -> None:
  (source, target), amount = draw.sample(ACCOUNTS, 2), draw.randrange(10)
  with store.pipeline() as transaction:
    transaction.watch(source, target)
    balances = int(transaction.get(source)), int(transaction.get(target))
    transaction.multi()
    transaction.mset({source: balances[0] - amount, target: balances[1] + amount}).execute()


def by_script(store: Any, draw: random.Random) -> None:
  store.eval(TRANSFER, 1, *draw.sample(ACCOUNTS, 2), draw.randrange(10))


def move_token(store: Any, draw: random.Random) -> None:
  store.blmove(*draw.sample(LISTS, 2), 0.1)


def audit(store: Any, _: random.Random) -> None:
  transaction = store.pipeline().mget(ACCOUNTS)
  for name in LISTS:
    transaction.lrange(name, 0, -1)
  balances, *lists = transaction.execute()
  check(sum(map(int, balances)) == BALANCE * len(ACCOUNTS), f"the sum of {balances}")
  check(sorted(token for tokens in lists for token in tokens) == TOKENS, f"the tokens in {lists}")


STEPS = [by_exec, by_watch, by_script, move_token, audit]


class Load:
  """Clients at all nodes, each in a thread."""

  def __init__(self) -> None:
    self.counts: collections.Counter[str] = collections.Counter()
    self.problems: list[str] = []
    self.is_over = False
    self.threads = [
      threading.Thread(target=self.run, args=(number,), daemon=True) for number in range(CLIENTS)
    ]
    for thread in self.threads:
      thread.start()

  def run(self, number: int) -> None:
    draw, store = random.Random(number), client(NODES[number % len(NODES)])
    while not self.is_over:
      step = draw.choice(STEPS)
      try:
        step(store, draw)
        self.counts[step.__name__] += 1
      except redis.WatchError:
        self.counts["changed after WATCH"] += 1
      except (redis.ConnectionError, ConnectionError):
        time.sleep(0.1)
      except (redis.RedisError, SystemExit) as error:
        self.counts["errors"] += 1
        if not TEMPORARY.search(str(error)):
          self.problems.append(f"{step.__name__}: {error}")

  def end(self) -> None:
    self.is_over = True
    for thread in self.threads:
      thread.join()


def check_libraries() -> None:
  """After the join a group has several runs of shards, and must still be asked only once."""
  store = client(NODES[0])
  store.function_load("#!lua name=one\nredis.register_function('one', function() return 1 end)")
  store.function_delete("one")
  check(not store.function_list(), "a deleted library is still there")


def main(seconds: float) -> None:
  store, draw = client(NODES[0]), random.Random(1)
  store.mset(dict.fromkeys(ACCOUNTS, BALANCE))
  for number, token in enumerate(TOKENS):
    store.rpush(LISTS[number % len(LISTS)], token)
  load, groups = Load(), [1, 2, 3]
  time.sleep(1)
  cluster("add-group")
  print(f"a third group has joined; clients had {load.counts['errors']} errors")
  kills, longest, end = 0, 0.0, time.monotonic() + seconds
  while time.monotonic() < end and not load.problems:
    # At any moment the clients are at all steps of their transactions.
    names = [f"g{g}n{n}" for g, n in draw.sample(await_leaders(groups), draw.choice([1, 1, 2]))]
    cluster("kill", *names)
    kills += len(names)
    time.sleep(draw.uniform(0, 1))
    cluster("start", *names)
    leaders, back = await_leaders(groups), time.monotonic()
    # Locks from before that moment are as old as the failure was long.
    while most("oldest_lock_seconds", leaders) > time.monotonic() - back + 0.1:
      check(time.monotonic() < back + 2, "a lock is left 2 s after all nodes are back")
      time.sleep(0.02)
    longest = max(longest, time.monotonic() - back)
    time.sleep(0.5)
  load.end()
  counts = ", ".join(f"{count} {what}" for what, count in sorted(load.counts.items()))
  print(f"{kills} leaders were killed; {counts}")
  print(f"when all nodes were back, older locks ended within {longest:.2f} s")
  check(not load.problems, "\n".join(load.problems[:5]))
  check(all(load.counts[step.__name__] for step in STEPS), "a kind of request has never succeeded")
  audit(client(NODES[0]), draw)
  wait_until(
    lambda: not any(most(name, await_leaders(groups)) for name in ("locked_keys", "decisions")),
    5,
    "locks or decisions are left",
  )
  print("the sum is right, and no lock or decision is left")
  check_libraries()


if __name__ == "__main__":
  main(float(sys.argv[1]) if len(sys.argv) > 1 else 60)
