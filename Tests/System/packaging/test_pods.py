"""Follows docs/guides/containers.md with a real control plane of Kubernetes, and real programs in
the pods. While clients append, the cluster grows and shrinks, is upgraded while a pod is down,
restarts, and loses a volume. The long form adds a second group, and the disasters that need a
recovery or a backup. A cluster on the released manifests keeps running, and moves to the present
ones."""

import base64
import contextlib
import glob
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import time

import pytest
import yaml

import api_server
from control_plane import ControlPlane
from hosts import isolated
from kubelet import Kubelet
from pages import blocks
from processes import PATIENCE, ROOT, Command, wait_for
from resp import Connection

MANIFESTS = f"{ROOT}/Packaging/kubernetes"
# The last release with a StatefulSet for each group.
RELEASE = "9da9dc6"
# The released manifests give a replica up after a minute of silence.
HEAL_SECONDS = 300
# Of the nodes of pods 0 to 5. The first three lack a zone, so replicas have to move to the fourth.
ZONES = "aabcbc"
kubectl, shell = Command("kubectl"), Command("timeout", HEAL_SECONDS, "bash", "-euc")
client = kubectl.plus("exec", "shardkv-0", "--", "shardkv-cli")


def commands(phrase: str, **changes: str) -> str:
  """The first block of the pages with this phrase."""
  pages = "docs/guides/containers.md", "docs/reference/compatibility.md"
  block = next(one for page in pages for one in blocks(page) if phrase in one)
  for old, new in changes.items():
    block = block.replace(old, new)
  return block


def follow(phrase: str, **changes: str) -> str:
  print(f"{time.strftime('%T')} {phrase}")
  return shell.expect(0, "", commands(phrase, **changes))


def start_kubernetes(image: str, *flags: str) -> Kubelet:
  """Ends in a copy of the manifests."""
  kubelet = Kubelet(ControlPlane(*flags), image, os.getcwd())
  nodes = [{"apiVersion": "v1", "kind": "Node", "metadata": {
    "name": f"shardkv-{number}", "labels": {"topology.kubernetes.io/zone": zone}}}
    for number, zone in enumerate(ZONES)]
  kubectl.expect(0, "created", "create", "-f", "-", given=yaml.dump_all(nodes))
  kubelet.start()
  os.chdir(shutil.copytree(MANIFESTS, "manifests"))
  return kubelet


def machines() -> list[dict]:
  """In the order of their pods."""
  listed = json.loads(client("machines", "--json", "--timeout=60s"))["machines"]
  return sorted(listed, key=lambda machine: machine["name"])


def voters(group: int) -> list[int]:
  """The numbers of the pods that have them."""
  return [int(re.search(r"\d+", machine["name"])[0]) for machine in machines()
          for replica in machine["replicas"]
          if replica["group"] == group and replica["role"] in ("leader", "voter")]


def wait_healthy() -> None:
  shell("./roll-out.sh")
  client.wait_for("", "status", "--check")


def edit(old: str, new: str) -> None:
  for path in pathlib.Path().glob("**/*.yaml"):
    path.write_text(path.read_text().replace(old, new))


@contextlib.contextmanager
def verified_appends(pod: str):
  bench = kubectl.start("exec", pod, "--", "shardkv-cli", "bench", "--verify", "--mix=append=100",
                        "--clients=8", "--rate=200", "--seconds=3600", "--timeout=120s")
  yield
  assert bench.poll() is None, bench.communicate()[0]
  bench.send_signal(signal.SIGINT)
  said = bench.communicate(timeout=PATIENCE)[0]
  print(said)
  assert said.endswith("\nPASS\n"), said


@contextlib.contextmanager
def replacing(kubelet: Kubelet, *names: str):
  """Waits until other pods have these names. kubectl's own wait can take the next pod of a name for
  the deleted one, and hang."""
  old = [kubelet.pod(name) for name in names]
  yield

  def are_new() -> bool:
    return set(names) <= {pod.name for pod in list(kubelet.pods.values()) if pod not in old}

  wait_for(are_new, HEAL_SECONDS, f"the pods {names} are not replaced", 0.5)


