"""The cluster that a script has started with cluster.sh: asking it, and moving its shards."""

import binascii
import collections.abc
import dataclasses
import itertools
import json
import os
import shlex
import signal
import subprocess
import time

from processes import Wrong, run, wait_for

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "../../.."))
SLOTS = 16384
# How often a move under way is looked at: each look is a process, and has its share of the machine.
LOOK_SECONDS = 0.05


def clock() -> int:
  """Nanoseconds of the clock that the load generators write down."""
  return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


def sleep_until(moment: int) -> None:
  time.sleep(max(0, moment - clock()) / 1e9)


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


class Unavailable(Wrong):
  """The cluster does not start."""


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
  """The cluster that these variables describe: SHARDKV_CLUSTER_DIR, its folder, and others."""

  def __init__(
    self, environment: collections.abc.MutableMapping[str, str] = os.environ
  ) -> None:
    self.environment = environment
    self.base = int(environment["SHARDKV_PORT_BASE"])
    self.bin = environment["SHARDKV_BIN"]
    self.folder = environment["SHARDKV_CLUSTER_DIR"]
    self.client = os.path.join(self.bin, "shardkv-cli")

  def control(self, *arguments: str, check: bool = True) -> str:
    """Runs cluster.sh."""
    script = os.path.join(ROOT, "scripts", "cluster.sh")
    return run(script, *arguments, check=check, environment=self.environment)

  def begin(self, *arguments: str) -> None:
    """Starts a new cluster in the place of the one before."""
    try:
      self.control("up", "--detach", "--fresh", *arguments)
    except Wrong as problem:
      raise Unavailable(str(problem)) from None
    # Where the controllers are, and by which certificates they are spoken to.
    for line in self.control("env").splitlines():
      name, _, value = shlex.split(line)[1].partition("=")
      self.environment[name] = value

  def peer(self, group: int, number: int) -> str:
    return f"127.0.0.1:{self.base + 10 * group + number}"

  def redis(self, groups: tuple[int, ...] = (1, 2)) -> list[str]:
    """Where clients of Redis are served."""
    return [f"127.0.0.1:{self.base + 200 + 10 * group + number}"
            for number in (1, 2, 3) for group in groups]

  def cli(self, *arguments: str, check: bool = True) -> str:
    return run(self.client, *arguments, check=check, environment=self.environment)

  def refusal(self, code: int, *arguments: str) -> str:
    """All that shardkv-cli says when it ends with this code, as it has to."""
    done = subprocess.run(
      [self.client, *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
      stderr=subprocess.STDOUT, text=True, check=False, env=self.environment)
    if done.returncode != code:
      raise Wrong(f"{arguments} ended with {done.returncode} instead of {code}: {done.stdout}")
    return done.stdout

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
    newest = max(leads, key=lambda one: one["term"])
    number = int(newest["address"].rpartition(":")[2]) - self.base - 10 * group
    return f"g{group}n{number}" if group else f"c{number}"

  def wait_leader(self, group: int, seconds: float = 60) -> str:
    return wait_for(lambda: self.leader(group), seconds,
                    f"nobody leads group {group} for {seconds:.0f} s", LOOK_SECONDS)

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

  def ask_move(self, shard: int, to: int, seconds: float = 30) -> None:
    """Gives the command; one that cannot be answered now is given again."""
    end = time.monotonic() + seconds
    while True:
      try:
        self.cli("move", str(shard), str(to))
        return
      except Wrong:
        if time.monotonic() > end:
          raise
        time.sleep(LOOK_SECONDS)

  def wait_moved(self, shard: int, to: int, seconds: float) -> None:
    self.wait_settled(seconds, lambda: self.owner(shard) == to)

  def move(self, shard: int, to: int, seconds: float = 3600) -> Move:
    begin = clock()
    self.ask_move(shard, to)
    self.wait_moved(shard, to, seconds)
    return Move(shard, to, begin, clock())
