"""Runs pods as manifests describe them: with their arguments, variables, user, volumes, secrets and
probes, each in a network namespace. The root folder of their containers is that of an image."""

import collections.abc
import http.client
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import threading
import time
import typing

import yaml

from names import NameServer
from processes import PATIENCE, Wrong, wait_for

# This machine's own address in the network of the pods.
GATEWAY = "10.244.0.1"
DOMAIN = "default.svc.cluster.local"
# How long a container that has ended is left alone, as at its first end in Kubernetes.
RESTART_SECONDS = 10
JOB_SECONDS = 600


def expand(text: str, variables: collections.abc.Mapping[str, str]) -> str:
  """Replaces $(NAME); an unknown name stays as it is, and $$ is a $."""

  def value(match: re.Match[str]) -> str:
    return "$" if match[0] == "$$" else variables.get(match[1], match[0])

  return re.sub(r"\$\$|\$\(([^()]+)\)", value, text)


class Kubernetes:
  """The manifests in some files, and what all pods share. It needs a network namespace and mounts
  of its own."""

  def __init__(self, files: collections.abc.Iterable[str], image: str, folder: str) -> None:
    self.folder = folder
    self.count = 1
    self.objects: dict[tuple[str, str], dict[str, typing.Any]] = {}
    for path in files:
      with open(path, encoding="utf-8") as file:
        self.apply(file.read())
    self.root = f"{folder}/root"
    for point in ("dev", "proc"):
      os.makedirs(f"{self.root}/{point}")
    subprocess.run(["tar", "-xf", image, "-C", folder], check=True)
    subprocess.run(["tar", "-xf", f"{folder}/layer.tar", "-C", self.root], check=True)
    with open(f"{folder}/config.json", encoding="utf-8") as file:
      self.image = json.load(file)["config"]
    with open(f"{self.root}/etc/resolv.conf", "w", encoding="ascii") as file:
      file.write(f"nameserver {GATEWAY}\nsearch {DOMAIN} svc.cluster.local cluster.local\n"
                 "options ndots:5\n")
    # A bridge without an address of its own takes the lowest one of its ports. When that pod ended,
    # the others would send their packets for this machine to nobody for some seconds.
    for command in ("link add pods address 02:00:00:00:00:01 type bridge",
                    f"address add {GATEWAY}/16 dev pods", "link set pods up"):
      subprocess.run(["ip", *command.split()], check=True)
    self.names = NameServer(GATEWAY)
    self.names.start()

  def apply(self, manifests: str) -> None:
    """Takes objects in, but starts nothing."""
    for each in yaml.safe_load_all(manifests):
      self.objects[each["kind"], each["metadata"]["name"]] = each

  def number(self) -> int:
    """Another one each time, from 2 on."""
    self.count += 1
    return self.count

  def write_secret(self, name: str, **values: str) -> None:
    """The files are links into a folder that is exchanged as a whole, as the kubelet does it."""
    secret = f"{self.folder}/secrets/{name}"
    files = f"..{self.number()}"
    os.makedirs(f"{secret}/{files}")
    for key, value in values.items():
      with open(f"{secret}/{files}/{key}", "w", encoding="utf-8") as file:
        file.write(value)
        os.fchmod(file.fileno(), 0o440)
        os.fchown(file.fileno(), 0, 65532)
      if not os.path.lexists(f"{secret}/{key}"):
        os.symlink(f"..data/{key}", f"{secret}/{key}")
    os.symlink(files, f"{secret}/..new")
    os.rename(f"{secret}/..new", f"{secret}/..data")

  def stateful_set(self, name: str) -> "list[Pod]":
    spec = self.objects["StatefulSet", name]["spec"]
    return [Pod(self, f"{name}-{number}", spec["template"]["spec"], spec["serviceName"])
            for number in range(spec["replicas"])]


