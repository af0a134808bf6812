"""The cluster of two groups that scripts/lib/trial.sh has started, as its clients see it."""

import json
import os
import subprocess
import urllib.request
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
