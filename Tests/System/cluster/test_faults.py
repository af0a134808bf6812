"""Nodes are killed, restarted, replaced and paused while native clients use the cluster."""

import itertools
import math
import random
import sys
import time

import pytest

import bench
from loads import Records, native_record
from processes import SIM
from store import clock

# Nothing may keep a group from completing anything for longer.
PAUSE_MAX_MS = 2000
# A killed leader comes back after so long; a pause that begins later has another reason.
DOWN_SECONDS = 1.5


def disturb(store, seconds):
  """Kills each leader in turn, adds a group and removes it again."""
  for group in (1, 2, 0):
    time.sleep(seconds)
    store.bounce(store.wait_leader(group), seconds=seconds / 2)
  for command in (["add-group"], ["remove-group", 3]):
    time.sleep(seconds)
    store.control(*command)


@pytest.mark.alone
def test_leaders_are_killed_and_a_group_comes_and_goes(start_store, size):
  store = start_store()
  clients = bench.append(store.cli, rate=size(500, None))
  disturb(store, size(2, 8))
  report = clients.finish()
  assert max(one["longestGapMs"] for one in [report, *report["groups"]]) <= PAUSE_MAX_MS


@pytest.mark.quiet
def test_with_tls_all_nodes_are_killed_at_once_too(start_store, size):
  """All clients connect again at once, so their handshakes compete for the processors."""
  store = start_store(cluster_tls="1")
  clients = bench.append(store.cli, rate=size(300, None))
  disturb(store, size(1, 8))
  store.bounce(*store.processes(), seconds=0)
  clients.finish()


@pytest.mark.slow
def test_no_request_fails_while_nodes_are_restarted_and_replaced(start_store, size):
  store = start_store()
  clients = bench.append(store.cli, rate=size(300, None))
  for number in range(size(1, 5)):
    store.control("restart", *store.processes())
    for node in ("g1n2", "c2") if number == 0 else ():
      store.control("replace", node)
  clients.finish()


def test_failover(start_store, size, seed):
  """Also a benchmark: it prints for how long no write was acknowledged after each kill."""
  store, chance, kills = start_store(groups=1), random.Random(seed), []
  clients = bench.Bench(store.cli, "--clients", 16, "--rate", 500, "--mix", "put=100",
                        "--data-size", 100, "--history", "history")
  time.sleep(2)
  for _ in range(size(4, 100)):
    node = store.wait_fresh_leader(1)
    kills.append(clock())
    store.bounce(node, seconds=DOWN_SECONDS)
    time.sleep(chance.random())
  clients.finish()
  with open("history", encoding="utf-8") as file:
    writes = Records([native_record(line)[1] for line in file])
  gaps = sorted(writes.gap(True, kill, min(kill + round(DOWN_SECONDS * 1e9), following))
                for kill, following in itertools.pairwise([*kills, sys.maxsize]))
  print(f"Without a leader after {len(kills)} kills, in ms:", *(
    f"{name} {gaps[math.ceil(len(gaps) * part) - 1] // 1_000_000}"
    for name, part in (("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("max", 1))))
  assert gaps[0] > 0, "no write was acknowledged after some kill"


@pytest.mark.parametrize("reads", ["index", "lease", "any"])
def test_no_read_is_stale_while_leaders_are_paused(start_store, size, seed, reads):
  store = start_store(groups=1, **{"read_lease": "true"} if reads == "lease" else {})
  processes, chance = store.processes(), random.Random(seed)
  clients = bench.Bench(
    store.cli, "--clients", 16, "--rate", size(500, 2000), "--mix", "get=70,put=30", "--data-size",
    16, "--keys", 200, "--history", "history", *(["--from-any"] if reads == "any" else []))
  for _ in range(size(1, 4)):
    # The short pauses last about as long as an election: the node may still believe that it leads.
    for seconds in (size(3, 10), *(chance.uniform(0.4, 1.9) for _ in range(3))):
      time.sleep(1)
      node = store.wait_leader(1)
      store.control("stop", node)
      time.sleep(seconds)
      store.control("cont", node)
  clients.finish()
  assert store.processes() == processes, "a node has crashed"
  counters = [one["counters"] for one in store.replicas(1) if one["answers"]]
  assert any(one["leaseReads"] for one in counters) == (reads == "lease")
  assert reads != "any" or any(one["followerReads"] for one in counters)
  SIM.expect(0, "linearizable", "check", "history")