def lose_volumes(kubelet: Kubelet, *names: str) -> None:
  with replacing(kubelet, *names):
    for name in names:
      follow("pvc data-shardkv-1", **{"shardkv-1": name})


def check_clients(kubelet: Kubelet, password: str, count: int) -> None:
  """So many pods are behind the Service for clients, and each serves both of its ports."""

  def serving() -> list[str]:
    return [pod.address for pod in list(kubelet.pods.values())
            if pod.is_selected_by("shardkv-clients")]

  def serves(address: str) -> bool:
    with contextlib.closing(Connection((address, 6379))) as redis:
      redis.ask("AUTH", password)
      if redis.ask("GET", "greeting").content != b"hello":
        return False
    login = base64.b64encode(f"default:{password}".encode()).decode()
    with contextlib.closing(http.client.HTTPConnection(address, 7200, timeout=PATIENCE)) as web:
      web.request("GET", "/metrics",
                  headers={"Host": "shardkv-clients:7200", "Authorization": f"Basic {login}"})
      return web.getresponse().status == 200

  wait_for(lambda: len(found := serving()) == count and all(map(serves, found)), PATIENCE,
           lambda: f"not {count} pods serve clients, of {serving()}", 0.5)


def grow(kubelet: Kubelet) -> None:
  client.wait_for("cannot move", "machines", "remove", "shardkv-2.shardkv-pods", succeeds=False)
  follow("--replicas=6")
  wait_for(lambda: len(machines()) == 6, PATIENCE, lambda: client("machines"), 0.5)
  assert "".join(machine["zone"] for machine in machines()) == ZONES
  client("machines", "--wait")
  for group in (0, 1):
    assert sorted(ZONES[number] for number in voters(group)) == ["a", "b", "c"]
  # Three voters and three standbys.
  check_clients(kubelet, "a password of your own", 6)
  assert "statefulset.apps/shardkv" in kubectl("apply", "-f", ".")
  assert kubectl("get", "statefulset", "shardkv", "--output=jsonpath={.spec.replicas}") == "6"


def add_group() -> None:
  follow("groups 2")
  assert sorted(voters(1) + voters(2)) == list(range(6))
  assert {shard["group"] for shard in json.loads(client("query", "--json"))["shards"]} == {1, 2}
  wait_healthy()


def wait_refused(kubelet: Kubelet, name: str) -> None:
  def codes() -> list[int]:
    return [code for pod in list(kubelet.pods.values()) if pod.name == name
            for code in pod.exit_codes]

  assert wait_for(codes, PATIENCE, f"{name} does not end")[0] == 78
  assert "was removed from the cluster" in kubectl("logs", name)


def shrink(kubelet: Kubelet) -> None:
  follow("machines remove")
  for number in (3, 4, 5):
    wait_refused(kubelet, f"shardkv-{number}")
  # One volume is forgotten, and returns.
  follow("pvc data-shardkv-{3,4,5}", **{"{3,4,5}": "{4,5}"})
  wait_healthy()
  assert len(machines()) == 3 and voters(0) == voters(1) == [0, 1, 2]
  wait_for(lambda: "shardkv-3" not in kubectl("get", "pods"), PATIENCE, "a fourth pod stays", 0.5)
  kubectl("scale", "statefulset", "shardkv", "--replicas=4")
  wait_refused(kubelet, "shardkv-3")
  lose_volumes(kubelet, "shardkv-3")
  wait_for(lambda: len(machines()) == 4, PATIENCE, lambda: client("machines"), 0.5)
  client("machines", "remove", "shardkv-3.shardkv-pods", "--wait")
  follow("pvc data-shardkv-{3,4,5}", **{"{3,4,5}": "3"})
  wait_healthy()


