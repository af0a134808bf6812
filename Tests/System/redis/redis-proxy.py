"""Tries the proxy in front of a real Redis Cluster: six redis-servers, and one that is alone as a
judge. With --store it is in front of a local cluster of shardkv-server, for the parts and commands
that there are: same, moving, reshard, watch, failover. The proxy is shardkv-proxy in the folder
SHARDKV_BIN (.build/release). With --proxy it is any command: {listen} is where it is to listen,
{nodes} are nodes of the cluster, as HOST:PORT each, and it serves until it is ended.

  same           random commands of all classes are answered as by the judge
  moving         and so they are while the slots of their keys move
  blocking       no element is popped for a client that has gone
  reshard        a slot moves under load: no error, and nothing lost or done twice
  watch          no update is lost under WATCH, also while the slot moves
  subscriptions  messages arrive, also after kill -9 of a master
  failover       masters are killed or frozen under load: nothing is done twice, and reads wait
  state          events, counts of subscribers, SCRIPT KILL and WAIT are those of the whole cluster
  great          values that are too long, or take long, are no matter of other clients
  program        other settings, another version and the end of shardkv-proxy, while clients ask
  replicas       with replica-reads they answer the reads, and masters step in when they fail
"""

import argparse
import collections
import random
import shlex
import subprocess
import sys
import threading
import time
import typing

import proxy_parts
import proxy_program
import proxy_state
from commands import KEYED, SPANNING, Commands, Request
from processes import Wrong, end_on_signals, until
from proxy_parts import Cluster
from real_cluster import RealCluster
from replies import Judge
from resp import Address, Connection, Reply, request
from store_cluster import PORTS, StoreCluster

# The proxy takes them from clients that know clusters; Redis 7.0 refuses them if it is alone.
OF_CLUSTERS = {b"readonly", b"readwrite", b"asking"}
# Answers that differ from server to server, or by the moment.
UNLIKE = {b"lolwut", b"function", b"memory", b"wait", b"client"}
TAGS = [b"{%d}" % number for number in range(12)]
NAMES = (*KEYED, "counts", "plain", "proxied")


class Proxy:
  """The program that is tried."""

  def __init__(self, command: str, port: int, cluster: Cluster) -> None:
    self.address: Address = ("127.0.0.1", port)
    words: list[str] = []
    for word in shlex.split(command):
      if word == "{nodes}":
        words += cluster.endpoints[:3]
      else:
        words.append(word.replace("{listen}", f"127.0.0.1:{port}"))
    self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL)
    if not until(self.answers, 10):
      self.close()
      raise Wrong("the proxy does not answer")

  def answers(self) -> bool:
    try:
      return Connection(self.address, 5).ask("DBSIZE").kind == ":"
    except OSError:
      return False

  def close(self) -> None:
    self.process.terminate()
    self.process.wait()


class Requests:
  """From a seed, of the commands that are served, if these are named."""

  def __init__(self, seed: str, served: set[str] | None) -> None:
    self.commands, self.served = Commands(seed, int(time.time())), served
    self.random = self.commands.random

  def is_served(self, request: Request) -> bool:
    """A cluster has one database."""
    name = request[0].lower().decode()
    return (self.served is None or name in self.served) and b"DB" not in request

  def next(self) -> Request:
    self.commands.tag = self.random.choice(TAGS)
    request = self.commands.request(*NAMES, *(["blocking"] if self.random.random() < 0.1 else []))
    if request[0].upper() in SPANNING:
      request = self.commands.spread(request, TAGS)
    return request if self.is_served(request) else self.next()

  def transaction(self, watches: bool = True) -> list[Request]:
    """Also with mistakes in it."""
    self.commands.tag = self.random.choice(TAGS)
    # With the right number of keys: a cluster looks for their slots before EXEC.
    requests = [self.commands.notation.words(name)
                for name in self.random.choices(KEYED, k=self.random.randrange(5))]
    requests = list(filter(self.is_served, requests))
    if self.random.random() < 0.1:
      requests.append([b"get"])
    if self.random.random() < 0.1:
      requests.append([b"multi"])
    begin = [[b"watch", self.commands.key("A")]] if watches and self.random.random() < 0.3 else []
    end = self.random.choice([b"exec", b"exec", b"exec", b"discard"])
    return [*begin, [b"multi"], *requests, [end]]


