"""The image in the hands of a newcomer: see Tests/System/packaging/image-test.sh."""

import glob
import os
import re
import subprocess
import sys

from processes import PATIENCE, Wrong, end_with, run, step, wait_for
from store import ROOT

PASSWORD = "a password of your own"
# What podman ends with if it is not the image's fault.
CANNOT_START = (125, 126)
# Podman is told to leave the rest of the machine alone, and to need neither systemd nor a bridge.
ENGINE = """[containers]
netns = "host"
cgroupns = "host"
default_ulimits = ["nofile=10000:10000", "nproc=4000:4000"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
static_dir = "{folder}/static"
tmp_dir = "{folder}/tmp"
volume_path = "{folder}/volumes"
"""
STORAGE = """[storage]
driver = "vfs"
graphroot = "{folder}/store"
runroot = "{folder}/run"
"""
PROGRAMS = {
  "docker": """#!/bin/sh
if [ "$1" = run ]; then
  shift
  set -- run --read-only --cap-drop=all --security-opt=no-new-privileges "$@"
fi
exec podman "$@"
""",
  "sudo": '#!/bin/sh\nexec "$@"\n',
}


def prepare(folder: str) -> None:
  """Has commands for Docker carried out by Podman, with everything in one folder."""
  os.mkdir(f"{folder}/bin")
  for name, text in PROGRAMS.items():
    with open(f"{folder}/bin/{name}", "w", encoding="utf-8") as file:
      file.write(text)
      os.fchmod(file.fileno(), 0o755)
  for variable, text in (("CONTAINERS_CONF", ENGINE), ("CONTAINERS_STORAGE_CONF", STORAGE)):
    os.environ[variable] = f"{folder}/{variable}"
    with open(os.environ[variable], "w", encoding="utf-8") as file:
      file.write(text.format(folder=folder))
  os.environ["PATH"] = f"{folder}/bin:{os.environ['PATH']}"
  run("ip", "link", "set", "lo", "up")


def commands() -> str:
  """Those for one container, as they stand on the page."""
  with open(f"{ROOT}/docs/guides/containers.md", encoding="utf-8") as file:
    found = re.search(r"## Docker: one container\n+```bash\n(.*?)```", file.read(), re.DOTALL)
  if not found:
    raise Wrong("docs/guides/containers.md has no commands for one container")
  return found[1]


def check_versions(image: str) -> None:
  """Page and manifests have to name this image."""
  files = [f"{ROOT}/docs/guides/containers.md", *glob.glob(f"{ROOT}/Packaging/[ck]*/*.yaml")]
  for path in files:
    with open(path, encoding="utf-8") as file:
      if strangers := set(re.findall(r"\bshardkv:\d+\.[\d.]+\b", file.read())) - {image}:
        raise Wrong(f"{path} names {strangers.pop()}, but this is {image}")


def ask(*words: str) -> str:
  """What the store answers a Redis client; nothing before it has started."""
  return run("redis-cli", "--no-auth-warning", "-a", PASSWORD, *words, check=False).strip()


def expect(answer: str, *words: str) -> None:
  wait_for(lambda: ask(*words) == answer, PATIENCE,
           lambda: f"the answer is '{ask(*words)}'; the log:\n{run('docker', 'logs', 'shardkv')}")


def main() -> int:
  image, folder = sys.argv[1:]
  prepare(folder)
  os.chdir(folder)
  os.symlink(image, "shardkv-0-image-amd64.tar")
  loaded = run("docker", "load", "--quiet", "--input", image)
  tag = min(re.findall(r"shardkv:\S+", loaded), key=len)
  check_versions(tag)
  probe = subprocess.run(
    ["docker", "run", "--rm", tag, "--version"], capture_output=True, text=True)
  if probe.returncode in CANNOT_START:
    print(f"SKIPPED: podman can start no containers here: {probe.stderr.strip()}")
    return 0
  step(f"{tag} is {probe.stdout.strip()}")

  run("bash", "-euc", commands())
  expect("OK", "set", "greeting", "hello")
  if (answer := run("redis-cli", "get", "greeting")) != "NOAUTH Authentication required.\n\n":
    raise Wrong(f"without a password the answer is {answer}")
  expect("hello", "eval", "return redis.call('get', KEYS[1])", "1", "greeting")
  step("a container has started, asks for the password, and runs a script")

  run("docker", "restart", "shardkv")
  expect("hello", "get", "greeting")
  step("it has the data after a restart")

  run("docker", "rm", "--force", "--time=0", "shardkv")
  run("bash", "-euc", commands())
  expect("hello", "get", "greeting")
  step("another one has it, too, after the first was killed")
  run("docker", "stop", "shardkv")
  return 0


if __name__ == "__main__":
  end_with(main)