def upgrade_while_a_pod_is_down(kubelet: Kubelet) -> None:
  kubelet.needed.clear()
  kubelet.broken.add("shardkv-0")
  kubelet.pod("shardkv-0").signal(signal.SIGKILL)
  kubectl("wait", "--for=condition=ready=false", "pod/shardkv-0")
  others = [kubelet.pod(f"shardkv-{number}") for number in (1, 2)]
  edit("image: shardkv:", "image: next/shardkv:")
  with replacing(kubelet, "shardkv-0"):
    upgrade = shell.start(commands("apply -f .\n"), log="upgrade.log")
  said = pathlib.Path("upgrade.log").read_text
  wait_for(lambda: "waiting for shardkv-0" in said(), HEAL_SECONDS, said)
  time.sleep(3)
  assert upgrade.poll() is None and not any(pod.is_deleted for pod in others), said()
  kubelet.broken.clear()
  assert upgrade.wait() == 0, said()
  assert not kubelet.needed
  assert all(pod.container["image"].startswith("next/")
             for pod in list(kubelet.pods.values()) if pod.set)
  follow("upgrade --confirm")


def change_secret(kubelet: Kubelet, key: str) -> None:
  before = kubelet.secrets["shardkv"]
  kubectl("patch", "secret", "shardkv", "--patch", json.dumps({"stringData": {key: f"new {key}"}}))
  wait_for(lambda: kubelet.secrets["shardkv"] != before, PATIENCE, "the Secret does not arrive")


def restart_with_another_node_password(kubelet: Kubelet) -> None:
  """All pods get other IP addresses at once."""
  change_secret(kubelet, "node-password")
  with replacing(kubelet, "shardkv-0", "shardkv-1", "shardkv-2"):
    follow("delete pod -l")
  wait_healthy()


def lose_one_volume(kubelet: Kubelet) -> None:
  lost = machines()[1]["id"]
  lose_volumes(kubelet, "shardkv-1")
  wait_for(lambda: lost not in [machine["id"] for machine in machines()], PATIENCE,
           lambda: client("machines"), 0.5)
  wait_healthy()
  assert voters(0) == voters(1) == [0, 1, 2]


def recover_from_one_pod(kubelet: Kubelet) -> None:
  lose_volumes(kubelet, "shardkv-1", "shardkv-2")
  stop, start = commands("tasks/recover.yaml").rstrip().rsplit("\n", 1)
  assert shell.expect(0, "", stop).count("Kept: everything") == 2
  shell.expect(1, "scaled to 0", "./roll-out.sh")
  shell(start)
  kubectl.wait_for("", "wait", "--for=condition=ready", "pod/shardkv-0")
  wait_healthy()
  assert voters(0) == voters(1) == [0, 1, 2]


def restore_after_losing_all() -> None:
  follow("delete pvc -l")
  assert not client("scan")
  path = re.findall(r"(?m)^/data/\S+", follow("apply -f tasks/backups.yaml"))[-1]
  follow("restore BACKUP", BACKUP=path)


def live(image, form):
  kubelet = start_kubernetes(image, "--feature-gates=PodTopologyLabelsAdmission=true")
  follow("create secret")
  client("put", "greeting", "hello")
  # All delays of the controllers follow this one.
  client("machines", "set", "replace-after", "30s")
  follow("apply -f tasks/backups.yaml")
  with verified_appends("shardkv-tools"):
    grow(kubelet)
    if form == "long":
      add_group()
    shrink(kubelet)
    upgrade_while_a_pod_is_down(kubelet)
    restart_with_another_node_password(kubelet)
    lose_one_volume(kubelet)
  change_secret(kubelet, "password")
  check_clients(kubelet, "new password", 3)
  keys = client("scan")

  follow("monday.tar")
  kubectl("delete", "-f", "tasks/backups.yaml")
  kubectl("create", "job", "nightly", "--from=cronjob/shardkv-nightly")
  kubectl("wait", "--for=condition=complete", "--timeout=5m", "job/nightly")
  if form == "long":
    recover_from_one_pod(kubelet)
    assert client("scan") == keys
    restore_after_losing_all()
    assert client("scan") == keys


