"""Sidekiq, Celery, RQ and BullMQ, each in its own database, with one group and with four.

The machines are 1.5 ms apart, as in test_latency.py. Each library first runs alone, and then all
run together while the processor time of the busiest replica is measured. The last row has 32
clients whose scripts write a key of their own and a shared counter in database 0.

The short form only checks that all libraries work with four groups.
"""

import concurrent.futures
import json
import os
import pathlib
import re
import sys

import pytest

import conda
from hosts import hide_hosts, isolated
from processes import LUA, PATIENCE, SERVER, wait_for
from test_latency import NUMBERS, ROUND_TRIP_SECONDS, start
from zones import Zones, zone_of

CLIENT = pathlib.Path(__file__).with_name("queue_clients.py")
# The numbers of jobs that cost a leader about the same time. A database cannot use more than one
# group, so an application with most of the load would gain little.
LIBRARIES = {"Sidekiq": 10, "Celery": 3, "RQ": 1, "BullMQ": 3}
CLUSTERS = [(4, "databases"), (1, "databases"), (4, "slots")]
SCRIPT = "redis.call('SET', KEYS[1], 1) return redis.call('INCR', KEYS[2])"


def found(hosts, groups, mapping):
  """The first machine leads the first group, and so on in turn."""
  password = pathlib.Path("password").absolute()
  password.touch(0o600)
  password.write_text("a password for nodes\n")
  for number, host in hosts.items():
    start(host, f"{mapping}{groups}", *SERVER.words, "start", f"--zone={zone_of(number)}",
          "--join=" + ",".join(one.address for one in hosts.values()), "--memory-max=2GiB",
          f"--node-password-file={password}", f"--groups={groups}", f"--cores={2 * groups}",
          f"--mapping={mapping}", f"--data={host.folder}/{mapping}{groups}")
  cli = hosts[1].command.plus("shardkv-cli", "--endpoints=127.0.0.1:7100",
                              f"--password-file={password}")

  def is_complete():
    code, said = cli.attempt("status", "--check", "--json")
    status = json.loads(said) if code == 0 else {"owners": []}
    return len(set(status["owners"])) == groups and not status["moves"]

  wait_for(is_complete, 2 * PATIENCE, lambda: cli.attempt("status")[1])
  cli.wait_for("", "machines", "set", "spread-leaders", "off")
  for group in range(1, groups + 1):
    address = f"{hosts[(group - 1) % 3 + 1].address}:{7110 + group}"
    cli.wait_for("", "group", "transfer", group, address)


def run(host, library, database, jobs):
  said = host.command(sys.executable, CLIENT, library, database, jobs)
  return json.loads(said.splitlines()[-1])


def processor_times(hosts, name):
  """The nanoseconds of each data replica."""
  logs = "".join((host.folder / f"{name}.log").read_text() for host in hosts.values())
  return [sum(int(task.read_text().split()[0])
              for task in pathlib.Path(f"/proc/{process}/task").glob("*/schedstat"))
          for process in re.findall(r"is replica \w+ of group .*, process (\d+)", logs)]


def measure_cluster(hosts, groups, mapping, jobs, benchmark):
  found(hosts, groups, mapping)
  column = {}
  for database, library in enumerate(LIBRARIES, 1):
    milliseconds, requests = run(hosts[1], library, database, jobs)
    column[f"{library}, ms for a job (requests)"] = f"{milliseconds:.1f} ({requests:.1f})"
  before = processor_times(hosts, f"{mapping}{groups}")
  with concurrent.futures.ThreadPoolExecutor() as threads:
    runs = [threads.submit(run, hosts[place % 3 + 1], library, place + 1, jobs * factor)
            for place, (library, factor) in enumerate(LIBRARIES.items())]
  assert all(one.result() for one in runs)
  spent = max(map(int.__sub__, processor_times(hosts, f"{mapping}{groups}"), before)) / 1e9
  capacity = jobs * sum(LIBRARIES.values()) / spent
  column["Jobs for a second of the busiest replica"] = f"{capacity:,.0f}"
  said = hosts[1].command(benchmark, "--csv", "-c", 32, "-n", 50 * jobs, "-r", 100_000, "EVAL",
                          SCRIPT, 2, "key:__rand_int__", "counter")
  rate = float(said.split('","')[-7])
  column["Scripts with a shared counter, a second"] = f"{rate:,.0f}"
  for host in hosts.values():
    host.kill()
  wait_for(lambda: not any(host.processes() for host in hosts.values()), PATIENCE,
           "the ports are still in use")
  return column


def measure(jobs, cluster_count, redis):
  hide_hosts()
  zones = Zones(ROUND_TRIP_SECONDS)
  hosts = {number: zones[number] for number in NUMBERS}
  print(f"\nA round trip takes {1000 * zones.measure(1, 1)[0]:.1f} ms.")
  benchmark = pathlib.Path(redis).with_name("redis-benchmark")
  columns = {
    f"{groups} × {mapping}": measure_cluster(hosts, groups, mapping, int(jobs), benchmark)
    for groups, mapping in sorted(CLUSTERS[:int(cluster_count)])}
  print("|", " | ".join(["Groups × mapping", *columns]), "|\n| --- |" + " ---: |" * len(columns))
  for row in next(iter(columns.values())):
    print("|", " | ".join([row, *(column[row] for column in columns.values())]), "|")


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.skipif(not os.path.exists("/dev/net/tun"), reason="needs /dev/net/tun")
@pytest.mark.needs("ip", "unshare", "strace", "sidekiq", LUA)
def test_queues_in_their_own_databases(size):
  isolated(measure, size(2, 80), size(1, 3), conda.server(conda.REDIS_8))
