"""Failures of the network around a group of three, each replica on a host of its own."""

import time

import pytest

from bench import Bench

pytestmark = [pytest.mark.root, pytest.mark.quiet, pytest.mark.needs("ip", "nft")]

NAMES = {1: "one", 2: "two", 3: "three"}
# For each way to cut: the hosts from which a replica's host gets no packets.
CUTS = {
  "all": lambda number: (1, 2, 3), "one-way": lambda number: (number % 3 + 1,),
  "clients": lambda number: (4,),
}
REPAIR_SECONDS_MAX = 2


def drop(host, rule):
  host.shell(f"""nft add table inet cut
    nft add chain inet cut in '{{ type filter hook input priority 0; }}'
    nft add rule inet cut in ip {rule} drop""")


@pytest.fixture
def cli(hosts):
  """Host 4 has the controller, the clients, and a name server that never answers."""
  for number in (1, 2, 3, 4):
    hosts[number].write_etc("resolv.conf", "nameserver 10.0.0.53\n")
    hosts[number].write_etc("hosts", "".join(f"10.0.0.{n} {name}\n" for n, name in NAMES.items()))
  hosts[4].ip("address", "add", "10.0.0.53/24", "dev", "eth0")
  drop(hosts[4], "daddr 10.0.0.53")
  controller, members = "10.0.0.4:7101", "one:7111,two:7111,three:7111"
  for number, host in hosts.items():
    own, group = (f"{NAMES[number]}:7111", 1) if number in NAMES else (controller, 0)
    host.start(f"""shardkv-server init --data data --cluster cut --self {own} --group {group} \
      --members {members if group else controller}
      shardkv-server run --data data --controllers {controller}""")
  cli = hosts[4].command.plus("shardkv-cli", "--endpoints", controller)
  cli.wait_for("", "join", f"1={members}")
  cli("put", "key", "value", "--timeout", "20s")
  return cli


@pytest.mark.parametrize("way", CUTS)
def test_writes_succeed_soon_after_the_repair(hosts, cli, size, way):
  for number in NAMES:
    for other in CUTS[way](number):
      drop(hosts[number], f"saddr 10.0.0.{other}")
  time.sleep(size(8, 29))
  waiting = cli.start("put", "waiting", way, "--timeout", "300s")
  time.sleep(1)
  for number in NAMES:
    hosts[number].shell("nft delete table inet cut")
  begin = time.monotonic()
  cli("put", "key", way, "--timeout", "300s")
  assert waiting.wait() == 0
  seconds = time.monotonic() - begin
  print(f"{way}: a new write and one that waited succeed {seconds:.2f} s after the repair")
  assert seconds <= REPAIR_SECONDS_MAX


@pytest.mark.parametrize("leader", ["one", "three"])
def test_a_silent_name_server_does_not_hold_up_writes(hosts, cli, leader):
  """Replica three is killed. If it has led, the client needs the name of the next leader."""
  cli.wait_for("", "group", "transfer", 1, f"{leader}:7111")
  clients = Bench(cli, "--clients", 1, "--rate", 50, "--mix", "put=100")
  time.sleep(5)
  for number in NAMES if leader == "three" else hosts:
    hosts[number].write_etc("hosts", "")
  hosts[3].kill()
  time.sleep(15)
  assert clients.finish(may_fail=True)["operations"] >= 850
