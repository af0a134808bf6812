"""The life of a cluster in three zones, set up with the package by the guide for deploying.

It is founded on three machines, restarts, grows, loses a machine for good and a zone for a while,
gets that machine back, loses all power, and shrinks to three. Clients write all the time, and no
repair gets a command. For each event it prints the longest time in which no client could write, and
the longest of a single one, which tries the next machine after each second without an answer.

The short form grows to four machines. The long one grows to six, with 2 ms and 30 ms between the
zones, and with one group and four. With four it also measures how soon the leaders are spread after
the restart, and how fast a shard moves that is being written to.
"""

import collections
import contextlib
import json
import os
import time

import pytest

from client import Client
from hosts import hide_hosts, isolated
from installed import (
  GUIDE,
  LOGIN,
  RESTART,
  Writers,
  log_of,
  make_machine,
  note,
  use_disk,
)
from pages import blocks
from processes import PATIENCE, wait_for
from resp import Connection
from store import tag_in
from zones import ZONES, Zones, zone_of

FOUNDERS = (1, 2, 3)
PASSWORD = "a password for clients"
SHARDS = 64
MOVED_MIB = 128
# Changes follow each other, and some wait for `replace-after` first.
CHANGES_SECONDS = 3 * PATIENCE


def redis_at(number):
  return f"10.0.0.{number}", 6379


class Cluster:
  def __init__(self, package, milliseconds, groups):
    hide_hosts()
    self.package, self.groups, self.zones = package, groups, Zones(milliseconds / 1000)
    self.shells = {}
    # The machines that run and can be reached.
    self.up = set()

  def install(self, number):
    """All of the guide's commands but the last, which `start` runs."""
    script = blocks(GUIDE, heading="Install and start")[0].rpartition("systemctl")[0]
    more = f"\nSHARDKV_GROUPS={self.groups}\nSHARDKV_CORES={2 * self.groups}" * (self.groups > 1)
    self.shells[number] = make_machine(self.zones[number], self.package)
    self.shells[number](script.replace("ZONE=a", f"ZONE={zone_of(number)}{more}"))
    use_disk(self.zones[number])

  def start(self, number):
    self.shells[number](blocks(GUIDE, heading="Install and start")[0].splitlines()[-1])
    self.up.add(number)

  def cut_power(self, *numbers):
    for number in numbers:
      self.zones.unplug(number)
    for number in numbers:
      host = self.zones[number]
      wait_for(lambda host=host: host.kill() or not host.processes(), PATIENCE, "it does not end")
      self.up.remove(number)

  def boot(self, *numbers):
    for number in numbers:
      self.zones.plug(number)
      self.start(number)

  @property
  def cli(self):
    """`shardkv-cli` on one of the machines, where it needs no endpoints."""
    return self.shells[min(self.up)].plus(f'{LOGIN} shardkv-cli "$@"', "bash")

  def overview(self):
    return json.loads(self.cli.wait_for("", "machines", "--json"))

  def placed(self, *roles, overview=None):
    """For each group, the machines on which it works in one of these roles."""
    groups = collections.defaultdict(list)
    for machine in (overview or self.overview())["machines"]:
      for replica in machine["replicas"]:
        if replica["role"] in roles and not replica.get("problem"):
          groups[replica["group"]].append(int(machine["name"].split(":")[0].split(".")[-1]))
    return groups

  def leaders(self):
    """The machine that leads each shard group."""

    def find():
      found = {group: numbers[0] for group, numbers in self.placed("leader").items() if group}
      return len(found) == self.groups and found

    return wait_for(find, PATIENCE, lambda: self.cli("machines"), 0.5)

  def is_whole(self):
    """All machines that run are steady, no change is left, and each group has a voter on such a
    machine in each zone."""
    overview = self.overview()
    voters = self.placed("leader", "voter", overview=overview)
    steady = {machine["name"].split(":")[0] for machine in overview["machines"]
              if machine["state"] == "steady"}
    return (steady == {self.zones[number].address for number in self.up}
            and not overview["changes"] and len(voters) == self.groups + 1
            and all(sorted(map(zone_of, self.up.intersection(numbers))) == list(ZONES)
                    for numbers in voters.values())
            and self.cli.attempt("status", "--check")[0] == 0)

  def await_whole(self):
    wait_for(self.is_whole, CHANGES_SECONDS,
             lambda: self.cli.attempt("machines")[1] + self.cli.attempt("status")[1], 1)

  def await_line(self, number, text):
    """In what the machine has logged since its last start."""

    def log():
      return log_of(self.zones[number]).rpartition("systemctl: shardkv starts")[2]

    wait_for(lambda: text in log(), PATIENCE, lambda: log()[-4000:], 0.2)

  def owners(self):
    return json.loads(self.cli.wait_for("", "status", "--json"))["owners"]


