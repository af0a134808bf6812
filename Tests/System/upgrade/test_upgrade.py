"""Released nodes are upgraded under load."""

import re
import time

import pytest

import bench
from processes import PATIENCE, wait_for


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