def same(address: Address, cluster: Cluster, options: argparse.Namespace) -> None:
  """Random commands, alone and in pipelines, in RESP2 and RESP3."""
  counts: collections.Counter[str] = collections.Counter()
  total = number = 0
  while total < options.commands:
    source = Requests(f"{options.seed}:{number}", options.served)
    sides = [Connection(address, 10), Connection(cluster.judge.address, 10)]
    for side in sides:
      side.ask("FLUSHALL")
      if number % 2:
        side.ask("HELLO", "3")
    for _ in range(200):
      requests: list[Request] = []
      for _ in range(source.random.choice([1, 1, 3, 20])):
        if source.random.random() < 0.05:
          requests += source.transaction()
        else:
          requests.append(source.next())
      compare(sides, requests, source.commands, f"round {number} of seed {options.seed}")
      counts.update(words[0].decode("latin-1").lower() for words in requests)
      total += len(requests)
    for side in sides:
      side.close()
    number += 1
  print(f"same: {total} commands of {len(counts)} kinds in {number} rounds")


def moving(address: Address, cluster: Cluster, options: argparse.Namespace) -> None:
  """Random commands, one after the other, while slots of their keys move."""
  source = Requests(f"{options.seed}:moving", options.served)
  sides = [Connection(address, 10), Connection(cluster.judge.address, 10)]
  for side in sides:
    side.ask("FLUSHALL")
  ends = threading.Event()
  moves: list[int] = []
  errors: list[Wrong] = []

  def move() -> None:
    chooser = random.Random(options.seed)
    try:
      while not ends.is_set():
        slot = cluster.slot(chooser.choice(TAGS).decode())
        owner = cluster.owner(slot)
        others = [server for server in cluster.masters() if server != owner]
        cluster.migrate(slot, chooser.choice(others), pause=0.05)
        moves.append(slot)
    except Wrong as error:
      errors.append(error)

  thread = threading.Thread(target=move)
  thread.start()
  total = 0
  try:
    while total < options.commands // 20:
      requests = [source.next()]
      # Keys on the move are counted at both nodes, or none.
      if requests[0][0].lower() in (b"dbsize", b"keys", b"memory"):
        continue
      if source.random.random() < 0.05:
        # A slot that moves counts as a change.
        requests = source.transaction(watches=False)
      for each in requests:
        place = f"command {total} of seed {options.seed}, while slots move"
        compare(sides, [each], source.commands, place)
      total += len(requests)
  finally:
    ends.set()
    thread.join()
  if errors:
    raise errors[0]
  print(f"moving: {total} commands while {len(moves)} slots moved")


def compare(
  sides: list[Connection], requests: list[Request], commands: Commands, place: str) -> None:
  """Sends requests in one piece to both."""
  data = b"".join(request(*words) for words in requests)
  for side in sides:
    side.send(data)
  queued: list[Request] = []
  for words in requests:
    found = [side.receive(time.monotonic() + 10) for side in sides]
    if found[0] is None or found[1] is None:
      raise Wrong(f"{place}: no answer to {words}: {found}")
    ours, theirs = found[0][0], found[1][0]
    if theirs.content == b"QUEUED":
      queued.append(words)
    if found[0][1] != found[1][1] and not is_like(words, queued, ours, theirs):
      raise Wrong(f"{place}: {words}\n  redis {found[1][1]!r}\n  here  {found[0][1]!r}")
    if words[0] in (b"exec", b"discard"):
      queued = []
    if words[0].upper() == b"DUMP" and ours.kind == theirs.kind == "$":
      commands.note(words, ours.content)


