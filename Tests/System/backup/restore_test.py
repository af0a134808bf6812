"""A backup is restored into a cluster with other groups and shards while replicas are killed.

Makes a backup of 2 groups with 64 shards while clients transfer amounts between keys, and restores
it again and again into 3 groups with 16 shards. Meanwhile one, two or all replicas of a group are
killed (kill -9) and started again, or the command itself is killed and run again. Each time, every
key, version and deadline must be right, and the sum of all amounts must be unchanged. Then damaged,
truncated and mixed backups must be refused, with the file and byte of the fault.

The last line begins with PASS or FAIL (exit code 1).
"""

import argparse
import hashlib
import http.client
import os
import random
import shutil
import signal
import subprocess
import threading
import time
import typing

from processes import PATIENCE, Wrong, wait_for
from resp import OK, Connection, Reply, request
from store import Store
from trial import Trial

# Money moves between two accounts of a tag, so their sum never changes.
TAGS = 50
BALANCE = 1000
VALUE_BYTES = 700
# So that a restore lasts long enough for something to happen meanwhile.
RESTORE_SECONDS = 3
PIPELINE = 500
SCRIPT = b"return 1"
# Keys whose time is over before the restore, and how long they live at first.
PASSING = [f"passing{number}" for number in range(200)]
PASSING_SECONDS = 5


class Found(typing.NamedTuple):
  """A key as clients see it; the deadline is -1 without one."""

  value: bytes
  version: int
  deadline: int


class Cluster(Store):
  """One of several, in a folder of its own."""

  def __init__(self, trial: Store, name: str, port: int, groups: int, shards: int) -> None:
    super().__init__(dict(
      os.environ, SHARDKV_CLUSTER_DIR=os.path.join(trial.folder, name),
      SHARDKV_PORT_BASE=str(port), SHARDKV_REDIS_ROUTING="proxy",
      # Where a restore writes down how far it is.
      XDG_STATE_HOME=os.path.join(trial.folder, "state")))
    self.groups = groups
    self.begin("--groups", str(groups), "--shards", str(shards))

  def connect(self) -> Connection:
    return Connection(("127.0.0.1", self.base + 211), seconds=60)

  def find(self, keys: list[str]) -> dict[str, Found | None]:
    """All that clients can see of these keys."""
    link = http.client.HTTPConnection("127.0.0.1", self.base + 111, timeout=60)
    values: list[tuple[bytes, int] | None] = []
    for key in keys:
      link.request("GET", f"/v1/kv/{key}")
      answer = link.getresponse()
      body = answer.read()
      if answer.status not in (200, 404):
        raise Wrong(f"{key}: {answer.status} {body!r}")
      version = int(answer.getheader("X-Shardkv-Version") or 0)
      values.append((body, version) if answer.status == 200 else None)
    link.close()
    ends = ask(self.connect(), [("PEXPIRETIME", key) for key in keys])
    return {key: value and Found(*value, end.content)
            for key, value, end in zip(keys, values, ends, strict=True)}


def ask(link: Connection, requests: list[tuple]) -> list[Reply]:
  """The answers to many requests."""
  replies = []
  for start in range(0, len(requests), PIPELINE):
    part = requests[start : start + PIPELINE]
    link.send(b"".join(request(*one) for one in part))
    for one in part:
      found = link.receive(time.monotonic() + 60)
      if found is None or found[0].kind == "-":
        raise Wrong(f"{one[:2]} was answered with {found}")
      replies.append(found[0])
  return replies


class Transfers(threading.Thread):
  """Moves money between the accounts of each tag until it is told to stop."""

  def __init__(self, cluster: Cluster) -> None:
    super().__init__(daemon=True)
    self.link, self.is_over, self.count = cluster.connect(), False, 0
    ask(self.link, [("MSET", f"{{{tag}}}a", BALANCE, f"{{{tag}}}b", 0) for tag in range(TAGS)])

  def run(self) -> None:
    while not self.is_over:
      tag, amount = self.count % TAGS, self.count % 7
      ask(self.link, [("MULTI",), ("DECRBY", f"{{{tag}}}a", amount),
                      ("INCRBY", f"{{{tag}}}b", amount), ("EXEC",)])
      self.count += 1


