"""Median latencies on three machines that are 1.5 ms apart, and whose syncs take 1 ms longer.

A client runs on the machine of the leader or of a follower, and sends one request at a time. etcd
has three members. Redis has one replica, syncs each write, and is told to WAIT for the replica
after each; its client at the replica's machine connects to the primary. The last row is the time
from a write until a second client has the job, or the event of its watch.

The short form only checks that all requests work.
"""

import json
import os
import pathlib
import sys

import pytest

import conda
from gateway import etcd_programs
from hosts import hide_hosts, isolated
from nodes import strace
from processes import PATIENCE, SERVER, wait_for
from zones import Zones, zone_of

ROUND_TRIP_SECONDS, SYNC_MICROSECONDS = 0.0015, 1000
NUMBERS = (1, 2, 3)
CLIENT = pathlib.Path(__file__).with_name("timed_clients.py")


def start(host, name, *words):
  """strace delays the syncs, because a preloaded library would not reach those of etcd."""
  delay = f"fdatasync,fsync:delay_exit={SYNC_MICROSECONDS}"
  traced = strace(os.devnull, "fdatasync,fsync", [delay], is_quick=True)
  host.command.start(*traced, *words, log=host.folder / f"{name}.log")


def start_shardkv(hosts):
  """Like the next two functions, it returns the leader's host."""
  password = pathlib.Path("password").absolute()
  password.touch(0o600)
  password.write_text("a password for nodes\n")
  for number, host in hosts.items():
    start(host, "shardkv", *SERVER.words, "start", f"--zone={zone_of(number)}", "--memory-max=1GiB",
          "--join=" + ",".join(one.address for one in hosts.values()),
          f"--node-password-file={password}")
  cli = hosts[1].command.plus("shardkv-cli", "--endpoints=127.0.0.1:7100",
                              f"--password-file={password}")
  cli.wait_for("survives 1 failure", "status", "--check")
  cli.wait_for("", "machines", "set", "spread-leaders", "off")
  cli.wait_for("", "group", "transfer", 1, f"{hosts[1].address}:7111")
  return hosts[1]


def start_etcd(hosts, programs):
  peers = {f"m{number}": f"http://{host.address}:2380" for number, host in hosts.items()}
  for host, (name, peer) in zip(hosts.values(), peers.items(), strict=True):
    start(host, "etcd", f"{programs}/etcd", f"--name={name}", f"--listen-peer-urls={peer}",
          f"--initial-advertise-peer-urls={peer}",
          "--initial-cluster=" + ",".join(map("=".join, peers.items())))

  def leads(host):
    said = host.command.attempt(f"{programs}/etcdctl", "endpoint", "status")[1]
    return "true" in said.split(", ")[4:5]

  return wait_for(lambda: next(filter(leads, hosts.values()), None), PATIENCE, "etcd has no leader")


def start_redis(hosts, program):
  for number, more in ((1, []), (2, ["--replicaof", hosts[1].address, 6379])):
    start(hosts[number], "redis", program, "--protected-mode", "no", "--save", "", "--appendonly",
          "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", 0, *more)
  cli = hosts[1].command.plus(pathlib.Path(program).with_name("redis-cli"))
  wait_for(lambda: "state=online" in cli.attempt("INFO")[1], PATIENCE, "Redis has no replica")
  return hosts[1]


def measure(seconds, etcd, redis):
  hide_hosts()
  zones = Zones(ROUND_TRIP_SECONDS)
  hosts = {number: zones[number] for number in NUMBERS}
  print(f"\nA round trip takes {1000 * zones.measure(1, 1)[0]:.1f} ms. All times are in ms.")
  columns = {}

  def add(title, leader, protocol, address):
    follower = next(host for host in hosts.values() if host is not leader)
    for place, host in (("leader", leader), ("follower", follower)):
      columns[f"{title}: {place}"] = json.loads(
        host.command(sys.executable, CLIENT, protocol, address, seconds))

  def stop():
    for host in hosts.values():
      host.kill()

  leader = start_shardkv(hosts)
  add("shardkv", leader, "redis", "127.0.0.1:6379")
  add("By etcd's API", leader, "etcd", "127.0.0.1:7200")
  stop()
  add("etcd", start_etcd(hosts, etcd), "etcd", "127.0.0.1:2379")
  stop()
  leader = start_redis(hosts, redis)
  add("Redis", leader, "redis-wait", f"{leader.address}:6379")
  print("|", " | ".join(["", *columns]), "|\n| --- |" + " ---: |" * len(columns))
  for row in columns["shardkv: leader"]:
    cells = [f"{column[row]:.1f}" if row in column else "" for column in columns.values()]
    print("|", " | ".join([row, *cells]), "|")


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.skipif(not os.path.exists("/dev/net/tun"), reason="needs /dev/net/tun")
@pytest.mark.needs("ip", "unshare", "strace")
def test_latencies_between_zones(size):
  isolated(measure, size(0, 2), etcd_programs(), conda.server(conda.REDIS_8))
