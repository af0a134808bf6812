"""Follows docs/guides/containers.md with a real control plane of Kubernetes, and real nodes in the
pods. While clients append, the cluster grows and shrinks, is upgraded while a pod is down, is
killed, and loses volumes. Then come the disasters that need a recovery or a backup."""

import functools
import glob
import json
import os
import pathlib
import re
import shutil
import signal
import time

import pytest

import api_server
import control_plane
from hosts import isolated
from kubelet import Kubelet
from pages import blocks
from processes import PATIENCE, ROOT, Command, wait_for
from resp import Connection

MANIFESTS = f"{ROOT}/Packaging/kubernetes"
# The old replica is given up after a minute of silence.
HEAL_SECONDS = 300
kubectl, shell = Command("kubectl"), Command("timeout", HEAL_SECONDS, "bash", "-euc")
client = kubectl.plus("exec", "shardkv-c-0", "--", "shardkv-cli")


def commands(phrase: str, **changes: str) -> str:
  """The first block of the page with this phrase."""
  block = next(one for one in blocks("docs/guides/containers.md") if phrase in one)
  for old, new in changes.items():
    block = block.replace(old, new)
  return block


def follow(phrase: str, **changes: str) -> str:
  print(f"{time.strftime('%T')} {phrase}")
  return shell.expect(0, "", commands(phrase, **changes))


def wait_healthy() -> None:
  shell("./roll-out.sh")
  client.wait_for("", "status", "--check")


def edit(old: str, new: str) -> None:
  for path in pathlib.Path().glob("**/*.yaml"):
    path.write_text(path.read_text().replace(old, new))


def begin_with_rolling_updates() -> None:
  """As in earlier manifests, from which an upgrade must be possible, too."""
  for name in ("shardkv-c", "shardkv-g1"):
    kubectl("patch", "statefulset", name, "--patch",
            '{"spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"partition":0}}}}')


def leave_and_apply() -> None:
  leave, remove = commands("leave 2").split("\n", 1)
  shell(leave)
  kubectl("apply", "-f", ".")
  wait_healthy()
  assert {shard["group"] for shard in json.loads(client("query", "--json"))["shards"]} == {1}
  assert not kubectl("get", "jobs", "-o", "name")
  shell(remove)


def upgrade_while_a_pod_is_down(kubelet: Kubelet) -> None:
  kubelet.needed.clear()
  kubelet.broken.add("shardkv-g1-0")
  kubelet.pod("shardkv-g1-0").signal(signal.SIGKILL)
  kubectl("wait", "--for=condition=ready=false", "pod/shardkv-g1-0")
  others = [kubelet.pod(f"shardkv-g1-{number}") for number in (1, 2)]
  edit("image: shardkv:", "image: next/shardkv:")
  upgrade = shell.start(commands("apply -f .\n"), log="upgrade.log")
  said = pathlib.Path("upgrade.log").read_text
  wait_for(lambda: "waiting for shardkv-g1-0" in said(), HEAL_SECONDS, said)
  time.sleep(3)
  assert upgrade.poll() is None and not any(pod.is_deleted for pod in others), said()
  kubelet.broken.clear()
  assert upgrade.wait() == 0, said()
  assert not kubelet.needed
  assert all(pod.container["image"].startswith("next/")
             for pod in list(kubelet.pods.values()) if pod.group)
  follow("upgrade --confirm")


def change_password(kubelet: Kubelet) -> None:
  """Redis clients log in with the new one while nothing restarts."""
  kubectl("patch", "secret", "shardkv", "--patch", '{"stringData": {"password": "second"}}')

  def is_known(address: str) -> bool:
    connection = Connection((address, 6379))
    try:
      connection.ask("AUTH", "second")
      return connection.ask("GET", "greeting").content == b"hello"
    finally:
      connection.close()

  for number in range(3):
    wait_for(functools.partial(is_known, kubelet.pod(f"shardkv-g1-{number}").address), PATIENCE,
             f"replica {number} does not read its new password", 0.5)


def lose_volumes(replicas: str) -> None:
  """kubectl's own wait can take the next pod of the same name for the deleted one, and hang."""
  uids = "--output=jsonpath={.items[*].metadata.uid}{.metadata.uid}"
  old = set(shell(f"kubectl get pod shardkv-{replicas} '{uids}'").split())
  assert old
  follow("pvc data-shardkv-g1-1", **{"g1-1": replicas})
  wait_for(lambda: old.isdisjoint(kubectl("get", "pods", uids).split()), HEAL_SECONDS,
           f"the pods {replicas} do not end", 0.5)


