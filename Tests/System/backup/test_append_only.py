"""Append-only folders of real servers: a base of commands is imported whole, an increment is
refused before anything changes, and the advice for it works."""

import pathlib
import shutil

import pytest

import conda
from processes import PATIENCE, wait_for

WRITES = [
  "RPUSH list a b", "HSET hash a 1 b 2 c 3", "HEXPIRE hash 9999 FIELDS 2 a b", "SET text 1 EX 9999",
  "XADD stream 1 a b", "XADD stream 2 c d", "XGROUP CREATE stream g 0", "ZADD sorted inf a",
  "XREADGROUP GROUP g busy STREAMS stream >", "XGROUP CREATECONSUMER stream g idle",
  "XGROUP CREATE empty g $ MKSTREAM",
]
READS = [
  "LRANGE list 0 -1", "HMGET hash a b c", "HPEXPIRETIME hash FIELDS 3 a b c", "PEXPIRETIME text",
  "XRANGE stream - +", "XPENDING stream g", "XINFO GROUPS stream", "ZSCORE sorted a", "TYPE empty",
  "XLEN once",
]


def state(server):
  return [server.ask(*line.split()) for line in READS]


@pytest.mark.parametrize("package", [conda.REDIS_8, conda.VALKEY_9])
def test_an_append_only_folder(start_store, start_redis, package):
  source = start_redis(
    "--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", "no",
    "--aof-timestamp-enabled", "yes" if package == conda.REDIS_8 else "no", package=package)
  newest = ["XADD once IDMP p i * a b", "XCFGSET empty IDMP-DURATION 50"]
  for line in WRITES + (newest if package == conda.REDIS_8 else []) + ["BGREWRITEAOF"]:
    assert source.ask(*line.split()).kind != "-"
  wait_for(lambda: b"aof_rewrite_in_progress:0" in source.ask("INFO").content, PATIENCE,
           "the rewrite does not end")
  before = state(source)
  source.ask("SET", "text", 2)
  source.ask("rpush", "list", "c")
  folder = pathlib.Path(shutil.copytree(f"{source.folder}/appendonlydir", "copy/appendonlydir"))
  base, increment = (max(folder.glob(f"*.{kind}.aof")) for kind in ("base", "incr"))
  store = start_store(groups=1, controllers=1, replicas=1, routing="proxy")
  store.patient.expect(0, "lacks the later changes", "import", base)
  for path in (increment, folder, folder / "appendonly.aof.manifest", shutil.copy(increment, "a")):
    store.patient.expect(65, "send it SAVE", "import", path)
  store.patient.expect(65, "send it SAVE", "import", given=increment.read_bytes().decode())
  assert state(store.connect()) == before

  copy = start_redis("--appendonly", "yes", "--dir", folder.parent.resolve(), package=package)
  wait_for(lambda: copy.ask("SAVE").kind == "+", PATIENCE, "the copy is not loaded")
  store.patient("import", "copy/dump.rdb")
  assert state(store.connect()) == state(source)
