"""All controllers are lost for good while clients write. New ones that are made like the first ones
are refused; those of docs/reference/manual-clusters.md learn from the groups."""

import contextlib
import os
import pathlib
import shutil
import time
import urllib.error
import urllib.request

import pytest

import bench
from by_hand import Cluster
from processes import SERVER, Program, is_listening, wait_for
from resp import Connection


def has_logged(nodes, text):
  return any(text in pathlib.Path(f"{node.name}.log").read_text(encoding="utf-8") for node in nodes)


def information(node):
  with contextlib.closing(Connection(("127.0.0.1", node.redis))) as connection:
    return connection.ask("INFO").content


def wait_for_policy(node, name):
  wait_for(lambda: is_listening(node.redis) and f"policy:{name}".encode() in information(node), 30,
           f"{node.name} does not have {name}")


def readiness(node):
  try:
    with urllib.request.urlopen(f"http://127.0.0.1:{node.http}/readyz", timeout=10) as answer:
      return answer.read().decode()
  except urllib.error.HTTPError as error:
    return error.read().decode()


def is_ready(node):
  try:
    urllib.request.urlopen(f"http://127.0.0.1:{node.http}/readyz", timeout=10).close()
  except urllib.error.HTTPError:
    return False
  return True


def test_controllers_are_rebuilt_from_the_groups(ports, size):
  lines = {f'{{"key":"k{n}","value":"v{n}"}}' for n in range(size(10_000, 100_000))}
  with Cluster(ports, groups=2, replicas=3) as cluster:
    cli = cluster.patient

    def replace_controllers(*options):
      for node in cluster.groups[0]:
        node.lose()
      cluster.create(0, *options)

    cluster.join()
    cli.expect(0, "", "import", given="\n".join(lines))
    clients = bench.append(cluster.cli)
    time.sleep(2)

    replace_controllers()
    cli.wait_for(
      "'shardkv-server init --rebuild'", "join", f"1={cluster.members(1)}", succeeds=False)
    cluster.cli.wait_for("not the controllers that the group", "status", "--check", succeeds=False)
    assert any("lack the configurations" in readiness(node) for node in cluster.groups[0])

    replace_controllers("--rebuild")
    cli.wait_for("", "status", "--check")
    cli("weight", 1, 3, "--wait")
    cli("policy", "weighted", "--wait")
    assert not lines - set(cli("export").splitlines())
    clients.finish()


@pytest.mark.parametrize("restarts", [False, True], ids=["same leader", "new leader"])
def test_rebuilt_controllers_keep_the_settings_that_groups_know(ports, restarts):
  with Cluster(ports) as cluster:
    cli, (controller,), (replica,) = cluster.patient, *cluster.groups
    cluster.join()
    cli("balance", "load")
    cli("move-rate", "7MiB")
    cli("eviction", "volatile-ttl", "--database", 3)
    cli("eviction", "allkeys-lfu")
    policies = cli("eviction")
    wait_for_policy(replica, "allkeys-lfu")
    controller.lose()
    os.remove(f"{controller.name}.log")
    if restarts:
      replica.program.kill()
      replica.start()
    cluster.create(0, "--rebuild")
    cli.wait_for("", "status", "--check")
    assert cli("eviction") == policies
    for text in ("by the load of the groups", f"at most {7 << 20} bytes"):
      assert has_logged([controller], text) != restarts


@pytest.mark.parametrize("stale", [1, 2])
@pytest.mark.parametrize("is_other_down", [False, True], ids=["differs", "silent"])
def test_a_rebuild_does_not_bring_back_a_policy_that_was_removed(ports, stale, is_other_down):
  with Cluster(ports, groups=2) as cluster:
    cli, (controller,) = cluster.patient, cluster.groups[0]
    (old,), (other,) = cluster.groups[stale], cluster.groups[3 - stale]
    cluster.join()
    cli("eviction", "allkeys-lru")
    for node in (old, other):
      wait_for_policy(node, "allkeys-lru")
    old.program.kill()
    cli("eviction", "noeviction")
    wait_for_policy(other, "noeviction")
    controller.lose()
    old.start()
    if is_other_down:
      other.program.kill()
    cluster.create(0, "--rebuild")
    wait_for(lambda: has_logged([controller], "database 0 keeps all keys"), 60, "no warning")
    if is_other_down:
      other.start()
    for node in (old, other):
      wait_for_policy(node, "noeviction")
    cli.expect(0, "All databases keep all keys", "eviction")
    cli.wait_for("", "status", "--check")