def move_from_released(image, released, form):
  """Without the feature gate, pods get no zone from their nodes."""
  kubelet = start_kubernetes(image)
  old_shell = Command("env", "-C", released, *shell.words)
  old_client = kubectl.plus("exec", "shardkv-c-0", "--", "shardkv-cli")
  create_secret, start_new = commands("create secret").split("\nkubectl apply")
  shell(create_secret)
  old_shell("kubectl apply -f . && ./roll-out.sh")
  old_client("join", "1=shardkv-g1-0.shardkv:7100", "--wait")
  old_client("put", "greeting", "hello")
  if form == "long":
    old_shell("kubectl apply -f tasks/backups.yaml")
    kubectl("wait", "--for=condition=ready", "--timeout=5m", "pod/shardkv-backups")
    with verified_appends("shardkv-backups"):
      old_shell("sed -i 's|image: |&next/|' *.yaml && kubectl apply -f . && ./roll-out.sh")
      lose_volumes(kubelet, "shardkv-c-1", "shardkv-g1-1")
      old_shell("./roll-out.sh")
    old_shell("kubectl delete -f tasks/backups.yaml")
  old_client.wait_for("", "status", "--check")
  keys, old_pods = old_client("scan"), [pod for pod in list(kubelet.pods.values()) if pod.set]

  shell(f"kubectl apply{start_new}")
  assert [machine["zone"] for machine in machines()] == [""] * 3
  # It exits with 1 if the new manifests have changed one of its objects.
  old_shell("kubectl diff -f .")
  follow("apply -f tasks/backups.yaml")
  follow("/data/moved")
  assert not any(pod.is_deleted or pod.exit_codes for pod in old_pods)
  assert old_client("scan") == keys
  old_shell("kubectl delete -f . --cascade=foreground && kubectl delete pvc -l app=shardkv")
  shell("kubectl diff -f .")
  assert "Terminating" not in kubectl("get", "pvc")
  check_clients(kubelet, "a password of your own", 3)
  assert client("scan") == keys


def objects(folder) -> list[dict]:
  return [one for path in pathlib.Path(folder).glob("**/*.yaml")
          for one in yaml.safe_load_all(path.read_text())]


@pytest.fixture
def released_manifests(folder):
  code, _ = Command("git", "-C", ROOT, "archive").attempt(
    f"--output={folder}/released.tar", "--prefix=released/", f"{RELEASE}:Packaging/kubernetes")
  if code:
    pytest.skip(f"needs the commit {RELEASE}: run 'git fetch --unshallow'")
  Command("tar")("-xf", "released.tar")
  return folder / "released"


def test_the_manifests_are_valid():
  files = glob.glob(f"{MANIFESTS}/**/*.yaml", recursive=True)
  Command("kubernetes-validate").expect(0, "", "--strict", *files)


def test_each_pod_needs_a_node_of_its_own():
  """The stand-in for the scheduler would not notice."""
  [pod] = [one["spec"]["template"] for one in objects(MANIFESTS) if one["kind"] == "StatefulSet"]
  assert pod["spec"]["affinity"]["podAntiAffinity"] == {
    "requiredDuringSchedulingIgnoredDuringExecution": [{
      "topologyKey": "kubernetes.io/hostname",
      "labelSelector": {"matchLabels": pod["metadata"]["labels"]}}]}


def test_no_name_or_label_is_one_of_the_released_manifests(released_manifests):
  def names(folder):
    found = set()
    for one in objects(folder):
      found.add((one["kind"], one["metadata"]["name"]))
      for part in (one, one.get("spec", {}).get("template", one)):
        found |= part["metadata"].get("labels", {}).items()
    return found

  assert ("app", "shardkv") in names(released_manifests)
  assert not names(MANIFESTS) & names(released_manifests)


@pytest.mark.root
@pytest.mark.slow(seconds=900)
@pytest.mark.needs("unshare", "nsenter", "ip", "openssl")
def test_scaling_upgrades_and_disasters_as_the_guide_has_them(image, size):
  api_server.install()
  isolated(live, image, size("short", "long"))


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.needs("unshare", "nsenter", "ip", "openssl")
def test_a_cluster_on_the_released_manifests_runs_and_moves(image, released_manifests, size):
  api_server.install()
  isolated(move_from_released, image, released_manifests, size("short", "long"))
