"""The pods of Packaging/kubernetes through their life: see Tests/System/packaging/pods-test.sh."""

import functools
import glob
import re
import signal
import sys
import time

from kubernetes import Kubernetes, Pod
from processes import PATIENCE, Wrong, end_with, run, step, wait_for
from resp import Connection
from store import ROOT

MANIFESTS = f"{ROOT}/Packaging/kubernetes"
# The old replica is given up after a minute of silence.
HEAL_SECONDS = 180


class Trial:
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
    begin = time.monotonic()
    last = [""]

    def is_healthy() -> bool:
      try:
        last[0] = self.join.run("shardkv-cli", "status", "--check")
      except Wrong as problem:
        last[0] = str(problem)
        return False
      return True

    wait_for(is_healthy, PATIENCE, lambda: f"the cluster is not healthy: {last[0]}", 1)
    step(f"healthy after {time.monotonic() - begin:.1f} s")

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
    print(self.job("Job", "shardkv-g2-join").complete(), end="", flush=True)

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


def main() -> int:
  trial = Trial(*sys.argv[1:])
  step("six pods start, and the group joins, twice")
  trial.start()
  print(trial.join.complete(), trial.join.complete(), sep="", end="", flush=True)
  trial.wait_healthy()
  trial.join.run("shardkv-cli", "put", "greeting", "hello")

  step("clients append until the end")
  clients = trial.job("Job", "shardkv-g1-join")
  clients.name = "clients"
  with clients.open("shardkv-cli", "bench", "--mix=append=100", "--verify", "--clients=8",
                    "--rate=500", "--seconds=3600", "--timeout=60s") as bench:
    step("group 2 joins")
    trial.add_group()
    step("each pod restarts with a new address")
    trial.restart_each()
    trial.wait_healthy()
    step("all pods are killed at once")
    trial.kill_all()
    trial.wait_healthy()
    step("a controller and a replica of group 1 lose their volumes")
    trial.lose_volumes(trial.controllers[1], trial.group[1])
    trial.wait_healthy()
    step("a backup, and a new password")
    backup = trial.job("CronJob", "shardkv-backup")
    print(backup.complete(), end="", flush=True)
    backup.run("shardkv-cli", "backup", "verify", f"/data/{backup.name}")
    trial.change_password()
    bench.send_signal(signal.SIGINT)
    said = bench.communicate(timeout=PATIENCE)[0]
  print(said, end="")
  # It ends with 130 because of the signal.
  return 0 if said.endswith("\nPASS\n") else 1


if __name__ == "__main__":
  end_with(main)
