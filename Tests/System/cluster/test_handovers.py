"""Leaders of two groups are restarted while Redis clients use all other nodes: nothing may fail."""

import itertools
import random
import time

from load import Load
from resp import Reply

GROUPS = (1, 2)
# How long the clients work before a restart, and after it.
MARGIN_SECONDS = 0.3
SCRIPT = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])"

# One round of each kind of client, with a key of each group. It adds 1 to both.
ROUNDS = {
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


class Client:
  """Repeats nothing, so that it sees every failure."""

  def __init__(self, kind, node, tags):
    self.kind, self.node, self.rounds = kind, node, 0
    # The group of the first key alternates.
    self.keys = [f"{tag}{node}:{kind}" for tag in (tags[::-1] if node[-1] == "2" else tags)]

  def step(self):
    time.sleep(random.uniform(0, 0.01))
    for request in ROUNDS[self.kind](*self.keys):
      assert not errors(self.connection.ask(*request)), f"{request} at {self.node}"
    self.rounds += 1


def test_clients_of_other_nodes_get_no_error(start_store, size):
  store = start_store(routing="proxy")
  tags = [store.tag_of(group) for group in GROUPS]
  clients = [Client(kind, node, tags) for node in store.nodes(*GROUPS) for kind in ROUNDS]
  for group in itertools.islice(itertools.cycle(GROUPS), size(6, 100)):
    leader = store.wait_fresh_leader(group)
    others = [client for client in clients if client.node != leader]
    for client in others:
      client.connection = store.connect(client.node)
    before = [client.rounds for client in others]
    with Load(*(client.step for client in others)):
      time.sleep(MARGIN_SECONDS)
      store.control("restart", leader)
      time.sleep(MARGIN_SECONDS)
    assert all(client.rounds > rounds for client, rounds in zip(others, before, strict=True))
  print(sum(client.rounds for client in clients), "rounds of requests")
  for client in clients:
    connection = store.connect(client.node)
    counts = [int(connection.ask("GET", key).content or 0) for key in client.keys]
    assert counts == [client.rounds] * 2, client.keys
    assert connection.ask("EXISTS", *(f"{key}:jobs" for key in client.keys)).content == 0
