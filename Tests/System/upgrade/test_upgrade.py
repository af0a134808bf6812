"""Released nodes are upgraded under load, and what released programs stored is read."""

import pathlib
import re
import sys
import time

import pytest

import bench
from processes import LUA, PATIENCE, Command, wait_for
from released import unpack, versions
from store import Store

# The nodes in a released folder have their addresses from here on.
RELEASED_PORT_BASE = 26_000


@pytest.mark.slow
def test_an_upgrade_is_rolled_back_repeated_and_confirmed(start_store, old_programs, size):
  store = start_store(groups=1, programs=old_programs)
  nodes = [*store.nodes(1), *store.nodes(0)]
  clients = bench.append(store.cli, "--timeout", "120s", rate=size(300, None))
  store.control("restart", "g1n1")
  for node in store.nodes(1):
    store.patient("group", "transfer", 1, store.peer(node))
    time.sleep(0.5)
  # If the released version knows the same features, nothing has to be refused.
  said = store.patient("upgrade", "--json")
  newest, known = (min(map(int, re.findall(rf'"{name}":(\d+)', said)))
                   for name in ("newest", "knownLevel"))
  if newest > known:
    assert store.cli.attempt("upgrade", "--confirm")[0] != 0, "a mixed group counts as upgraded"
  store.control("restart", *nodes[1:])
  store.control("restart", *nodes, SHARDKV_BIN=old_programs)
  store.control("restart", *nodes)
  store.patient("upgrade", "--confirm")
  if newest > known:
    store.control("kill", "g1n3")
    store.control("start", "g1n3", SHARDKV_BIN=old_programs, check=False)
    wait_for(lambda: "g1n3" not in store.processes(), PATIENCE,
             "the released program runs in a group that uses newer features", 0.2)
    store.control("start", "g1n3")
  time.sleep(1)
  clients.finish()
  assert "rebuil" not in store.logs()


def run_checks(release, store, salt):
  """The release's own programs look for all that it has stored."""
  # With -P, Python does not take the types.py beside them for its own.
  python, port = Command(sys.executable, "-P"), store.redis_address("g1n1")[1]
  python.expect(0, "", release / "check.py", port, salt)
  for name, mode in (("types.py", "check"), ("level5.py", "check"), ("level6.py", "restored")):
    if (release / name).exists():
      python.expect(0, "", release / name, mode, port, salt)


@pytest.mark.needs(LUA)
@pytest.mark.parametrize("release", versions("programs.tar.xz"))
@pytest.mark.xdist_group("released-ports")
def test_a_released_folder_opens_whole(release, folder, ports):
  store = Store.at(unpack(release / "cluster.tar.xz", folder / "cluster"),
                   ports.block(RELEASED_PORT_BASE))
  store.control("up", "--detach")
  salt = re.search(r'"key":"([a-z]+):plain:0"', store.find().patient("export"))[1]
  for number in range(0, 400, 8):
    assert store.patient("get", f"{salt}:plain:{number}") == f"{salt}-{number}"
  run_checks(release, store, salt)


@pytest.mark.needs(LUA)
@pytest.mark.parametrize("release", versions("backup.tar.xz"))
def test_a_released_backup_is_restored(release, start_store):
  unpack(release / "backup.tar.xz", ".")
  store = start_store(groups=1)
  cli = store.patient
  cli("backup", "verify", "backup")
  cli("restore", "backup", "--progress", ".")
  exported = pathlib.Path("export.jsonl").read_text()
  assert sorted(cli("export").splitlines()) == sorted(exported.splitlines())
  run_checks(release, store, re.search(r'"key":"([a-z]+):plain:0"', exported)[1])
