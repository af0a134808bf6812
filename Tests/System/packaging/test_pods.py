"""Runs the pods of Packaging/kubernetes in network namespaces, with a name server that knows only
those that run. While clients append, every pod is restarted with a new address, all are killed at
once, and two lose their volumes: nothing may be lost, and the cluster must heal by itself."""

import functools
import glob
import os
import re
import signal

import pytest

import artifacts
from hosts import isolated
from kubernetes import Kubernetes, Pod
from processes import PATIENCE, ROOT, Command, Wrong, run, wait_for
from resp import Connection

MANIFESTS = f"{ROOT}/Packaging/kubernetes"
# The old replica is given up after a minute of silence.
HEAL_SECONDS = 180


class Cluster:
  """Three controllers and three replicas of group 1."""

  def __init__(self, image: str, folder: str) -> None:
    self.kubernetes = Kubernetes(glob.glob(f"{MANIFESTS}/*.yaml"), image, folder)
    self.write_password("first")
    self.group = self.kubernetes.stateful_set("shardkv-g1")
    self.controllers = self.kubernetes.stateful_set("shardkv-c")
    self.pods = [*self.controllers, *self.group]
    self.join = self.job("Job", "shardkv-g1-join")

  def write_password(self, password: str) -> None:
    self.kubernetes.write_secret("shardkv", **{"password": password, "node-password": "nodes"})

  def job(self, kind: str, name: str) -> Pod:
    spec = self.kubernetes.objects[kind, name]["spec"]
    spec = spec["jobTemplate"]["spec"] if kind == "CronJob" else spec
    return Pod(self.kubernetes, name, spec["template"]["spec"])

  def start(self) -> None:
    for pod in self.pods:
      pod.start()

  def wait_healthy(self) -> None:
    """As `kubectl exec` would ask, from a pod that always runs."""
    last = [""]

    def is_healthy() -> bool:
      try:
        last[0] = self.join.run("shardkv-cli", "status", "--check")
      except Wrong as problem:
        last[0] = str(problem)
        return False
      return True

    wait_for(is_healthy, PATIENCE, lambda: f"the cluster is not healthy: {last[0]}", 1)

  def restart_each(self) -> None:
    """As an upgrade does it: the last one first, the next when this one is ready."""
    for pod in reversed(self.pods):
      pod.stop()
      pod.start()
      pod.wait_ready()

  def kill_all(self) -> None:
    for pod in self.pods:
      pod.end(signal.SIGKILL)
    for pod in self.pods:
      pod.thread.join(PATIENCE)
    self.start()

  def lose_volumes(self, *pods: Pod) -> None:
    """The pods are killed, and begin with nothing."""
    for pod in pods:
      pod.stop(signal.SIGKILL)
      pod.lose_volume()
      pod.start()
    for pod in pods:
      pod.wait_ready(HEAL_SECONDS)

  def add_group(self) -> None:
    """By the command at the head of group-1.yaml."""
    path = f"{MANIFESTS}/group-1.yaml"
    with open(path, encoding="utf-8") as file:
      command = re.search(r"sed '([^']+)'", file.read())
    assert command
    self.kubernetes.apply(run("sed", command[1], path))
    for pod in self.kubernetes.stateful_set("shardkv-g2"):
      pod.start()
      self.pods.append(pod)
    self.job("Job", "shardkv-g2-join").complete()

  def change_password(self) -> None:
    """Redis clients log in with the new one while nothing restarts."""
    self.write_password("second")

    def is_known(pod: Pod) -> bool:
      client = Connection((pod.address, 6379))
      try:
        client.ask("AUTH", "second")
        return client.ask("GET", "greeting").content == b"hello"
      finally:
        client.close()

    for pod in self.group:
      wait_for(functools.partial(is_known, pod), PATIENCE,
               f"{pod.name} does not read its new password", 0.5)


def live(image):
  cluster = Cluster(image, os.getcwd())
  cluster.start()
  for _ in range(2):
    cluster.join.complete()
  cluster.wait_healthy()
  cluster.join.run("shardkv-cli", "put", "greeting", "hello")
  clients = cluster.job("Job", "shardkv-g1-join")
  clients.name = "clients"
  bench = clients.open("shardkv-cli", "bench", "--mix=append=100", "--verify", "--clients=8",
                       "--rate=500", "--seconds=3600", "--timeout=60s")
  cluster.add_group()
  cluster.restart_each()
  cluster.wait_healthy()
  cluster.kill_all()
  cluster.wait_healthy()
  cluster.lose_volumes(cluster.controllers[1], cluster.group[1])
  cluster.wait_healthy()
  backup = cluster.job("CronJob", "shardkv-backup")
  backup.complete()
  backup.run("shardkv-cli", "backup", "verify", f"/data/{backup.name}")
  cluster.change_password()
  bench.send_signal(signal.SIGINT)
  said = bench.communicate(timeout=PATIENCE)[0]
  assert said.endswith("\nPASS\n"), said


def test_the_manifests_are_valid():
  Command("kubernetes-validate").expect(0, "", "--strict", *glob.glob(f"{MANIFESTS}/*.yaml"))


@artifacts.shared
@pytest.mark.root
@pytest.mark.slow
@pytest.mark.needs("unshare", "ip")
def test_pods_restart_die_and_lose_their_volumes(image):
  isolated(live, image)