def test_controllers_from_a_copy_do_not_bring_back_a_policy_that_was_removed(ports):
  with Cluster(ports) as cluster:
    cli, (controller,), (replica,) = cluster.patient, *cluster.groups
    cluster.join()
    cli("eviction", "allkeys-lru")
    cli("eviction", "volatile-ttl", "--database", 3)
    wait_for_policy(replica, "allkeys-lru")
    controller.program.kill()
    shutil.copytree(controller.name, "copy")
    controller.start()
    cli("eviction", "noeviction")
    wait_for_policy(replica, "noeviction")
    controller.lose()
    os.rename("copy", controller.name)
    controller.start()
    wait_for(lambda: "Database 0" not in cli("eviction"), 30, "the old policy is back")
    cli.expect(0, "Database 3", "eviction")
    assert b"policy:noeviction" in information(replica)
    cli("eviction", "allkeys-lfu")
    wait_for_policy(replica, "allkeys-lfu")


def test_controllers_are_rebuilt_from_a_group_that_was_recovered_from_one_replica(ports):
  with Cluster(ports, replicas=3) as cluster:
    cli, (survivor, *others) = cluster.patient, cluster.groups[1]
    cluster.join()
    cli("put", "greeting", "hello")
    wait_for(lambda: b"db0:keys=1" in information(survivor), 30, "the replica lacks the key")
    for node in cluster.groups[0] + others:
      node.lose()
    survivor.program.kill()
    cluster.create(0, "--rebuild")
    SERVER("recover", "--data", survivor.name, "--yes")
    survivor.start()
    assert cli("get", "greeting").strip() == "hello"
    cli("put", "after", "loss")
    cluster.nodes = [*cluster.groups[0], survivor]


@pytest.mark.slow
def test_controllers_that_were_emptied_at_different_times_tell_the_way_out(ports):
  with Cluster(ports, replicas=3) as cluster:
    cli, controllers = cluster.patient, cluster.groups[0]

    def empty(nodes):
      for node in nodes:
        node.lose()
      for node in nodes:
        node.program = Program(
          f"{node.name}.log", *SERVER.words, "run", "--create", "--data", node.name, "-c",
          f"{node.name}.toml", "--cluster=shop", "--group=0", "--members", cluster.members(0),
          "--self", node.address)

    cluster.join()
    cli("put", "greeting", "hello")
    empty(controllers[:1])
    wait_for(lambda: has_logged(controllers, "this replica replaces"), 60, "it took no new id")
    empty(controllers[1:])
    for node in controllers:
      wait_for(lambda node=node: has_logged([node], "empty all folders"), 60, "no advice")
    assert not any(is_ready(node) for node in controllers)
    empty(controllers)
    cli.wait_for("", "status", "--check")
    assert cli("get", "greeting").strip() == "hello"


def test_a_cluster_that_is_made_again_keeps_and_restores_the_backups_of_its_name(ports):
  os.mkdir("backups")
  with Cluster(ports, groups=1, replicas=1) as cluster:
    cli = cluster.patient
    cluster.join()
    cli("put", "greeting", "hello")
    cli("backup", "backups/old")
    for group in (0, 1):
      for node in cluster.groups[group]:
        node.lose()
    for group in (0, 1):
      cluster.create(group)
    cluster.join()
    for name in ("empty1", "empty2"):
      cli("backup", f"backups/{name}", "--keep=1")
    assert sorted(os.listdir("backups")) == ["empty2", "old"]
    cli.expect(65, "cannot open backups/older: No such file", "restore", "backups/older")
    cli.expect(0, "new cluster with the name", "restore", "backups/old", "--progress=progress")
    assert cli("get", "greeting").strip() == "hello"
