"""The cluster of two groups that support/trial.sh has started, as its clients see it."""

import json
import os
import re
import subprocess
import time
import urllib.request
from collections.abc import Callable
from typing import Any

import redis

BASE = int(os.environ["SHARDKV_PORT_BASE"])
SHARDS = 64
NODES = [(group, number) for group in (1, 2) for number in (1, 2, 3)]

Node = tuple[int, int]


def check(holds: bool, what: str) -> None:
  if not holds:
    raise SystemExit(f"FAIL: {what}")


def cluster(*words: str, given: bytes = b"") -> bytes:
  done = subprocess.run(["scripts/cluster.sh", *words], input=given, capture_output=True)
  check(done.returncode == 0, f"{' '.join(words)}: {done.stderr.decode()}")
  return done.stdout


def cli(*words: str, given: bytes = b"") -> bytes:
  return cluster("cli", *words, given=given)


def port(node: Node, offset: int = 200) -> int:
  return BASE + offset + 10 * node[0] + node[1]


def client(node: Node) -> Any:
  return redis.Redis(port=port(node), retry=None, socket_timeout=120)


def http(node: Node, path: str, body: bytes | None = None) -> bytes:
  url = f"http://127.0.0.1:{port(node, 100)}{path}"
  request = urllib.request.Request(url, body, method="GET" if body is None else "PUT")
  with urllib.request.urlopen(request, timeout=60) as response:
    return bytes(response.read())


def status(node: Node) -> Any:
  return json.loads(http(node, "/status"))


def leader(group: int) -> Node:
  return next((group, n) for n in (1, 2, 3) if status((group, n))["role"] == "leader")


def shard(key: str) -> int:
  return int(redis.crc.key_slot(key.encode())) * SHARDS // 16384


def shards_of(group: int) -> set[int]:
  return {part["shard"] for part in status(leader(group))["shards"] if part["owned"]}


def owner(key: str) -> int:
  return 1 if shard(key) in shards_of(1) else 2


def key_of(group: int) -> str:
  """A key that this group serves."""
  keys = (f"any:{number}" for number in range(100))
  return next(key for key in keys if json.loads(cli("where", key, "--json"))["group"] == group)


def most(metric: str, nodes: list[Node]) -> float:
  """The highest value of a metric about transactions."""
  pattern = re.compile(rf"^shardkv_transaction_{metric}\b\S* (\S+)$", re.MULTILINE)
  return max(float(pattern.findall(http(node, "/metrics").decode())[0]) for node in nodes)


def await_leaders(groups: list[int]) -> list[Node]:
  deadline = time.monotonic() + 30
  while True:
    try:
      return [leader(group) for group in groups]
    except (StopIteration, OSError):
      check(time.monotonic() < deadline, "a group has no leader")
      time.sleep(0.1)


def wait_until(holds: Callable[[], bool], seconds: float, otherwise: str) -> None:
  deadline = time.monotonic() + seconds
  while not holds():
    check(time.monotonic() < deadline, otherwise)
    time.sleep(0.002)
