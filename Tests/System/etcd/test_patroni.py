"""Patroni keeps one primary of PostgreSQL while the store's leaders die and its namespace moves."""

import pathlib
import time

import pytest
import redis

from gateway import Namespace, start_etcd
from patroni_member import LEASE, POSTGRES, Member
from processes import PATIENCE, Command, wait_for


@pytest.mark.quiet
@pytest.mark.slow
@pytest.mark.needs(f"{POSTGRES}/postgres")
def test_it_moves_from_etcd_switches_over_and_fails_over(start_store, ports, size):
  store = start_store(controllers=1, routing="proxy")
  namespace = Namespace(store)
  address = store.http_address(namespace.elsewhere())
  control = Command("patronictl", "-c", "first.yml")

  def disturb():
    store.bounce(store.wait_fresh_leader(namespace.owner()), seconds=0)
    namespace.move()
    store.wait_fresh_leader(1)
    redis.Redis(*store.redis_address("g1n1")).flushall()

  etcd = start_etcd(ports)
  first = Member("first", etcd.address, ports)
  first.become("primary")
  second = Member("second", etcd.address, ports)
  second.become("replica")
  first.sql("create table t as select 1 as n")

  # The steps of docs/guides/coming-from-etcd.md.
  settings, started = control("show-config"), first.sql("select pg_postmaster_start_time()")
  control("pause", "--wait")
  for member in (first, second):
    member.process.terminate()
    member.process.wait()
  for member, role in ((first, "primary"), (second, "replica")):
    member.start(address)
    member.become(role)
  control.wait_for("Success", "resume")
  assert control("show-config") == settings
  assert first.sql("select pg_postmaster_start_time()") == started

  for _ in range(size(1, 10)):
    disturb()
  control("edit-config", "--force", "-p", "work_mem=7MB")
  wait_for(lambda: first.sql("show work_mem") == second.sql("show work_mem") == "7MB", PATIENCE,
           "a setting does not reach both", 0.2)
  assert first.is_a("primary") and "demot" not in pathlib.Path("first.log").read_text().lower()

  # A new replica counts as ready before it streams. A switchover then would lose the table.
  wait_for(lambda: second.sql("select n from t") == "1", PATIENCE, "no replication", 0.2)
  control("switchover", "--force", "--candidate", "second")
  second.become("primary")
  first.become("replica")
  second.sql("insert into t values (2)")
  wait_for(lambda: first.sql("select sum(n) from t") == "3", PATIENCE, "no replication", 0.2)

  second.kill()
  began = time.monotonic()
  disturb()
  first.become("primary")
  assert time.monotonic() - began > LEASE / 2
  wait_for(lambda: first.sql("insert into t values (4); select sum(n) from t") == "7", PATIENCE,
           "the new primary does not write", 0.2)