def is_like(words: Request, queued: list[Request], ours: Reply, theirs: Reply) -> bool:
  judge, name = Judge(500), words[0].lower()
  if name in OF_CLUSTERS:
    return bool(ours.content == b"OK")
  # Texts of help are each server's own.
  if name in UNLIKE or words[-1].lower() == b"help":
    return ours.kind == theirs.kind
  if ours.kind == "-" and theirs.kind == "-":
    # A script's error names it. A cluster looks at the slots first, of whatever may be a key.
    return bool(ours.content[:12] == theirs.content[:12] or ours.content.startswith(b"CROSSSLOT"))
  if name == b"exec":
    return judge.same_of_transaction(queued, ours, theirs)
  return judge.same(words, ours, theirs)


COMPARISONS = {"same": same, "moving": moving}
OURS = (f"{shlex.quote(proxy_program.PROGRAM)} redis --admin-listen off --log-level warning "
        "--listen {listen} {nodes}")
# Those that start shardkv-proxy themselves.
OWN = {"program": proxy_program.program, "replicas": proxy_program.replicas}
# What takes a few seconds.
SHORT = ["same", "blocking", "reshard", "state", "program"]
# Those whose commands the store serves.
OF_STORE = ["same", "moving", "reshard", "watch", "failover"]
PARTS: dict[str, collections.abc.Callable[[Address, typing.Any], None]] = {
  "blocking": proxy_parts.blocking, "reshard": proxy_parts.reshard, "watch": proxy_parts.watch,
  "subscriptions": proxy_parts.subscriptions, "failover": proxy_parts.failover,
  "state": proxy_state.state, "great": proxy_state.great,
}


def main() -> int:
  parser = argparse.ArgumentParser(
    description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
  parser.add_argument("parts", metavar="PART", nargs="*", help="default: all")
  parser.add_argument("--proxy", metavar="COMMAND", default=OURS)
  parser.add_argument("--short", action="store_true",
                      help=f"few commands, and by default only {', '.join(SHORT)}")
  parser.add_argument("--store", choices=["redirect", "proxy"], metavar="ROUTING",
                      help="in front of shardkv-server with this routing: redirect or proxy")
  parser.add_argument("--server", metavar="PROGRAM", default="redis-server",
                      help="what the cluster and the judge are made of, as valkey-server")
  parser.add_argument("--port", type=int, default=25_100, metavar="PORT",
                      help="the first of 30 that are free, with --store of 350 (default 25100)")
  parser.add_argument("--commands", type=int, default=100_000, metavar="N")
  parser.add_argument("--seed", type=int, default=1, metavar="S")
  options = parser.parse_args()
  if unknown := set(options.parts) - {*COMPARISONS, *PARTS, *OWN}:
    parser.error(f"there is no part {sorted(unknown)[0]}")
  if options.short:
    options.parts = options.parts or SHORT
    options.commands = min(options.commands, 2_000)
  if options.store:
    options.parts = [part for part in options.parts or OF_STORE if part in OF_STORE]
  end_on_signals()
  cluster: Cluster
  if options.store:
    cluster = StoreCluster(options.port, options.store)
    options.served = cluster.commands()
    options.port += PORTS
  else:
    cluster = RealCluster(options.port, options.server)
    options.served = None
  try:
    proxy = Proxy(options.proxy, options.port + 15, cluster)
    try:
      for name, part in COMPARISONS.items():
        if name in options.parts or not options.parts:
          part(proxy.address, cluster, options)
      for name, scene in PARTS.items():
        if name in options.parts or not options.parts:
          scene(proxy.address, cluster)
    finally:
      proxy.close()
    for name, story in OWN.items():
      if isinstance(cluster, RealCluster) and (
        name in options.parts or not options.parts and options.proxy == OURS):
        story(options.port + 16, cluster)
  except Wrong as error:
    print(f"WRONG: {error}")
    return 1
  finally:
    cluster.close()
  return 0


if __name__ == "__main__":
  sys.exit(main())
