"""All controllers are lost for good while clients write. New ones that are made like the first ones
are refused; those of docs/guides/disaster-recovery.md learn from the groups."""

import os
import time

import bench
from by_hand import Cluster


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

    replace_controllers("--rebuild")
    cli.wait_for("", "status", "--check")
    cli("weight", 1, 3, "--wait")
    cli("policy", "weighted", "--wait")
    assert not lines - set(cli("export").splitlines())
    clients.finish()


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
    cli.expect(0, "new cluster with the name", "restore", "backups/old", "--progress=progress")
    assert cli("get", "greeting").strip() == "hello"
