"""Runs the commands of the pages on deploying as they are written, on hosts with root folders above
this machine's. A machine is replaced, too."""

import os
import pathlib
import re
import shutil

import pytest

from hosts import Hosts, isolated
from pages import blocks
from processes import Command

SYSTEMCTL = pathlib.Path(__file__).with_name("systemctl.sh")
HEALTHY = "Every group survives 1 failure."
GUIDE = "docs/guides/deploying.md"
LOGIN = "SHARDKV_PASSWORD_FILE=/etc/shardkv/node-password"


def commands(heading, page="docs/reference/manual-clusters.md"):
  return blocks(page, heading=heading)


def make_machine(host, package):
  """Returns a shell of its root, who has the package and no Swift."""
  Command("bash", "-euc")(f"""mount -t tmpfs tmpfs {host.folder}; cd {host.folder}
    mkdir above merged root
    mount -t overlay overlay root -o lowerdir=/,upperdir=above,workdir=merged
    for name in proc dev; do mount --rbind /$name root/$name; done
    for name in run tmp; do mount -t tmpfs tmpfs root/$name; done""")
  root = host.folder / "root"
  name = re.search(r"shardkv_\S*\.deb", commands("Install and start")[0])[0]
  shutil.copy(package, root / "tmp" / name)
  shutil.copy(SYSTEMCTL, root / "usr/local/bin/systemctl")
  return host.command.plus(
    shutil.which("chroot"), root, "env", "-iC", "/tmp", "HOME=/", "DEBIAN_FRONTEND=noninteractive",
    "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "bash", "-euc")


def deploy(package):
  # The names of the hosts end with this process, even if it is killed.
  os.makedirs("/run/netns", exist_ok=True)
  Command("mount")("-t", "tmpfs", "tmpfs", "/run/netns")
  with Hosts() as hosts:
    shells = {number: make_machine(hosts[number], package) for number in (1, 2, 3, 4)}
    install, join = commands("Install and start")[:2]
    for number in (1, 2, 3):
      shells[number](install)
      shells[number](commands("Ports")[0])
    shells[2](join)
    shells[1].expect(0, HEALTHY, "shardkv-cli status")
    shells[3].expect(0, "<html", 'curl -sSu any:"a password of your own" http://10.0.0.1:7201/')
    shells[3].expect(0, "ok", "curl -sS http://10.0.0.2:7211/readyz")
    shells[3].expect(0, "written to", "shardkv-cli backup backup")

    old = [re.search(r"(\S+) .*10\.0\.0\.3", shells[1](f"shardkv-cli group members {group}"))[1]
           for group in (0, 1)]
    hosts[3].kill()
    shells[4](install.partition("\nrunuser")[0])
    create, replace = commands("Replace a machine")[:2]
    new = re.findall("replica ([0-9a-f]{16})", shells[4].expect(0, "", create))
    for group, command in zip((0, 1), replace.splitlines(), strict=True):
      shells[1](command.replace("OLD", old[group]).replace("NEW", new[group]))

    for number in (1, 2, 4):
      shells[number](commands("Upgrade")[0])
      shells[number].wait_for("", "shardkv-cli status --check")
    shells[4].expect(0, HEALTHY, "shardkv-cli status")
    shells[4].expect(0, "hello", "shardkv-cli get greeting")
    adopt([shells[number] for number in (1, 2, 4)])


def adopt(shells):
  install = commands("Install and start", GUIDE)[0].partition("\n")[2].rpartition("systemctl")[0]
  for shell in shells:
    shell(install.replace("a password for clients", "a password of your own"))
    shell(commands("Adopt a cluster that was made by hand", "docs/guides/machines.md")[0])
    shell.wait_for("", f"{LOGIN} shardkv-cli status --check")
  shells[0].wait_for("Done", f"{LOGIN} shardkv-cli machines manage")
  shells[1].expect(0, "hello", f"{LOGIN} shardkv-cli get greeting")
  assert "not repaired" not in shells[2](f"{LOGIN} shardkv-cli machines")


def start(package):
  os.makedirs("/run/netns", exist_ok=True)
  Command("mount")("-t", "tmpfs", "tmpfs", "/run/netns")
  with Hosts() as hosts:
    shells = {number: make_machine(hosts[number], package) for number in (1, 2, 3, 4)}
    install, use = commands("Install and start", GUIDE)
    for number, shell in shells.items():
      shell(install.replace("ZONE=a", f"ZONE=z{number % 3}"))
    shells[2].wait_for("group 1 (leader)", use)
    shells[3].expect(0, "<html", 'curl -sSu any:"a password for clients" http://10.0.0.1:7200/')
    shells[3].expect(64, "log-in", "shardkv-cli get greeting")
    # The fourth has found out its own address.
    shells[4].wait_for("10.0.0.4", f"{LOGIN} shardkv-cli machines")
    shells[1](commands("Upgrade", GUIDE)[0])
    shells[1].wait_for("", f"{LOGIN} shardkv-cli status --check")
    shells[4].expect(0, "hello", f"{LOGIN} shardkv-cli get greeting")


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.needs("ip", "nft", "curl", "unshare", "apt-get", "runuser")
@pytest.mark.parametrize("way", [start, deploy])
def test_the_guides_for_deploying(package, way):
  isolated(way, package)
