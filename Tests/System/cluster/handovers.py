"""Leaders of two groups are restarted while Redis clients use all other nodes: nothing may fail."""

import collections
import collections.abc
import dataclasses
import itertools
import random
import threading
import time

from failover import fresh_leader
from processes import PATIENCE, Wrong, wait_for
from resp import Connection, Reply, address
from store import Store, tag_in

GROUPS = (1, 2)
# How long the clients work before a restart, and after it.
MARGIN_SECONDS = 0.3
SCRIPT = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])"

Requests = list[tuple[object, ...]]
# One round of each kind of client, with a key of each group. It adds 1 to both.
ROUNDS: dict[str, collections.abc.Callable[[str, str], Requests]] = {
  "commands": lambda a, b: [("INCR", a), ("GET", a), ("INCR", b), ("PUBLISH", "news", a)],
  "transactions": lambda a, b: [("MULTI",), ("INCR", a), ("INCR", b), ("EXEC",), ("MGET", a, b)],
  "scripts": lambda a, b: [("EVAL", SCRIPT, 2, a, b)],
  "waiting": lambda a, b: [
    ("BLPOP", f"{a}:jobs", f"{b}:jobs", 0.05), ("LPUSH", f"{a}:jobs", "job"),
    ("BLMOVE", f"{a}:jobs", f"{b}:jobs", "LEFT", "LEFT", 1), ("BLPOP", f"{b}:jobs", 1),
    ("INCR", a), ("INCR", b)],
}


def errors(reply: Reply) -> list[str]:
  """Also those within the reply to EXEC."""
  if isinstance(reply.content, list):
    return [text for one in reply.content for text in errors(one)]
  return [reply.content.decode()] if reply.kind == "-" else []


@dataclasses.dataclass
class Client:
  """Repeats nothing, so that it sees every failure."""

  kind: str
  node: str
  redis: str
  keys: tuple[str, str]
  rounds: int = 0
  problems: list[str] = dataclasses.field(default_factory=list)

  def work(self, is_over: threading.Event) -> None:
    try:
      connection = Connection(address(self.redis), PATIENCE)
      while not is_over.wait(random.uniform(0, 0.01)) or not self.rounds:
        for request in ROUNDS[self.kind](*self.keys):
          self.problems += errors(connection.ask(*request))
        self.rounds += 1
      connection.close()
    except OSError as problem:
      self.problems.append(str(problem))

  def check(self) -> None:
    """Each round was applied once, and no job is left."""
    connection = Connection(address(self.redis), PATIENCE)
    counts = [int(connection.ask("GET", key).content or 0) for key in self.keys]
    jobs = connection.ask("EXISTS", *(f"{key}:jobs" for key in self.keys)).content
    connection.close()
    if counts != [self.rounds] * 2 or jobs:
      raise Wrong(f"{self.kind} at {self.node}: {self.rounds} rounds, but the keys have {counts}, "
                  f"and {jobs} lists have jobs")


def make_clients(store: Store) -> list[Client]:
  """One of each kind for each node. The group of their first keys alternates."""
  owners = store.owners()
  tags = [tag_in(owners.index(group), len(owners)) for group in GROUPS]
  clients = []
  for group, number, kind in itertools.product(GROUPS, (1, 2, 3), ROUNDS):
    node = f"g{group}n{number}"
    first, second = (f"{{{tag}}}{node}:{kind}" for tag in (tags if number % 2 else tags[::-1]))
    clients.append(Client(kind, node, store.redis((group,))[number - 1], (first, second)))
  return clients


def restart_leader(store: Store, group: int, clients: list[Client]) -> None:
  leader = wait_for(lambda: fresh_leader(store, group), PATIENCE,
                    f"group {group} lacks a replica", 0.1)
  is_over = threading.Event()
  threads = [threading.Thread(target=client.work, args=(is_over,))
             for client in clients if client.node != leader]
  for thread in threads:
    thread.start()
  try:
    time.sleep(MARGIN_SECONDS)
    store.control("restart", leader)
    time.sleep(MARGIN_SECONDS)
  finally:
    is_over.set()
    for thread in threads:
      thread.join()


def work(store: Store, count: int) -> int:
  store.environment["SHARDKV_REDIS_ROUTING"] = "proxy"
  store.begin("--groups", str(len(GROUPS)))
  store.wait_settled(PATIENCE, lambda: set(store.owners()) == set(GROUPS))
  clients = make_clients(store)
  for group in itertools.islice(itertools.cycle(GROUPS), count):
    restart_leader(store, group, clients)
  problems = collections.Counter(
    (client.kind, text) for client in clients for text in client.problems)
  print(f"{count} restarts of leaders, {sum(client.rounds for client in clients)} rounds of "
        f"requests at other nodes, {problems.total()} errors")
  for (kind, text), times in problems.most_common():
    print(f"FAIL: {kind}, {times} times: {text}")
  if problems:
    return 1
  for client in clients:
    client.check()
  return 0
