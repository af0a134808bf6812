"""A cluster of scripts/cluster.sh: starting it, asking it, and moving its shards."""

import binascii
import collections.abc
import dataclasses
import itertools
import json
import os
import pathlib
import re
import shlex
import signal
import time
import typing
import urllib.request

from processes import BIN, PATIENCE, ROOT, Command, Wrong, wait_for
from resp import Address, Connection

SLOTS = 16384
# How often a move under way is looked at: each look is a process, and has its share of the machine.
LOOK_SECONDS = 0.05


def clock() -> int:
  """Nanoseconds of the clock that the load generators write down."""
  return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


def slot(key: bytes) -> int:
  """Redis Cluster's slot of a key, or of its {tag}."""
  opening = key.find(b"{")
  closing = key.find(b"}", opening + 1)
  if opening >= 0 and closing > opening + 1:
    key = key[opening + 1 : closing]
  return binascii.crc_hqx(key, 0) % SLOTS


def shard_of(key: str, shards: int) -> int:
  return slot(key.encode()) * shards // SLOTS


def tag_in(shard: int, shards: int, number: int = 0) -> str:
  """A hash tag whose keys are in the shard; another one for each number."""
  tags = (tag for tag in map(str, itertools.count()) if shard_of(tag, shards) == shard)
  return next(itertools.islice(tags, number, None))


@dataclasses.dataclass
class Move:
  """A move that is over; the moments are those of `clock`."""

  shard: int
  to: int
  begin: int
  end: int

  @property
  def seconds(self) -> float:
    return (self.end - self.begin) / 1e9


