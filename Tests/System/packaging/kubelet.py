"""A stand-in for the scheduler, the kubelet and DNS. It runs the pods of an API server with their
arguments, variables, user, volumes, secrets and probes, each in a network namespace. The root
folder of all containers is that of one image. It needs a network and mounts of its own."""

import base64
import collections.abc
import contextlib
import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import threading
import time
import traceback
import typing

from control_plane import PROGRAMS, ControlPlane
from names import NameServer
from processes import PATIENCE, wait_for

# This machine's own address in the network of the pods.
GATEWAY = "10.244.0.1"
DOMAIN = "default.svc.cluster.local"
# How long a container that has ended is left alone, as at its first end in Kubernetes.
RESTART_SECONDS = 10
# The real one needs a real kubelet for these two commands.
KUBECTL = """#!/bin/bash
case $1 in
  logs) exec cat "{folder}/logs/$2" ;;
  exec)
    if [[ $2 == -i ]]; then shift; else exec </dev/null; fi
    exec bash "{folder}/enter/$2" "${{@:4}}" ;;
esac
exec {programs}/kubectl "$@"
"""

Object = dict[str, typing.Any]


def expand(text: str, variables: collections.abc.Mapping[str, str]) -> str:
  """Replaces $(NAME); an unknown name stays as it is, and $$ is a $."""

  def value(match: re.Match[str]) -> str:
    return "$" if match[0] == "$$" else variables.get(match[1], match[0])

  return re.sub(r"\$\$|\$\(([^()]+)\)", value, text)


class Kubelet(threading.Thread):
  """Puts a `kubectl` into PATH. `broken` names the pods whose containers do not start. Each pod is
  bound to the node with its own name, which need not exist."""

  def __init__(self, api: ControlPlane, image: str, folder: str) -> None:
    super().__init__(daemon=True)
    self.api, self.folder, self.root = api, folder, f"{folder}/root"
    self.count = 1
    self.broken: set[str] = set()
    self.pods: dict[str, Pod] = {}
    self.secrets: dict[str, dict[str, str]] = {}
    self.services: dict[str, Object] = {}
    # The pods that were deleted while fewer than two others of their StatefulSet served.
    self.needed: list[str] = []
    for name in ("root/dev", "root/proc", "bin", "enter", "logs"):
      os.makedirs(f"{folder}/{name}")
    pathlib.Path(f"{folder}/bin/kubectl").touch(0o755)
    pathlib.Path(f"{folder}/bin/kubectl").write_text(
      KUBECTL.format(folder=folder, programs=PROGRAMS))
    os.environ["PATH"] = f"{folder}/bin:{os.environ['PATH']}"
    subprocess.run(["tar", "-xf", image, "-C", folder], check=True)
    subprocess.run(["tar", "-xf", f"{folder}/layer.tar", "-C", self.root], check=True)
    self.image = json.loads(pathlib.Path(f"{folder}/config.json").read_text())["config"]
    pathlib.Path(f"{self.root}/etc/resolv.conf").write_text(
      f"nameserver {GATEWAY}\nsearch {DOMAIN} svc.cluster.local cluster.local\noptions ndots:5\n")
    # A bridge without an address of its own takes the lowest one of its ports. When that pod ended,
    # the others would send their packets for this machine to nobody for some seconds.
    for command in ("link add pods address 02:00:00:00:00:01 type bridge",
                    f"address add {GATEWAY}/16 dev pods", "link set pods up"):
      subprocess.run(["ip", *command.split()], check=True)
    self.names = NameServer(GATEWAY)
    self.names.start()

  def number(self) -> int:
    """Another one each time, from 2 on."""
    self.count += 1
    return self.count

  def pod(self, name: str) -> "Pod":
    return next(pod for pod in list(self.pods.values()) if pod.name == name)

  def run(self) -> None:
    try:
      while True:
        self.follow()
        time.sleep(0.5)
    except Exception:
      traceback.print_exc()
      os._exit(1)

  def follow(self) -> None:
    self.services = self.api.items("services")
    for name, secret in self.api.items("secrets").items():
      if self.secrets.get(name) != secret["data"]:
        self.write_secret(name, secret["data"])
    for name, pod in self.api.items("pods").items():
      uid = pod["metadata"]["uid"]
      if "deletionTimestamp" in pod["metadata"]:
        self.delete(name, uid)
      elif uid in self.pods:
        self.pods[uid].keep()
      elif (volumes := self.volumes(pod["spec"])) is not None and self.api.ask(
          "POST", f"pods/{name}/binding",
          {"metadata": {"name": name, "uid": uid}, "target": {"kind": "Node", "name": name}}):
        # The binding may have added labels.
        self.pods[uid] = Pod(self, self.api.ask("GET", f"pods/{name}") or pod, volumes)

  def delete(self, name: str, uid: str) -> None:
    if pod := self.pods.get(uid):
      if not pod.is_deleted and pod.set and pod.serves:
        others = [one for one in self.pods.values()
                  if one.set == pod.set and one is not pod and one.serves]
        self.needed += [name] * (len(others) < 2)
      if not pod.stop():
        return
      del self.pods[uid]
    self.api.ask("DELETE", f"pods/{name}", {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})

  def write_secret(self, name: str, data: dict[str, str]) -> None:
    """The files are links into a folder that is exchanged as a whole, as the kubelet does it."""
    secret, files = f"{self.folder}/secrets/{name}", f"..{self.number()}"
    os.makedirs(f"{secret}/{files}")
    for key, value in data.items():
      with open(f"{secret}/{files}/{key}", "wb") as file:
        file.write(base64.b64decode(value))
        os.fchmod(file.fileno(), 0o440)
        os.fchown(file.fileno(), 0, 65532)
      if not os.path.lexists(f"{secret}/{key}"):
        os.symlink(f"..data/{key}", f"{secret}/{key}")
    os.symlink(files, f"{secret}/..new")
    os.rename(f"{secret}/..new", f"{secret}/..data")
    self.secrets[name] = data

  def volumes(self, spec: Object) -> dict[str, str] | None:
    """The folder of this machine for each volume of a pod; None while one is missing."""
    claims, found = self.api.items("persistentvolumeclaims"), {}
    for volume in spec["volumes"]:
      if "secret" in volume:
        if volume["secret"]["secretName"] not in self.secrets:
          return None
        found[volume["name"]] = f"{self.folder}/secrets/{volume['secret']['secretName']}"
        continue
      claim = claims.get(volume["persistentVolumeClaim"]["claimName"])
      if not claim or "deletionTimestamp" in claim["metadata"]:
        return None
      found[volume["name"]] = path = f"{self.folder}/volumes/{claim['metadata']['uid']}"
      if not os.path.exists(path):
        os.makedirs(path)
        os.chown(path, 0, spec["securityContext"]["fsGroup"])
        os.chmod(path, 0o2775)
    return found


