"""Random commands through the proxy for Redis are answered as by one server that is alone."""

import itertools
import random
import time

import pytest

import conda
from commands import KEYED, SPANNING, Commands, Request
from load import Load
from processes import LUA
from redis_backends import StoreCluster, each_cluster
from redis_servers import Server
from replies import Judge
from resp import Connection, Reply, request
from stories import upsets_redis

pytestmark = pytest.mark.needs("redis-server", "redis-cli", LUA)

# The proxy takes them from clients that know clusters; Redis refuses them if it is alone.
OF_CLUSTERS = {b"readonly", b"readwrite", b"asking"}
# Answers that differ from server to server, or by the moment.
UNLIKE = {b"lolwut", b"function", b"memory", b"wait", b"client"}
TAGS = [b"{%d}" % number for number in range(12)]
NAMES = (*KEYED, "counts", "plain", "proxied")


class Requests:
  """From a seed, of the commands that are served."""

  def __init__(self, seed: str, backend) -> None:
    self.commands = Commands(seed, int(time.time()))
    self.served = backend.commands() if isinstance(backend, StoreCluster) else None
    self.random = self.commands.random

  def is_served(self, request: Request) -> bool:
    """A cluster has one database."""
    name = request[0].lower().decode()
    if upsets_redis(request, is_first=False, is_newest=False):
      return False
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


@pytest.fixture
def connect_to_both(backend, connect_to_proxy, folder, ports):
  """Returns a function that connects to the proxy and to the single server, and empties both."""
  limit = "16mb" if isinstance(backend, StoreCluster) else "512mb"
  program = conda.server(conda.REDIS_7) if isinstance(backend, StoreCluster) else "redis-server"
  judge = Server(folder, next(ports), "--proto-max-bulk-len", limit, program=program)

  def connect():
    sides = [connect_to_proxy(), Connection(judge.address, 10)]
    for side in sides:
      side.ask_all([("FLUSHALL",)])
    return sides

  return connect


@each_cluster
def test_commands_alone_and_in_pipelines_in_resp2_and_resp3(backend, connect_to_both, size, seed):
  for number in range(size(2, 70)):
    source, sides = Requests(f"{seed}:{number}", backend), connect_to_both()
    for side in sides:
      side.ask("HELLO", 2 + number % 2)
    for _ in range(200):
      compare(sides, [
        one for _ in range(source.random.choice([1, 1, 3, 20]))
        for one in (source.transaction() if source.random.random() < 0.05 else [source.next()])
      ], source.commands)


@each_cluster
def test_commands_while_the_slots_of_their_keys_move(backend, connect_to_both, size, seed):
  source, sides = Requests(f"{seed}:moving", backend), connect_to_both()
  chooser = random.Random(seed)

  def move():
    slot = backend.slot(chooser.choice(TAGS).decode())
    owner = backend.owner(slot)
    backend.migrate(slot, chooser.choice([one for one in backend.masters() if one != owner]), 0.05)

  with Load(move) as moves:
    for number in itertools.count():
      if moves.failures or (number >= size(1000, 5000) and moves.count >= 3):
        break
      # A slot that moves counts as a change for WATCH.
      requests = source.transaction(watches=False) if number % 20 == 0 else [source.next()]
      # Keys on the move are counted at both nodes, or none.
      if requests[0][0].lower() not in (b"dbsize", b"keys", b"memory"):
        compare(sides, requests, source.commands, is_pipeline=False)


def compare(sides, requests: list[Request], commands: Commands, is_pipeline: bool = True) -> None:
  """Sends requests to both: in one piece, or each after the answer to the one before."""
  for side in sides if is_pipeline else ():
    side.send(b"".join(request(*words) for words in requests))
  queued: list[Request] = []
  for words in requests:
    for side in () if is_pipeline else sides:
      side.send(request(*words))
    found = [side.receive(time.monotonic() + 10) for side in sides]
    assert found[0] and found[1], words
    ours, theirs = found[0][0], found[1][0]
    if theirs.content == b"QUEUED":
      queued.append(words)
    assert found[0][1] == found[1][1] or is_like(words, queued, ours, theirs), words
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