def lose_nothing(kubelet: Kubelet) -> None:
  follow("apply -f tasks/backups.yaml")
  bench = kubectl.start("exec", "shardkv-backups", "--", "shardkv-cli", "bench", "--verify",
                        "--mix=append=100", "--clients=8", "--rate=200", "--seconds=3600",
                        "--timeout=120s")
  follow("join 2=")
  leave_and_apply()
  begin_with_rolling_updates()
  upgrade_while_a_pod_is_down(kubelet)
  for pod in list(kubelet.pods.values()):
    if pod.group:
      pod.signal(signal.SIGKILL)
  kubectl("wait", "--for=condition=ready=false", "pod/shardkv-c-0")
  wait_healthy()
  lose_volumes("c-1")
  lose_volumes("g1-1")
  wait_healthy()
  configuration = client("query")
  follow("shardkv-c --replicas=0")
  wait_healthy()
  assert client("query") == configuration
  bench.send_signal(signal.SIGINT)
  said = bench.communicate(timeout=PATIENCE)[0]
  assert said.endswith("\nPASS\n"), said
  change_password(kubelet)


def recover_from_one_replica(group: str) -> None:
  names = {"g1": group} | ({"add 1": "add 0", "+6379": ""} if group == "c" else {})
  lose_volumes(group + "-{1,2}")
  stop, start = commands("tasks/recover.yaml", **names).rstrip().rsplit("\n", 1)
  shell.expect(0, "Kept: everything", stop)
  shell.expect(1, "scaled to 0", "./roll-out.sh")
  shell(start)
  for number in (1, 2):
    said = kubectl.wait_for("'shardkv-cli group add' makes", "logs", f"shardkv-{group}-{number}")
    identity = re.findall(r"makes replica (\w+)", said)[-1]
    follow("group add 1", **{"g1-1": f"g1-{number}"}, **names, ID=identity)
  wait_healthy()


def restore(options: str = "") -> None:
  path = re.findall(r"(?m)^/data/\S+", follow("apply -f tasks/backups.yaml"))[-1]
  follow("restore BACKUP", BACKUP=f"{path} {options}")


def live(image):
  kubelet = Kubelet(control_plane.ControlPlane(), image, os.getcwd())
  kubelet.start()
  os.chdir(shutil.copytree(MANIFESTS, "manifests"))
  follow("create secret")
  client("put", "greeting", "hello")
  lose_nothing(kubelet)
  keys = client("scan")

  follow("monday.tar")
  kubectl("delete", "-f", "tasks/backups.yaml")
  kubectl("create", "job", "nightly", "--from=cronjob/shardkv-backup")
  kubectl("wait", "--for=condition=complete", "--timeout=5m", "job/nightly")
  for group in ("g1", "c"):
    recover_from_one_replica(group)
    assert client("scan") == keys

  follow("--give-up-data")
  restore()
  assert client("scan") == keys

  kubectl("delete", "-f", "shardkv.yaml", "-f", "group-3.yaml", "--cascade=foreground")
  kubectl("delete", "pvc", "-l", "app=shardkv")
  kubectl("delete", "secret", "shardkv")
  os.remove("group-3.yaml")
  shutil.copy(f"{MANIFESTS}/group-1.yaml", ".")
  follow("create secret")
  restore()
  assert client("scan") == keys

  follow("join 2=")
  said = follow("--give-up-data")
  print(said)
  shards = re.search(r"--only-shards ([\d,-]+)", said)[1]
  assert client("scan") != keys
  restore(f"--only-shards {shards}")
  assert client("scan") == keys


def test_the_manifests_are_valid():
  files = glob.glob(f"{MANIFESTS}/**/*.yaml", recursive=True)
  Command("kubernetes-validate").expect(0, "", "--strict", *files)


@pytest.mark.root
@pytest.mark.slow(seconds=1500)
@pytest.mark.needs("unshare", "nsenter", "ip", "openssl")
def test_upgrades_and_disasters_as_the_guide_has_them(image):
  api_server.install()
  isolated(live, image)