class Pod:
  """One container with an address of its own, which the name server knows."""

  def __init__(self, kubelet: Kubelet, pod: Object, volumes: dict[str, str]) -> None:
    self.kubelet, self.volumes, self.spec = kubelet, volumes, pod["spec"]
    self.name, self.uid = pod["metadata"]["name"], pod["metadata"]["uid"]
    self.labels = pod["metadata"].get("labels", {})
    # The name of its StatefulSet.
    self.set = self.spec.get("subdomain") and self.name.rpartition("-")[0]
    self.container = self.spec["containers"][0]
    self.host = f"{self.name}.{self.spec.get('subdomain')}.{DOMAIN}"
    self.log = pathlib.Path(kubelet.folder, "logs", self.name)
    self.log.write_text("")
    number = kubelet.number()
    self.address = f"10.244.{number // 250 + 1}.{number % 250 + 1}"
    self.process: subprocess.Popen[str] | None = None
    self.start_at, self.phase, self.is_ready, self.is_deleted = 0.0, "Pending", False, False
    # Whether its process has become ready. An election on a busy machine does not change that.
    self.serves = False
    self.exit_codes: list[int] = []

  def keep(self) -> None:
    """Starts the container when that is due, and reports its state."""
    before = self.phase, self.is_ready
    self.publish()
    if self.process and (code := self.process.poll()) is not None:
      self.process, self.start_at = None, time.monotonic() + RESTART_SECONDS
      self.exit_codes.append(code)
      if self.spec["restartPolicy"] == "Never" or (
          self.spec["restartPolicy"] == "OnFailure" and code == 0):
        self.phase = "Failed" if code else "Succeeded"
      print(f"{self.name} has ended with {code}: {self.log.read_text()[-500:]}")
    if (not self.process and self.phase in ("Pending", "Running")
        and time.monotonic() >= self.start_at and self.name not in self.kubelet.broken):
      self.process, self.phase = self.launch(), "Running"
    self.is_ready = bool(self.process) and self.passes("livenessProbe") and self.passes(
      "readinessProbe")
    self.serves = bool(self.process) and (self.serves or self.is_ready)
    if before != (self.phase, self.is_ready):
      ready = {"type": "Ready", "status": str(self.is_ready),
               "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
      self.kubelet.api.ask("PATCH", f"pods/{self.name}/status", {
        "metadata": {"uid": self.uid}, "status": {"phase": self.phase, "conditions": [ready]}})

  def is_selected_by(self, service: str | None) -> bool:
    """Whether this Service exists, and has the pod as an endpoint."""
    spec = self.kubelet.services.get(service, {}).get("spec")
    return bool(spec and spec["selector"].items() <= self.labels.items()
                and (self.is_ready or spec.get("publishNotReadyAddresses")))

  def publish(self) -> None:
    if self.is_selected_by(self.spec.get("subdomain")):
      self.kubelet.names.addresses[self.host] = self.address
    else:
      self.kubelet.names.addresses.pop(self.host, None)

  def stop(self) -> bool:
    """Whether it has ended. Its name is gone before it is."""
    if not self.is_deleted:
      self.is_deleted, self.serves = True, False
      self.kubelet.names.addresses.pop(self.host, None)
      self.signal(signal.SIGTERM)
    return not self.process or self.process.poll() is not None

  def signal(self, number: int) -> None:
    if process := self.process:
      process.send_signal(number)

  def variables(self) -> dict[str, str]:
    found = dict(one.split("=", 1) for one in self.kubelet.image["Env"])
    found |= {"HOME": "/data", "HOSTNAME": self.name}
    for source in self.container.get("envFrom", []):
      found |= self.kubelet.api.items("configmaps")[source["configMapRef"]["name"]]["data"]
    for one in self.container.get("env", []):
      if "value" in one:
        found[one["name"]] = expand(one["value"], found)
      else:
        place = one["valueFrom"]["fieldRef"]["fieldPath"]
        label = re.fullmatch(r"metadata\.labels\['(.+)'\]", place)
        found[one["name"]] = (
          self.labels.get(label[1], "") if label else {"metadata.name": self.name}[place])
    return found

  def launch(self) -> subprocess.Popen[str]:
    root, user, variables = self.kubelet.root, self.spec["securityContext"], self.variables()
    commands = [
      ["cat"], ["ip", "link", "set", "lo", "up"],
      ["ip", "address", "add", f"{self.address}/16", "dev", "eth0"],
      ["ip", "link", "set", "eth0", "up"], ["mount", "--bind", root, root],
      ["mount", "--rbind", "/proc", f"{root}/proc"], ["mount", "--rbind", "/dev", f"{root}/dev"]]
    for mount in self.container["volumeMounts"]:
      os.makedirs(root + mount["mountPath"], exist_ok=True)
      commands.append(["mount", "--bind", self.volumes[mount["name"]], root + mount["mountPath"]])
    if self.container["securityContext"]["readOnlyRootFilesystem"]:
      commands.append(["mount", "-o", "remount,bind,ro", root])
    enter = ["env", "-i", *(f"{name}={value}" for name, value in variables.items()),
             shutil.which("chroot") or "chroot", f"--groups={user['fsGroup']}",
             f"--userspec={user['runAsUser']}:{user['runAsGroup']}", root]
    words = [*self.container.get("command", self.kubelet.image["Entrypoint"]),
             *self.container.get("args", [])]
    commands.append(["exec", *enter, *(expand(word, variables) for word in words)])
    with self.log.open("a") as log:
      process = subprocess.Popen(
        ["unshare", "--net", "--mount", "--propagation", "private", "sh", "-euc",
         "\n".join(map(shlex.join, commands))],
        stdin=subprocess.PIPE, stdout=log, stderr=subprocess.STDOUT, text=True)
    here = os.readlink("/proc/self/ns/net")
    wait_for(lambda: os.readlink(f"/proc/{process.pid}/ns/net") != here, PATIENCE, "no namespace")
    subprocess.run(["ip", "link", "add", f"pod{self.kubelet.number()}", "master", "pods", "up",
                    "type", "veth", "peer", "name", "eth0", "netns", str(process.pid)], check=True)
    process.stdin.close()
    # A container may end at once.
    with contextlib.suppress(FileNotFoundError):
      wait_for(lambda: os.readlink(f"/proc/{process.pid}/root") != "/", PATIENCE, "no root folder")
    pathlib.Path(self.kubelet.folder, "enter", self.name).write_text(
      f'exec nsenter --target={process.pid} --net --mount {shlex.join(enter)} "$@"')
    return process

  def passes(self, name: str) -> bool:
    """Whether a probe succeeds, such as `readinessProbe`, or there is none."""
    if name not in self.container:
      return True
    probe = self.container[name]
    ports = {one["name"]: one["containerPort"] for one in self.container["ports"]}
    port = ports[(probe.get("tcpSocket") or probe["httpGet"])["port"]]
    client = http.client.HTTPConnection(self.address, port, timeout=probe["timeoutSeconds"])
    try:
      client.connect()
      if "tcpSocket" in probe:
        return True
      client.request("GET", probe["httpGet"]["path"])
      return client.getresponse().status == 200
    except (OSError, http.client.HTTPException):
      return False
    finally:
      client.close()
