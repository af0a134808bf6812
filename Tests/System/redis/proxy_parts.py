"""What clients of a proxy do while something happens to the cluster behind it."""

import collections
import collections.abc
import signal
import time
import typing

from ledger import Increments
from load import Load
from processes import Wrong
from real_cluster import NODE_TIMEOUT_MS, RealCluster, Server, check
from resp import Address, Connection, Reply, request

CLIENTS = 8
# Within which all clients have to go on after a master was elected.
BACK_SECONDS = 2.0
# Messages that subscribers may miss when their node is killed; there is one each 5 ms.
GAP_MAX = 40


class Cluster(typing.Protocol):
  """What the parts need of a cluster. Only itself knows what its nodes are."""

  may_lose: bool
  judge: Server

  @property
  def endpoints(self) -> list[str]: ...
  def close(self) -> None: ...
  def settle(self, seconds: float = ...) -> None: ...
  def masters(self) -> list[typing.Any]: ...
  def wait_replaced(self, victim: typing.Any, seconds: float = ...) -> float: ...
  def slot(self, key: str) -> int: ...
  def owner(self, slot: int) -> typing.Any: ...
  def migrate(self, slot: int, to: typing.Any, pause: float = ...) -> None: ...
  def keys_of(self, victim: typing.Any, count: int) -> collections.abc.Iterator[str]: ...


class Counter:
  """A client that adds to a key of its own and reads it."""

  def __init__(self, address: Address, key: str, load_errors: collections.Counter[str]) -> None:
    self.connection = Connection(address, 15)
    self.ledger = Increments(key)
    self.errors = load_errors
    # When the latest write was acknowledged.
    self.acknowledged_at = 0.0

  def step(self) -> None:
    self.ledger.sent()
    answer = self.connection.ask("INCR", self.ledger.name)
    if answer.kind == ":":
      self.ledger.acknowledged()
      self.acknowledged_at = time.monotonic()
      self.judge(answer.content)
    else:
      self.errors[answer.content.decode()[:60]] += 1
      if b"unknown" not in answer.content:
        self.ledger.refused()
    answer = self.connection.ask("GET", self.ledger.name)
    if answer.kind == "-":
      raise Wrong(f"a read is answered with {answer}")

  def judge(self, value: int) -> None:
    """Redis may lose what it has acknowledged, when a master dies; nothing may come twice."""
    for fault in self.ledger.judge(value):
      if fault.kind == "doubled":
        raise Wrong(fault.text)
      self.errors[fault.kind] += 1


def failover(address: Address, cluster: Cluster) -> None:
  """A master is killed, and another one frozen; every client has a key there."""
  for number in (signal.SIGKILL, signal.SIGSTOP):
    errors: collections.Counter[str] = collections.Counter()
    victim = cluster.masters()[0]
    counters = [Counter(address, f"{name}{number}", errors)
                for name in cluster.keys_of(victim, CLIENTS)]
    with Load(*(counter.step for counter in counters)) as load:
      time.sleep(0.5)
      begin = time.monotonic()
      victim.signal(number)
      elected = cluster.wait_replaced(victim)
      while (back := min(counter.acknowledged_at for counter in counters)) < elected:
        if time.monotonic() > elected + BACK_SECONDS:
          raise Wrong(f"{BACK_SECONDS} s after the election a client still waits")
        time.sleep(0.005)
      time.sleep(0.5)
    allowed = ["outcome unknown", *(["lost"] if cluster.may_lose else [])]
    strange = [text for text in errors if not any(word in text for word in allowed)]
    # Each client had one write under way.
    if strange or sum(errors.values()) > 2 * CLIENTS:
      raise Wrong(f"after {number.name} to a master: {dict(errors)}")
    print(f"failover: {number.name}, another master after {elected - begin:.2f} s, all clients go "
          f"on {back - elected:.2f} s later; {load.count} steps, {dict(errors) or 'no error'}")
    victim.kill()
    victim.start()
    cluster.settle()


def reshard(address: Address, cluster: Cluster) -> None:
  """A slot goes from master to master, with its keys, while clients use them."""
  errors: collections.Counter[str] = collections.Counter()
  counters = [Counter(address, f"{{t}}counter{number}", errors) for number in range(CLIENTS)]
  several = Connection(address, 15)
  slot = cluster.slot("{t}")

  def ask_for_several() -> None:
    answer = several.ask("MGET", *(counter.ledger.name for counter in counters))
    if answer.kind != "*":
      raise Wrong(f"MGET is answered with {answer}")

  for counter in counters:
    counter.step()
  with Load(ask_for_several, *(counter.step for counter in counters)) as load:
    for round_number in range(6):
      owner = cluster.owner(slot)
      others = [server for server in cluster.masters() if server != owner]
      cluster.migrate(slot, others[round_number % len(others)], pause=0.2)
  if errors:
    raise Wrong(f"while a slot moved: {dict(errors)}")
  for counter in counters:
    value = int(counter.connection.ask("GET", counter.ledger.name).content)
    if value != counter.ledger.acks:
      raise Wrong(f"{counter.ledger.name} is {value} after {counter.ledger.acks} increments")
  print(f"reshard: {load.count} steps without an error, the longest took {load.longest:.2f} s")


