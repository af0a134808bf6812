"""Leases in a group that fails, and in a shard that moves."""

import os
import signal
import time

import pytest

from gateway import Gateway, Namespace
from processes import PATIENCE, wait_for


@pytest.mark.quiet
@pytest.mark.parametrize(("frozen", "replicas"), [("followers", 3), ("all", 3), ("all", 1)])
def test_an_outage_does_not_count(start_store, frozen, replicas):
  store = start_store(groups=1, controllers=1, replicas=replicas)
  leader = store.wait_leader(1)
  stopped = [store.process(one) for one in store.nodes(1)[:replicas]
             if frozen != "followers" or one != leader]
  client = Gateway(store.http_address("c1"))
  lease = client.grant(60)
  for number, pause in ((signal.SIGSTOP, 4), (signal.SIGCONT, 0)):
    for process in stopped:
      os.kill(process, number)
    time.sleep(pause)
  assert int(client("lease/timetolive", ID=lease)["TTL"]) >= 57


@pytest.mark.any_setup
def test_a_lease_ends_while_its_shard_keeps_moving(start_store):
  store = start_store(controllers=1, replicas=1)
  client, began = Gateway(store.http_address("c1")), time.monotonic()
  client.put("held", "yes", lease=client.grant(3))
  wait_for(lambda: Namespace(store).move() or not client.get("held"), PATIENCE, "it stays", 0.5)
  assert time.monotonic() - began >= 3