def found(cluster):
  """Returns a hash tag of each group."""
  for number in FOUNDERS:
    cluster.install(number)
  for number in FOUNDERS:
    begin = time.monotonic()
    cluster.start(number)
  Client(map(redis_at, FOUNDERS), password=PASSWORD).read("SET", "first", 1, seconds=PATIENCE)
  note(f"The first write is acknowledged {time.monotonic() - begin:.1f} s after the third start")
  cluster.shells[2].wait_for("group 1 (leader)", blocks(GUIDE, heading="Install and start")[1])
  cluster.shells[3].wait_for("<html", f'curl -sSu any:"{PASSWORD}" http://10.0.0.1:7200/')
  cluster.shells[3].expect(64, "log-in", "shardkv-cli get greeting")
  groups = range(1, cluster.groups + 1)
  owners = wait_for(lambda: set(groups) == set(owners := cluster.owners()) and owners, PATIENCE,
                    lambda: cluster.cli("status"), 0.5)
  return [tag_in(owners.index(group), SHARDS) for group in groups]


def restart(cluster, writers, numbers):
  begin = time.monotonic()
  for number in numbers:
    cluster.shells[number](
      RESTART.replace("10.0.0.1", f"10.0.0.{number}"))
    end = time.monotonic()
  cluster.cli.wait_for("", "status", "--check")
  writers.report("Rolling restart", begin)

  def counts():
    leaders = list(cluster.leaders().values())
    return [leaders.count(number) for number in FOUNDERS]

  if cluster.groups > 1:
    before = counts()
    wait_for(lambda: max(now := counts()) - min(now) <= 1, CHANGES_SECONDS,
             lambda: cluster.cli("machines"), 1)
    writers.report(f"From the last restart until the leaders {before} are spread", end)


def move_a_shard(cluster, writers, tag):
  """It moves to groups whose leader is in another zone. The first key of each writer is in it."""
  names = [f"{{{tag}}}:{number}" for number in range(MOVED_MIB << 10)]
  connection = Connection(redis_at(cluster.leaders()[1]), PATIENCE)
  connection.ask_all([("AUTH", PASSWORD)])
  batches = [names[first : first + 1024] for first in range(0, len(names), 1024)]
  value = os.urandom(1024)
  for batch in batches:
    connection.ask_all([("MSET", *(word for name in batch for word in (name, value)))])
  cluster.cli("move-rate", "1GiB")
  shard = cluster.owners().index(1)
  for _ in range(3):
    leaders, owner = cluster.leaders(), cluster.owners()[shard]
    target = next(group for group in leaders if leaders[group] != leaders[owner])
    begin = time.monotonic()
    cluster.cli("move", shard, target, "--wait", "--timeout=60s")
    rate = MOVED_MIB / (time.monotonic() - begin)
    assert cluster.owners()[shard] == target
    writers.report(f"A shard of {MOVED_MIB} MiB moves at {rate:.1f} MiB/s", begin)
  cluster.cli("move-rate", "default")
  cluster.cli("move", shard, 1, "--wait", "--timeout=60s")
  return lambda client: all(
    [one.content for one in client.read("MGET", *batch, seconds=PATIENCE)] == [value] * len(batch)
    for batch in batches)


