"""Released nodes are upgraded under load."""

import glob
import json
import re
import shutil
import signal
import time

import pytest

import bench
from processes import PATIENCE, SERVER, Command, wait_for
from released import LEVELS, releases


@pytest.mark.slow
def test_an_upgrade_is_rolled_back_repeated_and_confirmed(start_store, old_programs, size):
  store = start_store(groups=1, programs=old_programs)
  nodes = [*store.nodes(1), *store.nodes(0)]
  clients = bench.append(store.cli, "--timeout", "120s", rate=size(300, None))
  store.control("restart", "g1n1")
  for node in store.nodes(1):
    # The leader may not have heard from the restarted node yet.
    store.patient.wait_for("", "group", "transfer", 1, store.peer(node))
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


@pytest.mark.parametrize("release", releases(since=7)[-1:])
def test_a_recovery_does_not_confirm_an_upgrade(machines, old_programs, release):
  def start_old():
    machines.processes[1] = Command(f"{old_programs}/shardkv-server").start(
      *machines.words(1, None), log="m1.log")

  start_old()
  machines.ask(1, "SET", "key", "value")
  machines.end(1, signal.SIGTERM)
  shutil.rmtree(*glob.glob("m1/controller-*"))
  SERVER("recover", "--data=m1", "--yes")
  machines.start(1, join=None)
  machines.cli.wait_for("", "status", "--check")
  groups = json.loads(machines.cli("upgrade", "--json"))["groups"]
  assert [group["level"] for group in groups] == [LEVELS[release]] * 2
  machines.end(1, signal.SIGTERM)
  start_old()
  machines.cli.wait_for("", "move-rate", "64KiB")
  assert machines.ask(1, "GET", "key") == b"value"
  machines.end(1, signal.SIGTERM)
  machines.start(1, join=None)
  machines.cli.wait_for("use all features", "upgrade", "--confirm")
