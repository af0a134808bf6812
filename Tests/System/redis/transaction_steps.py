"""The part `steps` of Tests/System/redis/transactions.sh.

A transfer is held at a step by pausing the followers of the group that must commit next. Then the
leader of the coordinator's group, of the other group, or both are killed."""

import concurrent.futures
import itertools
import os
import re
import signal
import time
from collections.abc import Callable

import redis

from local_cluster import (
  Node,
  await_leaders,
  check,
  client,
  cluster,
  key_of,
  most,
  status,
  wait_until,
)

BALANCE = 1_000
COORDINATOR, PARTICIPANT = 1, 2
STEPS = ("the participant locks", "the commit is proposed", "it is committed", "it is resolved")
VICTIMS = {
  "coordinator": [COORDINATOR],
  "participant": [PARTICIPANT],
  "both": [COORDINATOR, PARTICIPANT],
}


class Leaders:
  """The two leaders, and control over what they can commit."""

  def __init__(self) -> None:
    self.nodes = dict(enumerate(await_leaders([COORDINATOR, PARTICIPANT]), COORDINATOR))
    # `cluster.sh stop` takes too long: a leader gives up after half a second without followers.
    self.followers = {
      group: [process((group, n)) for n in (1, 2, 3) if (group, n) != node]
      for group, node in self.nodes.items()
    }

  def send(self, number: signal.Signals, *groups: int) -> None:
    for follower in itertools.chain(*(self.followers[group] for group in groups)):
      os.kill(follower, number)

  def hold(self, group: int) -> None:
    """Lets only the other group commit."""
    self.send(signal.SIGSTOP, group)
    self.send(signal.SIGCONT, COORDINATOR + PARTICIPANT - group)

  def has(self, group: int, metric: str) -> bool:
    return most(metric, [self.nodes[group]]) > 0

  def has_proposed(self, group: int) -> bool:
    state = status(self.nodes[group])
    return int(state["lastIndex"]) > int(state["commitIndex"])

  def conditions(self) -> list[tuple[int, Callable[[], bool]]]:
    """For each step: the group that must not commit, and how to see that the step is reached."""
    own, other = COORDINATOR, PARTICIPANT
    return [
      (other, lambda: self.has(own, "locked_keys") and self.has_proposed(other)),
      (own, lambda: self.has(other, "locked_keys") and self.has_proposed(own)),
      (other, lambda: self.has(own, "decisions") and self.has_proposed(other)),
      (own, lambda: not self.has(other, "locked_keys")),
    ]


def process(node: Node) -> int:
  return int(client(node).info("server")["process_id"])


def transfer(node: Node, accounts: list[str]) -> str:
  """Returns what the client learns."""
  try:
    client(node).pipeline().decr(accounts[0]).incr(accounts[1]).execute()
  except (redis.ConnectionError, redis.WatchError):
    return "unknown"
  except redis.RedisError as error:
    found = re.search("unknown|nothing was changed", str(error), re.IGNORECASE)
    check(found is not None, f"the answer {error}")
    return "unknown" if "unknown" in str(error) else "failed"
  return "done"


def strike(step: int, victims: list[int], accounts: list[str]) -> str:
  """Kills leaders at a step of one transfer, and checks the accounts."""
  leaders = Leaders()
  store = client(leaders.nodes[COORDINATOR])
  store.mset(dict.fromkeys(accounts, BALANCE))
  wait_until(lambda: not leaders.has(COORDINATOR, "decisions"), 5, "a decision is left")
  doomed = {group: process(leaders.nodes[group]) for group in victims}
  with concurrent.futures.ThreadPoolExecutor() as pool:
    try:
      leaders.hold(PARTICIPANT)
      answer = pool.submit(transfer, leaders.nodes[COORDINATOR], accounts)
      for name, (group, is_reached) in zip(STEPS[: step + 1], leaders.conditions(), strict=False):
        leaders.hold(group)
        wait_until(is_reached, 5, f"the step '{name}' is not reached")
      for victim in doomed.values():
        os.kill(victim, signal.SIGKILL)
    finally:
      leaders.send(signal.SIGCONT, COORDINATOR, PARTICIPANT)
    cluster("start", *(f"g{group}n{leaders.nodes[group][1]}" for group in doomed))
    nodes, back = await_leaders([COORDINATOR, PARTICIPANT]), time.monotonic()
    wait_until(
      lambda: most("oldest_lock_seconds", nodes) <= time.monotonic() - back,
      2,
      "a lock is left 2 s after all nodes are back",
    )
    seconds, told = time.monotonic() - back, answer.result()
  source, target = map(int, client(nodes[0]).pipeline().mget(accounts).execute()[0])
  check(source + target == 2 * BALANCE, f"the sum of {source} and {target}")
  allowed = {"done": [1], "failed": [0], "unknown": [0, 1]}["done" if step >= 2 else told]
  check(target - BALANCE in allowed, f"the client was told '{told}', and {target} are there")
  wait_until(
    lambda: most("locked_keys", nodes) + most("decisions", nodes) == 0,
    5,
    "locks or decisions are left",
  )
  return f"{told:8} {'yes' if target > BALANCE else 'no':12} {seconds:.2f} s"


def main() -> None:
  accounts = [key_of(COORDINATOR), key_of(PARTICIPANT)]
  print(f"{'when':23} {'killed':12} {'answer':8} {'transferred':12} locks end")
  for (step, name), (role, victims) in itertools.product(enumerate(STEPS), VICTIMS.items()):
    print(f"{name:23} {role:12} {strike(step, victims, accounts)}", flush=True)
  print("each sum is right, and no lock or decision is left")


if __name__ == "__main__":
  main()
