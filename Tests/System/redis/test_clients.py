"""redis-cli, redis-benchmark and redis-py, unchanged. Each check also runs against a real
redis-server: if that fails it, the check is wrong."""

import os
import re
import sys

import pytest

from processes import Command
from redis_servers import Server, make_cluster
from resp import request

pytestmark = pytest.mark.needs("redis-cli", "redis-benchmark")

WORKLOAD = os.path.join(os.path.dirname(__file__), "workload.py")
DEBIAN = "/usr/bin/python3"


def plain_commands(cli, tag):
  assert cli("set", f"{tag}a", "some text") == "OK\n"
  assert cli("get", f"{tag}a") == cli("-3", "get", f"{tag}a") == "some text\n"
  assert [cli("incr", f"{tag}n") for _ in range(2)] == ["1\n", "2\n"]
  assert (cli("type", f"{tag}a"), cli("ping")) == ("string\n", "PONG\n")
  assert "\nredis_version:" in cli("info", "server")
  assert cli("--csv", "mget", f"{tag}a", f"{tag}n", f"{tag}none") == '"some text","2",NULL\n'
  cli.expect(1, "not an integer", "incr", f"{tag}a")
  cli.expect(1, "unknown command", "nosuchcommand")
  assert "\nproto 3\n" in cli("-3", "hello")
  assert cli("-3", "--json", "config", "get", "maxmemory") == '{"maxmemory":"0"}\n'


def standard_input(cli, tag):
  cli.expect(0, "OK", "-x", "set", f"{tag}x", given="two\nlines")
  assert cli("get", f"{tag}x") == "two\nlines\n"
  typed = f"set {tag}m 0\nmulti\nincr {tag}m\nincr {tag}m\nexec\n"
  assert cli.attempt(given=typed) == (0, "OK\nOK\nQUEUED\nQUEUED\n1\n2\n")


def statistics(cli, _):
  # It runs until it is stopped, and would keep its lines to itself.
  said = Command("timeout", 2, "stdbuf", "-oL", *cli.words).expect(124, "", "--stat", "-i", 0.2)
  assert len(re.findall(r"(?m)^\d+ +[\d.]+[BKMG] +\d+ ", said)) >= 3
  assert re.fullmatch(r"\d+ \d+ [\d.]+ \d+\n", cli("--latency"))


def big_keys(cli, tag):
  cli.expect(0, "OK", "-x", "set", f"{tag}big", given="x" * 1_000_000)
  biggest = f"""Biggest string found '"{tag}big"' has"""
  assert "keys in the keyspace!" in cli.expect(0, f"{biggest} 1000000 bytes", "--bigkeys")
  cli.expect(0, biggest, "--memkeys")


def pipe_and_scan(cli, tag):
  keys = [f"{tag}p:{number}" for number in range(10_000)]
  requests = b"".join(request("SET", key, key) for key in keys).decode()
  cli.expect(0, "errors: 0, replies: 10000", "--pipe", given=requests)
  assert cli("get", keys[-1]) == f"{keys[-1]}\n"
  assert set(cli("--scan", "--pattern", f"{tag}p:*").split()) == set(keys)


def benchmark_counts(cli, tag):
  Command("redis-benchmark", *cli.words[2:])("-c", 20, "-n", 5000, "-P", 8, "-q", "incr", f"{tag}c")
  assert cli("get", f"{tag}c") == "5000\n"


each_check = pytest.mark.parametrize("check", [
  plain_commands, standard_input, statistics, big_keys, pipe_and_scan, benchmark_counts])


@each_check
@pytest.mark.shapes(redirects=False)
def test_tools(shape, check):
  check(Command("redis-cli", "-e", "-h", shape.address[0], "-p", shape.address[1]), shape.tag)


@each_check
def test_tools_with_redis(start_redis, check):
  check(Command("redis-cli", "-e", "-p", start_redis().port), "{t}")


def use_all_addresses(endpoints, is_cluster, size):
  """Every address serves every key, or says who does."""
  numbers = range(100)
  typed = "".join(f"set key{n} {n}\nget key{n}\ndel key{n}\n" for n in numbers)
  for endpoint in endpoints:
    said = Command("redis-cli", "-u", f"redis://{endpoint}", *["-c"] * is_cluster).expect(
      0, "", given=typed)
    assert re.sub(".*Redirected.*\n", "", said) == "".join(f"OK\n{n}\n1\n" for n in numbers)
  if is_cluster:
    tool = Command("redis-cli", "--cluster")
    assert "All nodes agree" in tool.expect(0, "All 16384 slots covered", "check", endpoints[0])
    assert re.search(r"keys in \d+ masters", tool("info", endpoints[0]))
    assert re.search(r"(?m)^[\d.:]+: PONG", tool("call", endpoints[0], "ping"))
  # redis-benchmark refuses a cluster with only one master.
  if is_cluster and "in 1 masters" in tool("info", endpoints[0]):
    return
  for options in [["--cluster"]] if is_cluster else [[], ["-3"]]:
    # Each test ends with its figure; at an error of the server it ends at once.
    said = Command("redis-benchmark", "-u", f"redis://{endpoints[0]}", *options).expect(
      0, "", "-c", 20, "-n", size(1600, 5000), "-P", 8, "-q", "-t", "ping,set,get,incr,mset")
    assert said.count("requests per second") == 6 and "error" not in said.lower()


def use_redis_py(endpoints, is_cluster, size, python=sys.executable, protocol=2):
  if Command(python).attempt("-c", "import redis")[0] != 0:
    pytest.skip("needs python3-redis; see Tests/System/debian-packages.txt")
  print(Command(python, WORKLOAD).expect(
    0, "PASS", "--protocol", protocol, "--timeout", 30, "--steps", size(250, 1000),
    *["--cluster"] * is_cluster, *endpoints))


each_use = pytest.mark.parametrize("use, options", [
  pytest.param(use_all_addresses, {}, id="tools"),
  pytest.param(use_redis_py, {}, id="redis-py"),
  pytest.param(use_redis_py, {"protocol": 3}, id="redis-py-resp3"),
  pytest.param(use_redis_py, {"python": DEBIAN}, id="debian", marks=pytest.mark.needs(DEBIAN)),
])


@each_use
@pytest.mark.shapes(asked="leader")
def test_whole_cluster(shape, use, options, size):
  use([f"{host}:{port}" for host, port in shape.addresses], shape.routing == "redirect", size,
      **options)


@each_use
@pytest.mark.parametrize("is_cluster", [False, True], ids=["single", "cluster"])
def test_whole_redis(start_redis, folder, ports, is_cluster, use, options, size):
  servers = [start_redis()]
  if is_cluster:
    make_cluster(servers := [Server(folder, next(ports), cluster_port=next(ports)) for _ in "abc"])
  use([server.endpoint for server in servers], is_cluster, size, **options)
