"""Runs the commands of the pages on clusters made by hand as they are written. The cluster begins
with the last release before `shardkv-server start`. While clients write, it is upgraded, gets a new
machine for a lost one, and is adopted. test_zones.py has the guide for deploying."""

import json
import re
import shutil

import pytest

from hosts import Hosts, hide_hosts, isolated
from installed import GUIDE, LOGIN, Writers, make_machine
from pages import blocks

HEALTHY = "Every group survives 1 failure."
PASSWORD = "a password of your own"
PROGRAMS = ("shardkv-server", "shardkv-cli")
# The lines of the guide for deploying that write the node password and machine.env.
MACHINE_FILES = (blocks(GUIDE, heading="Install and start")[0].partition("\n")[2]
                 .rpartition("systemctl")[0].replace("a password for clients", PASSWORD))
# The first step to requiring logins.
NODE_PASSWORD = f"""
{MACHINE_FILES.splitlines()[0]}
echo 'access.node-password-file = "/etc/shardkv/node-password"' | tee -a /etc/shardkv/{{c,g1}}.toml
"""


def commands(heading):
  return blocks("docs/reference/manual-clusters.md", heading=heading)


def redis_at(number):
  return f"10.0.0.{number}", 7311


def found(hosts, shells, old_programs):
  install, join = commands("Install and start")[:2]
  for number in (1, 2, 3):
    # The commands must suit the current programs, too.
    shells[number](install.rpartition("systemctl")[0] + "rm -r /var/lib/shardkv/{c,g1}")
    for name in PROGRAMS:
      path = hosts[number].folder / "root/usr/bin" / name
      path.rename(f"{path}.new")
      shutil.copy(f"{old_programs}/{name}", path)
    shells[number](install.partition("\n")[2])
    shells[number](commands("Ports")[0])
  shells[2](join)
  shells[1].wait_for(HEALTHY, "shardkv-cli status")
  shells[1].expect(0, "0.3.0", "shardkv-server --version")


def upgrade(shells):
  for shell in shells:
    shell("for new in /usr/bin/shardkv-*.new; do mv $new ${new%.new}; done" + NODE_PASSWORD)
    shell(commands("Upgrade")[0])
    shell.wait_for("", "shardkv-cli status --check")
  shells[0].wait_for("", "shardkv-cli upgrade --confirm")
  shells[2].expect(0, "<html", f'curl -sSu any:"{PASSWORD}" http://10.0.0.1:7201/')
  shells[2].wait_for("ok", "curl -sS http://10.0.0.2:7211/readyz")
  shells[2].expect(0, "written to", "shardkv-cli backup backup")


def replace(hosts, shells):
  old = [re.search(r"(\S+) .*10\.0\.0\.3", shells[1](f"shardkv-cli group members {group}"))[1]
         for group in (0, 1)]
  hosts[3].kill()
  create, exchange = commands("Replace a machine")[:2]
  new = re.findall("replica ([0-9a-f]{16})", shells[4].expect(0, "", create))
  for group, command in zip((0, 1), exchange.splitlines(), strict=True):
    shells[1](command.replace("OLD", old[group]).replace("NEW", new[group]))
  shells[4].wait_for(HEALTHY, "shardkv-cli status")


def replicas(shells):
  """The ids and addresses of all members, and the inodes of all folders of replicas."""
  members = [shells[0].wait_for("", f"{LOGIN} shardkv-cli group members {group}")
             for group in (0, 1)]
  return (sorted(re.findall(r"([0-9a-f]{16}) .*?(10\.0\.0\.\S+)", "".join(members))),
          [shell("find /var/lib/shardkv -mindepth 1 -maxdepth 1 -type d -printf '%f %i\n' | sort")
           for shell in shells])


def adopt(shells):
  for shell in shells:
    shell("""echo 'access.require-login = true' | tee -a /etc/shardkv/{c,g1}.toml
      kill -HUP $(cat /run/{c,g1}.pid)""")
  before = replicas(shells)
  assert len(before[0]) == 6 and all(len(folders.splitlines()) == 2 for folders in before[1])
  for shell in shells:
    shell(MACHINE_FILES)
    shell(commands("Hand the cluster over to `start`")[0])
    shell.wait_for("", f"{LOGIN} shardkv-cli status --check")
  for number in (1, 2, 4):
    shells[0].wait_for(f"10.0.0.{number}", f"{LOGIN} shardkv-cli machines")
  shells[0].wait_for("would move no replica", f"{LOGIN} shardkv-cli machines manage --dry-run")
  shells[0].wait_for("Done", f"{LOGIN} shardkv-cli machines manage")
  overview = json.loads(shells[2](f"{LOGIN} shardkv-cli machines --wait --json"))
  assert overview["managed"] and not overview["changes"] and not overview["warnings"], overview
  assert replicas(shells) == before
  # The counters have begun with the adoption.
  for shell in shells:
    for port in (7201, 7211):
      metrics = shell(f'curl -sSu any:"{PASSWORD}" http://127.0.0.1:{port}/metrics')
      assert re.findall(r'(?m)^shardkv_snapshots_total{.*"received".*} (\S+)', metrics) == ["0"]


def by_hand(package, old_programs):
  hide_hosts()
  with Hosts() as hosts:
    hosts.admit()
    shells = {number: make_machine(hosts[number], package) for number in (1, 2, 3, 4)}
    found(hosts, shells, old_programs)
    shells[4](commands("Install and start")[0].partition("\nrunuser")[0] + NODE_PASSWORD)
    with Writers(["any"], list(map(redis_at, (1, 2, 3))), PASSWORD) as writers:
      writers.await_writes()
      with writers.event("Upgrade"):
        upgrade([shells[number] for number in (1, 2, 3)])
      with writers.event("Replacing a machine"):
        replace(hosts, shells)
      writers.add(redis_at(4))
      with writers.event("Adoption"):
        adopt([shells[number] for number in (1, 2, 4)])
    writers.verify(map(redis_at, (1, 2, 4)))
    shells[4].expect(0, "hello", f"{LOGIN} shardkv-cli get greeting")


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.needs("ip", "nft", "curl", "unshare", "apt-get", "runuser")
@pytest.mark.parametrize("release", ["9da9dc6"])
def test_a_cluster_made_by_hand_is_upgraded_and_adopted(package, old_programs):
  isolated(by_hand, package, old_programs)