def watch(address: Address, cluster: Cluster) -> None:
  """Clients add to one key by WATCH, GET, MULTI, SET and EXEC, while its slot moves."""
  done = [0] * CLIENTS

  def writer(number: int) -> collections.abc.Callable[[], None]:
    connection = Connection(address, 15)

    def step() -> None:
      check(connection.ask("WATCH", "{w}sum"))
      value = int(connection.ask("GET", "{w}sum").content or 0)
      connection.ask("MULTI")
      connection.ask("SET", "{w}sum", value + 1)
      answer = connection.ask("EXEC")
      if answer.kind == "-":
        raise Wrong(f"EXEC is answered with {answer}")
      done[number] += answer.content is not None

    return step

  connection = Connection(address, 15)
  slot = cluster.slot("{w}")
  with Load(*(writer(number) for number in range(CLIENTS))) as load:
    for _ in range(3):
      time.sleep(0.5)
      owner = cluster.owner(slot)
      cluster.migrate(slot, next(each for each in cluster.masters() if each != owner), 0.1)
  value = int(connection.ask("GET", "{w}sum").content)
  if value != sum(done):
    raise Wrong(f"the sum is {value} after {sum(done)} transactions")
  print(f"watch: {sum(done)} of {load.count} transactions were carried out, and no update was lost")


def blocking(address: Address, _cluster: RealCluster) -> None:
  """Every other client that waits for an element goes away before there is one."""
  waiting = [Connection(address, 15) for _ in range(2 * CLIENTS)]
  for connection in waiting:
    connection.send(request("BLPOP", "queue", 0))
  time.sleep(0.3)
  for connection in waiting[::2]:
    connection.close()
  time.sleep(0.3)
  writer = Connection(address, 15)
  for number in range(CLIENTS):
    check(writer.ask("RPUSH", "queue", number))
  found = []
  for connection in waiting[1::2]:
    answer = connection.receive(time.monotonic() + 5)
    if answer is None:
      raise Wrong("a client that waits gets no element")
    found.append(int(answer[0].content[1].content))
  if sorted(found) != list(range(CLIENTS)):
    raise Wrong(f"elements {found} came of {CLIENTS}")
  print(f"blocking: {CLIENTS} elements went to the clients that were still there")


def subscriptions(address: Address, cluster: RealCluster) -> None:
  """Subscribers in both versions of the protocol, before and after a master is killed."""
  writer = Connection(address, 15)
  for version in (2, 3):
    subscriber = Connection(address, 15)
    subscriber.ask("HELLO", version)
    subscriber.send(request("SUBSCRIBE", "a", "b") + request("PSUBSCRIBE", "p*")
                    + request("SSUBSCRIBE", "s1") + request("SSUBSCRIBE", "s2"))
    told = [texts(subscriber) for _ in range(5)]
    # Those of different slots are confirmed by different nodes, in any order.
    names, counts = (sorted(str(each[place]) for each in told) for place in (1, 2))
    if names != ["a", "b", "p*", "s1", "s2"] or counts != ["1", "1", "2", "2", "3"]:
      raise Wrong(f"SUBSCRIBE is answered with {told}")
    hear(writer, subscriber)
    victim, other = cluster.masters()[:2]
    gap(address, next(cluster.keys_of(victim, 1)), victim, other)
    time.sleep(NODE_TIMEOUT_MS / 1_000)
    cluster.settle()
    time.sleep(1)
    hear(writer, subscriber)
    subscriber.send(request("UNSUBSCRIBE") + request("PUNSUBSCRIBE") + request("SUNSUBSCRIBE"))
    if len([texts(subscriber) for _ in range(5)]) != 5 or subscriber.ask("PING").content != b"PONG":
      raise Wrong("a client cannot leave Pub/Sub")
    subscriber.close()
    victim.start()
    cluster.settle()
  print("subscriptions: all messages came, also after kill -9 of masters")


def gap(address: Address, channel: str, victim: Server, other: Server) -> None:
  """Kills the node of a channel while another one publishes there."""
  subscriber, writer = Connection(address, 15), Connection(other.address, 5)
  subscriber.ask("SUBSCRIBE", channel)
  count = 200
  for number in range(count):
    if number == count // 2:
      victim.kill()
    check(writer.ask("PUBLISH", channel, number))
    time.sleep(0.005)
  found = set()
  while answer := subscriber.receive(time.monotonic() + 0.5):
    found.add(int(answer[0].content[2].content))
  if len(found) < count - GAP_MAX:
    raise Wrong(f"{count - len(found)} of {count} messages are missed when a node is killed")
  subscriber.close()


def hear(writer: Connection, subscriber: Connection) -> None:
  """Whether what is published arrives."""
  check(writer.ask("PUBLISH", "a", "1"))
  check(writer.ask("PUBLISH", "p5", "2"))
  check(writer.ask("SPUBLISH", "s1", "3"))
  check(writer.ask("SPUBLISH", "s2", "4"))
  found = [texts(subscriber) for _ in range(4)]
  wanted = [["message", "a", "1"], ["pmessage", "p*", "p5", "2"], ["smessage", "s1", "3"],
            ["smessage", "s2", "4"]]
  if sorted(map(str, found)) != sorted(map(str, wanted)):
    raise Wrong(f"subscribers are told {found}")


def texts(connection: Connection) -> list[object]:
  """The next message, as words and numbers."""
  found = connection.receive(time.monotonic() + 5)
  if found is None or not isinstance(found[0].content, list):
    raise Wrong(f"instead of a message comes {found}")
  return [plain(element) for element in found[0].content]


def plain(reply: Reply) -> object:
  return reply.content.decode() if isinstance(reply.content, bytes) else reply.content