def life(package, milliseconds, groups, form):
  cluster, is_long = Cluster(package, int(milliseconds), int(groups)), form == "long"
  zones = cluster.zones
  trip, rate = zones.measure(1, MOVED_MIB if is_long else 1)
  assert trip >= int(milliseconds) / 1000
  print(f"\n{groups} group(s) in zones that are {milliseconds} ms apart")
  note(f"A round trip takes {1000 * trip:.1f} ms" + f"; TCP carries {rate:.0f} MiB/s" * is_long)
  tags = found(cluster)

  with Writers(tags, list(map(redis_at, FOUNDERS)), PASSWORD) as writers:

    @contextlib.contextmanager
    def event(name):
      with writers.event(name):
        yield
        cluster.await_whole()

    writers.await_writes()
    restart(cluster, writers, FOUNDERS if is_long else FOUNDERS[:1])
    has_all = move_a_shard(cluster, writers, tags[0]) if cluster.groups > 1 else None
    cluster.cli.wait_for("", "machines", "set", "replace-after", "15s")

    # Without a second machine in its zone, the loss of a machine would leave a weaker cluster.
    added = (4, 5, 6) if is_long else (cluster.leaders()[1] + 3,)
    for number in added:
      cluster.install(number)
    with event(f"Growing to {3 + len(added)} machines"):
      for number in added:
        cluster.start(number)
        writers.add(redis_at(number))
    if not is_long:
      wait_for(lambda: cluster.placed("standby")[1] == list(added), PATIENCE, "no standby", 0.5)
      standby = Client([redis_at(added[0])], password=PASSWORD)
      assert standby.read("GET", "first", seconds=PATIENCE) == b"1"

    lost = cluster.leaders()[1] if is_long else added[0] - 3
    with event(f"Machine {lost} is lost and replaced"):
      cluster.cut_power(lost)
    if not is_long:
      cluster.cli.expect(1, "add a machine", "machines", "remove", zones[added[0]].address)

    # Of the zones that have all their machines, the one with the most leaders.
    led = [zone_of(number) for number in cluster.leaders().values()]
    zone = max(ZONES.replace(zone_of(lost), ""), key=led.count)
    away = {number for number in cluster.up if zone_of(number) == zone}
    begin = time.monotonic()
    zones.cut(zone)
    cluster.up -= away
    writers.await_writes()
    time.sleep(30 if is_long else 2)
    writers.report(f"Zone {zone} with {led.count(zone)} leader(s) is cut off", begin)
    with event("It returns"):
      zones.connect(zone)
      cluster.up |= away

    with event(f"Machine {lost} returns"):
      cluster.boot(lost)
      cluster.await_line(lost, "no longer a member")

    with event("All machines lose their power, and start again"):
      everyone = sorted(cluster.up)
      cluster.cut_power(*everyone)
      cluster.boot(*everyone)

    # The machine that was lost stays, and in the other zones the newest.
    kept = {zone_of(number): number for number in (*everyone, lost)}.values()
    removed = sorted(cluster.up.difference(kept))
    with event("Shrinking to 3 machines"):
      cluster.up.difference_update(removed)
      cluster.cli.expect(0, "move a replica of group", "machines", "remove", "--wait",
                         "--timeout=60s", *(zones[number].address for number in removed))
      for number in removed:
        cluster.await_line(number, "shardkv has ended with 78")

  writers.verify(map(redis_at, kept))
  assert not has_all or has_all(Client([redis_at(lost)], PATIENCE, PASSWORD))
  cluster.cli.expect(0, "hello", "get", "greeting")
  # It may run for a moment, until the controllers answer.
  cluster.shells[removed[0]].attempt("systemctl enable --now shardkv")
  for text in ("was removed", "shardkv has ended with 78"):
    cluster.await_line(removed[0], text)
  for host in zones.values():
    assert "It is started again" not in log_of(host), f"a replica on {host.address} has crashed"


def pytest_generate_tests(metafunc):
  shapes = [(2, 1), (30, 1), (2, 4), (30, 4)] if metafunc.config.option.long else [(30, 1)]
  metafunc.parametrize("milliseconds, groups", shapes,
                       ids=[f"{delay}ms-{count}groups" for delay, count in shapes])


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.skipif(not os.path.exists("/dev/net/tun"), reason="needs /dev/net/tun")
@pytest.mark.needs("ip", "curl", "unshare", "apt-get")
def test_the_life_of_a_cluster(package, size, milliseconds, groups):
  isolated(life, package, milliseconds, groups, size("short", "long"))
