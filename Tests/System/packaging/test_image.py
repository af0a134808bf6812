"""Starts the image with the commands for Docker in docs/guides/containers.md, but as a pod is run:
with a read-only root folder and without capabilities. The real Compose runs its file on Podman."""

import json
import os
import pathlib
import re
import shutil
import tempfile

import pytest

import conda
from hosts import isolated
from pages import blocks
from processes import PATIENCE, ROOT, SERVER, Command, wait_for

# The first test may have to wait until the image is made.
pytestmark = pytest.mark.slow

PAGE = "docs/guides/containers.md"
PASSWORD = "a password of your own"
# What podman ends with if it is not the image's fault.
CANNOT_START = (125, 126)
# Podman is told to leave the rest of the machine alone, and to need neither systemd nor a bridge.
ENGINE = """[containers]
netns = "host"
cgroupns = "host"
default_ulimits = ["nofile=10000:10000", "nproc=4000:4000"]
[network]
network_config_dir = "{folder}/networks"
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
# Podman allows only 50 characters here.
runroot = "/run/containers"
"""
PROGRAMS = {
  "docker": """#!/bin/sh
if [ "$1" = compose ]; then
  shift
  exec docker-compose "$@"
elif [ "$1" = run ]; then
  shift
  set -- run --read-only --cap-drop=all --security-opt=no-new-privileges "$@"
fi
exec podman "$@"
""",
}
# Podman has no name server here, so the containers get their names from /etc/hosts.
ADDRESSES = {f"kv{number}": f"10.89.0.1{number}" for number in (1, 2, 3)}
NAMES = {
  "networks": {"default": {"ipam": {"config": [{"subnet": "10.89.0.0/24"}]}}},
  "services": {name: {"networks": {"default": {"ipv4_address": address}}, "extra_hosts": ADDRESSES}
               for name, address in ADDRESSES.items()}}
docker, redis = Command("docker"), Command("redis-cli", "--no-auth-warning", "-a", PASSWORD)


def prepare(folder):
  """Has commands for Docker carried out by Podman, with everything in one folder."""
  Command("mount")("-t", "tmpfs", "tmpfs", "/run")
  os.mkdir("bin")
  for name, text in PROGRAMS.items():
    pathlib.Path("bin", name).touch(0o755)
    pathlib.Path("bin", name).write_text(text)
  for variable, text in (("CONTAINERS_CONF", ENGINE), ("CONTAINERS_STORAGE_CONF", STORAGE)):
    os.environ[variable] = f"{folder}/{variable}"
    pathlib.Path(variable).write_text(text.format(folder=folder))
  os.environ["PATH"] = f"{folder}/bin:{os.environ['PATH']}"


def load(image):
  """Returns its shortest tag."""
  return min(re.findall(r"shardkv:\S+", docker("load", "--quiet", "--input", image)), key=len)


def need_containers(tag):
  code, said = docker.attempt("run", "--rm", tag, "--version")
  if code in CANNOT_START:
    pytest.skip(f"podman can start no containers here: {said.strip()}")


def follow_guide(image):
  prepare(os.getcwd())
  start = Command("bash", "-euc", blocks(PAGE, heading="Docker: one container")[0])
  os.symlink(image, "shardkv-0-image-amd64.tar")
  tag = load(image)
  for path in [pathlib.Path(ROOT, PAGE), *pathlib.Path(ROOT).glob("Packaging/[ck]*/**/*.yaml")]:
    named = set(re.findall(r"\bshardkv:\d+\.[\d.]+\b", path.read_text()))
    assert named <= {tag}, f"{path} names {named}, but this is {tag}"
  need_containers(tag)

  def answers(text, *words):
    assert redis.wait_for(text, *words) == text

  start()
  answers("OK\n", "set", "greeting", "hello")
  assert Command("redis-cli")("get", "greeting") == "NOAUTH Authentication required.\n\n"
  answers("hello\n", "eval", "return redis.call('get', KEYS[1])", 1, "greeting")
  docker("restart", "shardkv")
  answers("hello\n", "get", "greeting")
  docker("rm", "--force", "--time=0", "shardkv")
  start()
  answers("hello\n", "get", "greeting")
  docker("stop", "shardkv")