class Store:
  """The cluster that these variables describe: SHARDKV_CLUSTER_DIR, its folder, and others. Its
  nodes are named c1, c2, g1n1 and so on."""

  def __init__(self, environment: collections.abc.MutableMapping[str, str]) -> None:
    self.environment = environment
    self.base = int(environment["SHARDKV_PORT_BASE"])
    self.bin = environment["SHARDKV_BIN"]
    self.folder = environment["SHARDKV_CLUSTER_DIR"]
    self.client = os.path.join(self.bin, "shardkv-cli")
    self.control = Command(f"{ROOT}/scripts/cluster.sh", environment=environment)
    self.cli = Command(self.client, environment=environment)
    # For requests that have to succeed: only a cluster that has failed takes so long.
    self.patient = self.cli.plus("--timeout", f"{PATIENCE:.0f}s")

  @classmethod
  def at(cls, folder: os.PathLike[str], base: int) -> typing.Self:
    return cls(dict(
      os.environ, SHARDKV_CLUSTER_DIR=str(folder), SHARDKV_PORT_BASE=str(base),
      # Released programs cannot start a cluster by themselves.
      SHARDKV_LOCAL_BIN=BIN,
      # Where a restore records its progress.
      XDG_STATE_HOME=f"{folder}-state"))

  def start(
    self, groups: int = 2, routing: str | None = None, controllers: int = 3, replicas: int = 3,
    shards: int = 64, programs: str | None = None, **settings: str,
  ) -> typing.Self:
    """Starts a new cluster in the place of the one before. The routing is `redirect` by
    default, `programs` is the folder of other programs, and `memory_max="1GiB"` stands for
    SHARDKV_MEMORY_MAX."""
    for name, value in (settings | ({"redis_routing": routing} if routing else {})).items():
      self.environment[f"SHARDKV_{name.upper()}"] = value
    said = self.control.expect(
      0, "", "up", "--detach", "--fresh", "--groups", groups, "--controllers", controllers,
      "--replicas", replicas, "--shards", shards,
      SHARDKV_BIN=programs or self.environment["SHARDKV_BIN"])
    if not programs and (misspelt := re.search(".*unknown variable.*", said + self.logs())):
      raise Wrong(misspelt[0])
    return self.find()

  def find(self) -> typing.Self:
    """Learns where the controllers are, and which certificates clients need."""
    for line in self.control("env").splitlines():
      name, _, value = shlex.split(line)[1].partition("=")
      self.environment[name] = value
    return self

  @staticmethod
  def nodes(*groups: int) -> list[str]:
    """The names in these groups of three, with the first node of each group first."""
    return [f"g{group}n{number}" if group else f"c{number}"
            for number in (1, 2, 3) for group in groups]

  def port(self, node: str) -> int:
    """That for other nodes and native clients."""
    return self.base + int(node[-1]) + (10 * int(node[1]) if node[0] == "g" else 0)

  def peer(self, node: str) -> str:
    return f"127.0.0.1:{self.port(node)}"

  def http_address(self, node: str) -> Address:
    return "127.0.0.1", self.port(node) + 100

  def own_http_address(self, node: str) -> Address:
    """One that no other node shares."""
    return self.http_address(node)

  def redis_address(self, node: str) -> Address:
    return "127.0.0.1", self.port(node) + 200

  def redis(self, groups: tuple[int, ...] = (1, 2)) -> list[str]:
    """The Redis ports of these groups, as HOST:PORT."""
    return ["{}:{}".format(*self.redis_address(node)) for node in self.nodes(*groups)]

  def connect(self, node: str = "g1n1") -> Connection:
    return Connection(self.redis_address(node), PATIENCE)

  def http(self, node: str, path: str, body: bytes | None = None) -> bytes:
    """GET, or PUT with a body."""
    url = "http://{}:{}{}".format(*self.own_http_address(node), path)
    request = urllib.request.Request(url, body, method="GET" if body is None else "PUT")
    with urllib.request.urlopen(request, timeout=PATIENCE) as response:
      return bytes(response.read())

  def node_status(self, node: str) -> dict:
    return json.loads(self.http(node, "/status"))

  def metric(self, node: str, pattern: str) -> float:
    """The value of the first metric that matches."""
    return float(re.findall(rf"(?m)^{pattern}\S* (\S+)$", self.http(node, "/metrics").decode())[0])

  def data(self, node: str) -> str:
    return os.path.join(self.folder, node, "data")

  def logs(self) -> str:
    logs = pathlib.Path(self.folder).glob("*/log*")
    return "".join(log.read_text(errors="replace") for log in logs)

  def crashes(self) -> list[str]:
    """The lines of the logs in which Swift's runtime reports one."""
    return re.findall(r".*(?:Fatal error|\*\*\* Signal \d+|Program crashed).*", self.logs())

  def process(self, node: str) -> int:
    with open(os.path.join(self.folder, node, "pid"), encoding="ascii") as file:
      return int(file.read().split()[0])

  def kill(self, *nodes: str) -> None:
    """As kill -9 does, at once; cluster.sh waits for their end when it starts them again."""
    for node in nodes:
      os.kill(self.process(node), signal.SIGKILL)

  def status(self) -> dict:
    """What `status --json` says; {} if it says nothing now."""
    try:
      return json.loads(self.cli("status", "--json", check=False))
    except ValueError:
      return {}

  def owners(self) -> list[int]:
    """The group of each shard."""
    return [one["group"] for one in json.loads(self.cli("query", "--json"))["shards"]]

  def owner(self, shard: int) -> int:
    return self.owners()[shard]

  def tag_of(self, group: int) -> str:
    """A hash tag, with its braces, of keys that this group has."""
    owners = self.owners()
    return f"{{{tag_in(owners.index(group), len(owners))}}}"

  def replicas(self, group: int) -> list[dict]:
    """What `status --json` says of the replicas of a group; 0 are the controllers."""
    found = [one for one in self.status().get("groups", []) if one["group"] == group]
    return found[0]["replicas"] if found else []

  def leader(self, group: int) -> str | None:
    """The name of the node that leads a group, if one does."""
    leads = [one for one in self.replicas(group) if one.get("role") == "leader"]
    if not leads:
      return None
    # One that was cut off or paused may not know yet that another leads.
    return self.node_at(max(leads, key=lambda one: one["term"])["address"], group)

  def node_at(self, address: str, group: int) -> str:
    number = int(address.rpartition(":")[2]) - self.base - 10 * group
    return f"g{group}n{number}" if group else f"c{number}"

  def wait_leader(self, group: int, seconds: float = 60) -> str:
    return wait_for(lambda: self.leader(group), seconds,
                    f"nobody leads group {group} for {seconds:.0f} s", LOOK_SECONDS)

  def wait_fresh_leader(self, group: int) -> str:
    """The leader, when all three replicas lack so little that each could lead at once."""

    def find() -> str | None:
      fresh = [one for one in self.replicas(group) if one.get("role") == "leader" or (
        one.get("role") == "follower" and one["lag"] < 1000)]
      return self.leader(group) if len(fresh) == 3 else None

    return wait_for(find, PATIENCE, f"group {group} lacks a replica", LOOK_SECONDS)

  def bounce(self, *nodes: str, seconds: float = 1) -> None:
    """Kills nodes, and starts them again after so long."""
    self.kill(*nodes)
    time.sleep(seconds)
    self.control("start", *nodes)

  def processes(self) -> dict[str, int]:
    """The process of each node that runs."""
    rows = [line.split() for line in self.control("status").splitlines()]
    return {row[0]: int(row[4]) for row in rows if row[2:4] == ["up", "pid"]}

  def shard_bytes(self, shard: int) -> int:
    """Bytes of the keys and values of a shard, as its owner counts them."""
    return max(
      (one["bytes"] for group in self.status().get("groups", []) for one in group["shards"]
       if one["shard"] == shard), default=0)

  def is_settled(self) -> bool:
    """Whether nothing moves, and every group's leader has heard of the newest configuration."""
    status = self.status()
    members = [group for group in status.get("groups", []) if group["group"] and group["member"]]
    return bool(members) and not status["moves"] and all(
      group["leader"] and int(group["configuration"]) >= int(status["configuration"])
      for group in members)

  def wait_settled(
    self, seconds: float, is_so: collections.abc.Callable[[], bool] = lambda: True
  ) -> None:
    """Waits until nothing is under way any more, and something else is so, too."""
    wait_for(lambda: self.is_settled() and is_so(), seconds,
             lambda: f"shards still move after {seconds:.0f} s: {self.status().get('moves')}",
             LOOK_SECONDS)

  def ask_move(self, shard: int, to: int) -> None:
    """Gives the command; one that cannot be answered now is given again."""
    self.cli.wait_for("", "move", shard, to)

  def wait_moved(self, shard: int, to: int, seconds: float) -> None:
    self.wait_settled(seconds, lambda: self.owner(shard) == to)

  def move(self, shard: int, to: int, seconds: float = 3600) -> Move:
    begin = clock()
    self.ask_move(shard, to)
    self.wait_moved(shard, to, seconds)
    return Move(shard, to, begin, clock())
