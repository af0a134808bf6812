"""Redis client libraries, unchanged and with their defaults for Redis Cluster, while the shard of
their keys moves: no request may fail. move_load.py says what their programs do."""

import json
import os
import sys
import time

import pytest

from loads import fill
from processes import PATIENCE, Command, wait_for
from store import tag_in

SHARDS, SHARD = 4, 0
# By Debian's package: the interpreter, what it runs to find the library, and the program.
LIBRARIES = {
  "redis-py": (sys.executable, ("-c", "import redis"), "py --cluster"),
  "python3-redis": ("/usr/bin/python3", ("-c", "import redis"), "py --cluster"),
  "php-redis": ("php", ("-r", "exit(class_exists('RedisCluster') ? 0 : 1);"), "php"),
  "ruby-redis": ("ruby", ("-e", "require 'redis'"), "rb"),
  "node-redis": ("node", ("-e", "require('redis')"), "js"),
}


@pytest.mark.needs("cc")
@pytest.mark.parametrize("library", [
  pytest.param(name, marks=pytest.mark.needs(row[0])) for name, row in LIBRARIES.items()])
@pytest.mark.any_setup
def test_no_request_fails_while_its_shard_moves(start_store, size, library):
  interpreter, probe, program = LIBRARIES[library]
  # A node of another origin does not look where Debian's packages are.
  command = Command("env", "NODE_PATH=/usr/share/nodejs", interpreter)
  if command.attempt(*probe)[0] != 0:
    pytest.skip(f"needs {library}; see Tests/System/debian-packages.txt")
  store = start_store(shards=SHARDS, controllers=1, election_timeout="2s")
  ending, *options = program.split()
  fill(store, [tag_in(SHARD, SHARDS)], size(8, 64) << 10, 1024)
  client = command.start(f"{os.path.dirname(__file__)}/move_load.{ending}", *options,
                         *store.redis(), tag_in(SHARD, SHARDS, 1))
  wait_for(lambda: store.cli("get", f"{{{tag_in(SHARD, SHARDS, 1)}}}:count", check=False), PATIENCE,
           "the client does not begin", 0.2)
  time.sleep(1)
  for _ in range(size(2, 10)):
    store.move(SHARD, 3 - store.owner(SHARD))
    time.sleep(1)
  client.terminate()
  print(said := client.communicate(timeout=PATIENCE)[0])
  result = json.loads(said.splitlines()[-1])
  assert result["answered"] > 0 and not result["errors"] and not result["wrong"]