def fill(cluster: Cluster, count: int, chance: random.Random) -> list[str]:
  """Writes keys that do not change any more: some were changed before, some have a deadline that no
  test lives to see."""
  keys = [f"key{number}" for number in range(count)]
  late = int(time.time() * 1000) + 30 * 86_400_000
  requests: list[tuple] = []
  for number, key in enumerate(keys):
    requests.append(("SET", key, chance.randbytes(chance.randint(0, VALUE_BYTES))))
    requests += [("APPEND", key, "+")] * (number % 4)
    if number % 10 == 5:
      requests.append(("PEXPIREAT", key, late + number))
  ask(cluster.connect(), requests)
  return keys


def back_up(cluster: Cluster, path: str) -> None:
  """Makes a backup with keys that are there, and whose time is over when this returns."""
  link, seconds = cluster.connect(), PASSING_SECONDS
  while True:
    end = time.time() + seconds
    ask(link, [("SET", key, "x", "PXAT", int(end * 1000)) for key in PASSING])
    cluster.cli("backup", path)
    if time.time() < end:
      break
    # It took so long that they may not be in it.
    shutil.rmtree(path)
    seconds *= 4
  wait_expired(cluster)


def wait_expired(cluster: Cluster) -> None:
  """Keys go by the clock of their group, which may be a little behind that of the machine."""
  link, asked = cluster.connect(), [("EXISTS", key) for key in PASSING]
  wait_for(lambda: not any(one.content for one in ask(link, asked)), PATIENCE,
           f"keys are there {PATIENCE} s after their time was over")