class Pod:
  """One container, which starts again when it ends, until the pod is stopped."""

  def __init__(
    self, kubernetes: Kubernetes, name: str, spec: dict[str, typing.Any], service: str = ""
  ) -> None:
    self.kubernetes, self.name, self.spec = kubernetes, name, spec
    self.host = f"{name}.{service}.{DOMAIN}"
    self.container = spec["containers"][0]
    self.log = f"{kubernetes.folder}/{name}.log"
    self.address = ""
    self.ends = threading.Event()

  def variables(self) -> dict[str, str]:
    found = dict(one.split("=", 1) for one in self.kubernetes.image["Env"])
    found |= {"HOME": "/data", "HOSTNAME": self.name}
    for source in self.container.get("envFrom", []):
      found |= self.kubernetes.objects["ConfigMap", source["configMapRef"]["name"]]["data"]
    for one in self.container.get("env", []):
      if "value" in one:
        found[one["name"]] = expand(one["value"], found)
      else:
        place = one["valueFrom"]["fieldRef"]["fieldPath"]
        found[one["name"]] = {"metadata.name": self.name}[place]
    return found

  def command(self) -> list[str]:
    words = self.container.get("command", self.kubernetes.image["Entrypoint"])
    variables = self.variables()
    return [expand(word, variables) for word in [*words, *self.container.get("args", [])]]

  def volumes(self) -> dict[str, str]:
    """The folder of this machine for each folder in the container."""
    volumes = {one["name"]: one for one in self.spec.get("volumes", [])}
    found = {}
    for mount in self.container["volumeMounts"]:
      volume = volumes.get(mount["name"], {})
      if "secret" in volume:
        source = f"{self.kubernetes.folder}/secrets/{volume['secret']['secretName']}"
      else:
        claim = volume.get("persistentVolumeClaim", {}).get("claimName")
        source = f"{self.kubernetes.folder}/volumes/{claim or mount['name'] + '-' + self.name}"
        if not os.path.exists(source):
          os.makedirs(source)
          os.chown(source, 0, self.spec["securityContext"]["fsGroup"])
          os.chmod(source, 0o2775)
      found[mount["mountPath"]] = source
    return found

  def launch(self, words: list[str], output: typing.Any) -> subprocess.Popen[str]:
    """Starts the container, with its address."""
    root, user = self.kubernetes.root, self.spec["securityContext"]
    commands = [
      ["cat"], ["ip", "link", "set", "lo", "up"],
      ["ip", "address", "add", f"{self.address}/16", "dev", "eth0"],
      ["ip", "link", "set", "eth0", "up"], ["mount", "--bind", root, root],
      ["mount", "--rbind", "/proc", f"{root}/proc"], ["mount", "--rbind", "/dev", f"{root}/dev"]]
    for target, source in self.volumes().items():
      os.makedirs(root + target, exist_ok=True)
      commands.append(["mount", "--bind", source, root + target])
    if self.container["securityContext"]["readOnlyRootFilesystem"]:
      commands.append(["mount", "-o", "remount,bind,ro", root])
    commands.append([
      "exec", "env", "-i", *(f"{name}={value}" for name, value in self.variables().items()),
      shutil.which("chroot") or "chroot",
      f"--userspec={user['runAsUser']}:{user['runAsGroup']}", f"--groups={user['fsGroup']}",
      root, *words])
    process = subprocess.Popen(
      ["unshare", "--net", "--mount", "--propagation", "private", "sh", "-euc",
       "\n".join(map(shlex.join, commands))],
      stdin=subprocess.PIPE, stdout=output, stderr=subprocess.STDOUT, text=True)
    here = os.readlink("/proc/self/ns/net")
    wait_for(lambda: os.readlink(f"/proc/{process.pid}/ns/net") != here, PATIENCE, "no namespace")
    link = f"pod{self.kubernetes.number()}"
    subprocess.run(["ip", "link", "add", link, "master", "pods", "up", "type", "veth", "peer",
                    "name", "eth0", "netns", str(process.pid)], check=True)
    assert process.stdin is not None
    process.stdin.close()
    process.stdin = None
    return process

  def begin(self) -> None:
    """Gives it a new address, which the name server knows from now on."""
    number = self.kubernetes.number()
    self.address = f"10.244.{number // 250 + 1}.{number % 250 + 1}"
    self.kubernetes.names.addresses[self.host] = self.address

  def start(self) -> None:
    self.begin()
    self.ends.clear()
    self.process = self.serve()
    self.thread = threading.Thread(target=self.keep, daemon=True)
    self.thread.start()

  def serve(self) -> subprocess.Popen[str]:
    with open(self.log, "a", encoding="utf-8") as log:
      return self.launch(self.command(), log)

  def keep(self) -> None:
    while True:
      code = self.process.wait()
      if self.ends.is_set():
        return
      print(f"{self.name} has ended with {code} and starts again")
      if self.ends.wait(RESTART_SECONDS):
        return
      self.process = self.serve()

  def stop(self, number: int = signal.SIGTERM) -> None:
    """Its name is gone before it is."""
    self.end(number)
    self.thread.join(PATIENCE)

  def end(self, number: int) -> None:
    """The same, without waiting."""
    del self.kubernetes.names.addresses[self.host]
    self.ends.set()
    self.process.send_signal(number)

  def lose_volume(self) -> None:
    shutil.rmtree(self.volumes()["/data"])

  def open(self, *words: str) -> subprocess.Popen[str]:
    """Starts it as a Job does, or with another command."""
    self.begin()
    return self.launch(list(words) or self.command(), subprocess.PIPE)

  def run(self, *words: str) -> str:
    """The same, to its end; gives what it prints."""
    process = self.open(*words)
    said = process.communicate(timeout=JOB_SECONDS)[0]
    if process.returncode != 0:
      raise Wrong(f"{self.name} ended with {process.returncode}: {said}")
    return said

  def complete(self) -> str:
    """The same as a Job, which begins again until it succeeds."""
    end = time.monotonic() + JOB_SECONDS
    while True:
      try:
        return self.run()
      except Wrong as problem:
        if time.monotonic() > end:
          raise
        print(str(problem))
        time.sleep(RESTART_SECONDS)

  def succeeds(self, name: str) -> bool:
    """Whether one of its probes succeeds, such as `readinessProbe`."""
    probe = self.container[name]["httpGet"]
    ports = {one["name"]: one["containerPort"] for one in self.container["ports"]}
    client = http.client.HTTPConnection(
      self.address, ports[probe["port"]], timeout=self.container[name]["timeoutSeconds"])
    try:
      client.request("GET", probe["path"])
      return client.getresponse().status == 200
    except OSError:
      return False
    finally:
      client.close()

  def wait_for_probe(self, name: str, seconds: float) -> None:
    wait_for(lambda: self.succeeds(name), seconds,
             lambda: f"the {name} of {self.name} fails: {self.said()}", 0.1)

  def wait_ready(self, seconds: float = PATIENCE) -> None:
    """It has to be alive before, or it would be restarted."""
    self.wait_for_probe("livenessProbe", PATIENCE)
    self.wait_for_probe("readinessProbe", seconds)

  def said(self) -> str:
    with open(self.log, encoding="utf-8") as file:
      return file.read()[-3000:]
