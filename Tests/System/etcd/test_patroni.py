"""Patroni keeps one primary of PostgreSQL while the store's leaders die and its namespace moves."""

import glob
import json
import os
import pathlib
import signal
import time
import urllib.request

import pytest
import redis

from gateway import Namespace, start_etcd
from processes import PATIENCE, Command, wait_for

POSTGRES = max(glob.glob("/usr/lib/postgresql/*/bin"), default="postgresql")
# PostgreSQL refuses to run as root, but it only has to look like another user.
UNPRIVILEGED = ("unshare", "--map-user=1000", "--map-group=1000") if os.geteuid() == 0 else ()
# Patroni's shortest time for the primary's lease, in seconds.
LEASE = 20


class Member:
  def __init__(self, name, store_address, ports):
    self.name, self.api, self.port = name, f"127.0.0.1:{next(ports)}", next(ports)
    self.start(store_address)

  def start(self, store_address):
    name, address, folder = self.name, f"127.0.0.1:{self.port}", pathlib.Path.cwd()
    pathlib.Path(f"{name}.yml").write_text(json.dumps({
      "scope": "shop", "name": name, "etcd3": {"hosts": "{}:{}".format(*store_address)},
      "restapi": {"listen": self.api, "connect_address": self.api}, "watchdog": {"mode": "off"},
      "bootstrap": {"dcs": {"ttl": LEASE, "loop_wait": 1, "retry_timeout": 9},
                    "initdb": ["no-sync", {"locale": "C"}]},
      "postgresql": {
        "listen": address, "connect_address": address, "bin_dir": POSTGRES,
        "data_dir": str(folder / name), "pgpass": str(folder / f"{name}.pgpass"),
        "basebackup": ["no-sync", {"checkpoint": "fast"}],
        "parameters": {"unix_socket_directories": "", "fsync": "off", "shared_buffers": "16MB"},
        "pg_hba": [f"host {what} all 127.0.0.1/32 trust" for what in ("all", "replication")],
        "authentication": {"superuser": {"username": "postgres"},
                           "replication": {"username": "copier"}}},
    }))
    self.process = Command(*UNPRIVILEGED, "patroni", f"{name}.yml").start(log=f"{name}.log")

  def is_a(self, role):
    try:
      return urllib.request.urlopen(f"http://{self.api}/{role}", timeout=10).status == 200
    except OSError:
      return False

  def become(self, role):
    wait_for(lambda: self.is_a(role), PATIENCE, f"{self.name} is no {role}", 0.2)

  def sql(self, statement):
    return Command(f"{POSTGRES}/psql", "-h127.0.0.1", f"-p{self.port}", "-Upostgres", "-XAtqc")(
      statement, check=False).strip()

  def kill(self):
    self.process.kill()
    os.kill(int(pathlib.Path(self.name, "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)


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
