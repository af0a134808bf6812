"""What one node does or tells is not taken for all of the cluster, nor one client's doing for that
of others."""

import collections
import signal
import time

from load import Load
from processes import Wrong
from proxy_parts import CLIENTS, Counter, texts
from real_cluster import RealCluster, check
from resp import Address, Connection, request

KEYS = 300
SUBSCRIBERS = 20
GREAT = 2 << 20
GREAT_READ = 64 << 20
# Of small commands beside great values: the nodes and the test itself need time for these.
PATIENCE = 1.0


def state(address: Address, cluster: RealCluster) -> None:
  """Events, counts, scripts and WAIT."""
  events(address, cluster)
  counts(address)
  scripts(address, cluster)
  wait(address, cluster)


def configure(cluster: RealCluster, *words: str) -> None:
  for server in cluster.servers:
    check(server.ask("CONFIG", "SET", *words))


def events(address: Address, cluster: RealCluster) -> None:
  """Each node tells of its own keys."""
  configure(cluster, "notify-keyspace-events", "KEA")
  writer = Connection(address, 15)
  for command, name in (("PSUBSCRIBE", "__keyevent@*:set"), ("SUBSCRIBE", "__keyevent@0__:set")):
    subscriber = Connection(address, 15)
    subscriber.ask(command, name)
    for number in range(KEYS):
      check(writer.ask("SET", f"event:{number}", 1))
    found = {texts(subscriber)[-1] for _ in range(KEYS)}
    if len(found) != KEYS:
      raise Wrong(f"{command} {name} tells of {len(found)} of {KEYS} keys")
    subscriber.close()
  configure(cluster, "notify-keyspace-events", "")


def counts(address: Address) -> None:
  """PUBLISH and PUBSUB know all subscribers."""
  subscribers = [Connection(address, 15) for _ in range(SUBSCRIBERS + 1)]
  for subscriber in subscribers[1:]:
    subscriber.ask("SUBSCRIBE", "news")
  subscribers[0].ask("PSUBSCRIBE", "new*")
  writer = Connection(address, 15)
  answers = [writer.ask(*words).content for words in (
    ("PUBLISH", "news", "1"), ("PUBSUB", "NUMSUB", "news"), ("PUBSUB", "NUMPAT"))]
  channels = [each.content for each in writer.ask("PUBSUB", "CHANNELS").content]
  if answers[0] != len(subscribers) or answers[1][1].content != SUBSCRIBERS or answers[2] != 1:
    raise Wrong(f"{len(subscribers)} subscribers are counted as {answers}")
  if channels != [b"news"]:
    raise Wrong(f"PUBSUB CHANNELS lists {channels}")
  for subscriber in subscribers:
    if texts(subscriber)[-1] != "1":
      raise Wrong("a subscriber misses a message")
    subscriber.close()


def scripts(address: Address, cluster: RealCluster) -> None:
  """A script is ended wherever it runs."""
  configure(cluster, "busy-reply-threshold", "200")
  for key in ("a", "b", "c"):
    busy, other = Connection(address, 15), Connection(address, 15)
    busy.send(request("EVAL", "while true do end", 1, key))
    time.sleep(0.5)
    check(other.ask("SCRIPT", "KILL"))
    answer = busy.receive(time.monotonic() + 5)
    if answer is None or b"killed by user" not in answer[0].content:
      raise Wrong(f"after SCRIPT KILL the script is answered with {answer}")
    busy.close()
    other.close()
  configure(cluster, "busy-reply-threshold", "5000")


def wait(address: Address, cluster: RealCluster) -> None:
  """WAIT tells who has the writes of the client, though others sent them on to the nodes."""
  master = cluster.masters()[0]
  replicas = [server for server in cluster.servers if server not in cluster.masters()]
  client = Connection(address, 15)
  key = next(cluster.keys_of(master, 1))
  check(client.ask("SET", key, 1))
  if client.ask("WAIT", 1, 3_000).content != 1:
    raise Wrong("WAIT does not find the replicas")
  for server in replicas:
    server.signal(signal.SIGSTOP)
  try:
    check(client.ask("SET", key, 2))
    found = client.ask("WAIT", 1, 300)
  finally:
    for server in replicas:
      server.signal(signal.SIGCONT)
  if found.content != 0:
    raise Wrong(f"WAIT is answered with {found} though no replica has the write")
  cluster.settle()
  print("state: events, counts of subscribers, SCRIPT KILL and WAIT are those of the cluster")


def great(address: Address, cluster: RealCluster) -> None:
  """Values that nodes refuse as too long, and answers that take long, beside small commands."""
  errors: collections.Counter[str] = collections.Counter()
  keys = ["{great}" + str(number) for number in range(CLIENTS)]
  counters = [Counter(address, key, errors) for key in keys]
  refused = 0
  configure(cluster, "proto-max-bulk-len", str(GREAT // 2))
  with Load(*(counter.step for counter in counters)):
    for _ in range(20):
      stranger = Connection(address, 15)
      refused += stranger.ask("SET", "{great}", b"x" * GREAT).kind == "-"
      stranger.close()
  configure(cluster, "proto-max-bulk-len", str(512 << 20))
  if errors or refused != 20:
    raise Wrong(f"beside values that are too long: {dict(errors)}, {refused} of 20 refused")
  writer = Connection(address, 30)
  check(writer.ask("SETRANGE", "{great}", GREAT_READ - 1, "x"))
  took = []
  with Load(*(counter.step for counter in counters)) as load:
    for _ in range(5):
      begin = time.monotonic()
      if len(writer.ask("GET", "{great}").content) != GREAT_READ:
        raise Wrong("a great value comes back shorter")
      took.append(time.monotonic() - begin)
  check(writer.ask("DEL", "{great}"))
  # On a slow machine all takes long.
  if errors or load.longest > max(PATIENCE, min(took)):
    raise Wrong(f"beside great values a step took {load.longest:.2f} s, and {dict(errors)}")
  print(f"great: others notice nothing of values that are refused, and wait at most "
        f"{load.longest:.2f} s beside answers of {GREAT_READ >> 20} MiB")
