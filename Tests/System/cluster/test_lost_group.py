"""One of two groups loses all its replicas, and the guide's commands bring the cluster back."""

import re
import shlex
import time

import pytest

from load import Load
from pages import blocks
from processes import wait_for

LINES = {f'{{"key":"k{n}","value":"v{n}"}}' for n in range(5000)}
GROUP_2 = (4, 5, 6)


def members(hosts, port):
  return ",".join(f"10.0.0.{host}:{port}" for host in hosts)


CONTROLLERS = members((1, 2, 3), 7101)
GROUPS = [CONTROLLERS, members((1, 2, 3), 7111), members(GROUP_2, 7111)]


def run_node(host, group):
  return host.start(f"shardkv-server run --data g{group} --controllers {CONTROLLERS}")


def create_node(host, group):
  host.shell(f"shardkv-server init --data g{group} --cluster shop --group {group} "
             f"--members {GROUPS[group]}")
  return run_node(host, group)


def at_terminal(host, command):
  """Runs it at a terminal, where somebody types the number of the group."""
  return host.shell.attempt(f"script -qec {shlex.quote(command)} /dev/null", given="2\n")


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.quiet
@pytest.mark.needs("ip", "script")
def test_the_guide_for_a_lost_group(hosts, folder, monkeypatch):
  monkeypatch.setenv("SHARDKV_ENDPOINTS", CONTROLLERS)
  monkeypatch.setenv("SHARDKV_TIMEOUT", "20s")
  monkeypatch.setenv("XDG_STATE_HOME", str(folder))
  save, restore, start_new, join_new = (
    block.replace("/backups/", f"{folder}/")
    for block in blocks("docs/guides/disaster-recovery.md",
                        heading="All replicas of a group are lost")
    + blocks("docs/reference/manual-clusters.md", heading="A group is lost"))
  give_up = re.search(".*give-up-data.*", restore)[0]
  cli, lost = hosts[1].command.plus("shardkv-cli"), [hosts[number] for number in GROUP_2]

  for number in (1, 2, 3):
    for group in (0, 1):
      create_node(hosts[number], group)
  for host in lost:
    create_node(host, 2)
  for group in (1, 2):
    cli.wait_for("", "join", f"{group}={GROUPS[group]}", "--wait")
  cli.expect(0, "", "import", "-", given="\n".join(LINES))
  cli("backup", folder / "monday")
  busy = next(key for key in map("busy{}".format, range(100))
              if re.search(r"(?m)^group +1\b", cli("where", key)))

  writer = hosts[2].command.plus("shardkv-cli", "put", busy, "value", "--timeout", "1s")
  with Load(writer, pause=0.05) as load:
    # Only one controller, on the third machine, still reaches group 2.
    routes = [(host, f"10.0.0.{number}") for host in lost for number in (1, 2)]
    for host, address in routes:
      host.ip("route", "add", "blackhole", address)
    time.sleep(3)
    code, said = at_terminal(hosts[1], give_up)
    assert code != 0 and "of group 2 answers 10.0.0.3:" in said, "a cut-off group was given up"
    for host, address in routes:
      host.ip("route", "del", "blackhole", address)
    cli.wait_for("", "status", "--check")

    for host in lost:
      host.kill()
      host.shell("mv g2 old")
    hosts[1].shell(save)

    # Automation may repeat the first commands: the empty group must not pass for the old one.
    for process in [create_node(host, 2) for host in lost]:
      process.wait(20)
    assert "group 2 was created again" in "".join(host.shell("cat log") for host in lost)
    assert cli.attempt("status", "--check", "--timeout", "2s")[0] != 0

    code, said = at_terminal(hosts[1], give_up)
    assert code == 0, said
    shards = re.findall(r"--only-shards [\d,-]+", said)[0]
    hosts[1].shell(re.sub(r"--only-shards [\d,-]+", shards, restore.replace(give_up, "")))
    assert not LINES - set(cli("export").splitlines())

    # The old folders turn up after all. Their replicas stop, and delete nothing. They reach the
    # controllers only when all run, since one that comes after the others have gone hears nothing.
    routes = [(host, f"10.0.0.{number}") for host in lost for number in (1, 2, 3)]
    for host, address in routes:
      host.ip("route", "add", "blackhole", address)
    for host in lost:
      host.shell("rm -r g2; mv old g2; : >log")
    old = [run_node(host, 2) for host in lost]
    for host in lost:
      host.shell.wait_for("ready", "cat log")
    time.sleep(2)
    for host, address in routes:
      host.ip("route", "del", "blackhole", address)
    wait_for(lambda: all(one.poll() is not None for one in old), 20, "an old replica still runs")
    assert all((host.folder / "g2").is_dir() for host in lost)

    for number in (7, 8, 9):
      hosts[number].start(start_new)
    hosts[1].shell.wait_for("", join_new)
    cli.wait_for("", "status", "--check")
  assert load.count > 0
  assert not LINES - set(cli("export").splitlines())