class Restore:
  """Restores once, kills something meanwhile, and judges what there is then."""

  def __init__(self, target: Cluster, backup: str, chance: random.Random) -> None:
    self.target, self.backup, self.chance = target, backup, chance
    size = sum(file.stat().st_size for file in os.scandir(backup))
    rate = str(size // RESTORE_SECONDS)
    self.command = [target.client, "restore", backup, "--rate", rate]
    self.story = ""

  def begin(self) -> subprocess.Popen:
    return subprocess.Popen(
      self.command, env=self.target.environment, stdin=subprocess.DEVNULL,
      stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

  def run(self) -> None:
    process = self.begin()
    time.sleep(self.chance.uniform(0.3, RESTORE_SECONDS))
    group, count = self.chance.randint(1, self.target.groups), self.chance.randint(0, 3)
    if count:
      nodes = [f"g{group}n{number}" for number in self.chance.sample((1, 2, 3), count)]
      self.target.kill(*nodes)
      time.sleep(self.chance.uniform(0, 2))
      self.target.control("start", *nodes)
    else:
      process.send_signal(self.chance.choice((signal.SIGKILL, signal.SIGINT)))
    self.story = " ".join(nodes) if count else "the command"
    for _ in range(5):
      message = process.communicate()[1]
      if process.returncode == 0:
        return
      # The signal may come before the program listens to signals.
      if process.returncode not in (-signal.SIGKILL, -signal.SIGINT, 69, 130):
        raise Wrong(f"restore ended with {process.returncode}: {message}")
      self.story += f", again after {process.returncode}"
      process = self.begin()
    raise Wrong("restore does not come to its end")


def judge(cluster: Cluster, expected: dict[str, Found | None]) -> None:
  wait_expired(cluster)
  found = cluster.find(list(expected))
  wrong = [key for key, value in expected.items() if found[key] != value]
  if wrong:
    raise Wrong(f"{len(wrong)} keys are not as they were: {wrong[0]} was {expected[wrong[0]]} "
                f"and is {found[wrong[0]]}")
  accounts = [("MGET", f"{{{tag}}}a", f"{{{tag}}}b") for tag in range(TAGS)]
  for tag, reply in enumerate(ask(cluster.connect(), accounts)):
    balances = [int(one.content) for one in reply.content]
    if sum(balances) != BALANCE:
      raise Wrong(f"the accounts of tag {tag} have {balances}, which is not {BALANCE}")


def refuse(target: Cluster, backup: str, other: str) -> None:
  """Damaged, cut and mixed backups end with 65, name file and byte, and store nothing."""
  parts = sorted(name for name in os.listdir(backup) if name.endswith(".skb"))
  part = max(parts, key=lambda name: os.path.getsize(os.path.join(backup, name)))
  ask(target.connect(), [("FLUSHALL",)])
  for kind in ("damaged", "cut", "mixed"):
    copy = backup + "-" + kind
    shutil.copytree(backup, copy)
    path = os.path.join(copy, part)
    if kind == "mixed":
      shutil.copy(os.path.join(other, part), path)
    else:
      with open(path, "r+b") as file:
        place = os.path.getsize(path) // 2
        file.seek(place)
        byte = file.read(1)
        file.seek(place)
        if kind == "cut":
          file.truncate()
        else:
          file.write(bytes([byte[0] ^ 1]))
    message = target.refusal(65, "restore", copy)
    if part not in message or "byte" not in message:
      raise Wrong(f"a {kind} backup is refused without file and byte: {message}")
    print(f"  {kind}: {message.strip().splitlines()[0]}")
    shutil.rmtree(copy)
  if ask(target.connect(), [("DBSIZE",)])[0].content:
    raise Wrong("something of a refused backup was stored")


def leave_out_scripts(target: Cluster, backup: str) -> None:
  """A restore by prefix has only keys, and says what it leaves out."""
  message = target.refusal(0, "restore", backup, "--prefix", "key")
  known = ask(target.connect(), [("SCRIPT", "EXISTS", hashlib.sha1(SCRIPT).hexdigest())])[0].content
  if known[0].content or "1 script or library of functions was not restored" not in message:
    raise Wrong(f"a restore by prefix says nothing of the script that it leaves out: {message}")


def work(trial: Store, options: argparse.Namespace) -> int:
  clusters: list[Cluster] = []
  try:
    restore_all(trial, options, clusters)
  except (OSError, ValueError) as problem:
    raise Wrong(str(problem)) from None
  finally:
    for cluster in clusters:
      cluster.control("down")
  print(f"PASS: {options.times} restores, every key, version and deadline as it was")
  return 0


def restore_all(trial: Store, options: argparse.Namespace, clusters: list[Cluster]) -> None:
  chance = random.Random(options.seed)
  clusters.append(Cluster(trial, "old", trial.base, groups=2, shards=64))
  clusters.append(Cluster(trial, "new", trial.base + 300, groups=3, shards=16))
  source, target = clusters
  keys = fill(source, options.keys, chance)
  ask(source.connect(), [("SCRIPT", "LOAD", SCRIPT)])
  transfers = Transfers(source)
  transfers.start()
  backup = os.path.join(trial.folder, "backup")
  back_up(source, backup)
  source.cli("backup", backup + "-other")
  transfers.is_over = True
  transfers.join()
  expected = source.find(keys)
  print(f"{len(keys)} keys, {len(PASSING)} that are over, and {transfers.count} transfers",
        flush=True)
  for number in range(options.times):
    if ask(target.connect(), [("FLUSHALL",)]) != [OK]:
      raise Wrong("FLUSHALL was refused")
    restore = Restore(target, backup, chance)
    begin = time.monotonic()
    restore.run()
    seconds = time.monotonic() - begin
    judge(target, expected)
    print(f"  {number + 1}: killed {restore.story}; restored after {seconds:.1f} s", flush=True)
  refuse(target, backup, backup + "-other")
  ask(target.connect(), [("SCRIPT", "FLUSH")])
  leave_out_scripts(target, backup)


if __name__ == "__main__":
  trial = Trial("Tests/System/run backup/restore_test", __doc__, 32000, keeps=True)
  trial.add_number("--times", 4, "number of restores")
  trial.add_number("--seed", 1, "seed for everything that is random: what is killed, and when")
  trial.add_number("--keys", 4000, "keys that do not change")
  trial.run(work)