def follow_compose(image, programs, form):
  prepare(os.getcwd())
  # Where Podman's network plugins keep the addresses that are in use.
  Command("mount")("-t", "tmpfs", "tmpfs", "/var/lib")
  need_containers(tag := load(image))
  os.environ.update(DOCKER_HOST="unix:///run/podman.sock", PATH=f"{os.environ['PATH']}:{programs}")
  Command("podman").start("system", "service", "--time=0", "unix:///run/podman.sock", log="api.log")
  wait_for(lambda: os.path.exists("/run/podman.sock"), PATIENCE, "Podman does not listen")
  file = pathlib.Path(shutil.copy(f"{ROOT}/Packaging/containers/compose.yaml", "."))
  pathlib.Path("compose.override.yaml").write_text(json.dumps(NAMES))
  client = docker.plus("compose", "exec", "kv1", "shardkv-cli")

  def all_ports_serve():
    for port in (6379, 6380, 6381):
      redis.wait_for("hello\n", "-p", port, "get", "greeting")

  [start] = blocks(PAGE, heading="Docker Compose: a cluster on one machine")
  Command("bash", "-euc").expect(0, "replica-memory 992.0 MiB", start)
  all_ports_serve()
  assert Command("redis-cli")("get", "greeting") == "NOAUTH Authentication required.\n\n"
  Command("curl", "--fail", "--user", f"any:{PASSWORD}")("http://127.0.0.1:7200/")
  docker("healthcheck", "run", "shardkv-kv1-1")

  docker("tag", tag, "shardkv:next")
  file.write_text(file.read_text().replace(tag, "shardkv:next"))
  upgraded = list(ADDRESSES)[:3 if form == "long" else 1]
  for name in upgraded:
    client.wait_for("", "status", "--check")
    docker("compose", "up", "-d", name)
  assert docker("ps", "--format={{.Image}}").count("shardkv:next") == len(upgraded)
  all_ports_serve()
  docker("compose", "down")


@pytest.mark.root
@pytest.mark.needs("unshare", "ip", "iptables", "podman", "runc", "redis-cli", "curl", "openssl")
def test_compose_starts_and_upgrades_a_cluster(image, size):
  programs = conda.install("compose", "docker-compose=5.5.1")
  isolated(follow_compose, image, programs, size("short", "long"))


@pytest.mark.root
@pytest.mark.needs("unshare", "ip", "podman", "runc", "redis-cli")
def test_a_second_container_finds_the_data_of_the_first(image):
  isolated(follow_guide, image)


def test_the_image_trusts_only_the_authorities_of_mozilla(image):
  def certificates(script):
    return set(re.findall("(?s)-BEGIN.*?-END", Command("bash", "-euc")(script).replace("\r", "")))

  trusted = certificates(
    f"tar -xOf {image} layer.tar | tar -xO ./etc/ssl/certs/ca-certificates.crt")
  assert trusted and not trusted - certificates("cat /usr/share/ca-certificates/mozilla/*.crt")


def test_the_image_names_its_packages_and_has_their_licenses(image):
  Command("bash", "-euc")(f"tar -xOf {image} layer.tar | tar -x")
  packages = Command("dpkg-query", "--admindir=var/lib/dpkg", "-Wf", "${Package} ")().split()
  assert {"shardkv", "libc6", "libssl3", "liblua5.1-0", "ca-certificates"} <= set(packages)
  for package in packages:
    assert "opyright" in pathlib.Path(f"usr/share/doc/{package}/copyright").read_text()
  assert os.path.exists("usr/share/common-licenses/Apache-2.0") and os.path.exists("etc/os-release")


@pytest.mark.root
@pytest.mark.needs("unshare", "setpriv")
def test_a_rootless_container_accepts_a_password_file_of_root():
  """There it belongs to nobody, whose files are refused elsewhere."""
  with tempfile.TemporaryDirectory(dir="/tmp") as folder:
    os.chmod(folder, 0o755)
    path = pathlib.Path(folder, "password")
    path.write_text(PASSWORD)
    path.chmod(0o444)
    check = [shutil.copy(SERVER.words[0], folder), "run", "-t", "--redis-password-file", path]
    Command("setpriv", "--reuid=1234", "unshare", "--map-root-user").expect(0, "valid", *check)
    os.chown(path, 65534, 65534)
    Command().expect(64, "other users can read", *check)
