"""Several machines on this one: network namespaces with the addresses 10.0.0.1 and so on."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys

import pytest

from processes import BIN, Command

IP = Command("ip")
# The exit code of a function in `isolated` that has skipped its test.
SKIPPED = 77


class Host:
  """`shell` runs a script in its folder, with the store's programs in the path."""

  def __init__(self, network, number, bridge="hosts"):
    self.name, self.address = f"{network}-{number}", f"10.0.0.{number}"
    self.folder = pathlib.Path(f"host{number}").absolute()
    self.folder.mkdir()
    self.ip = IP.plus("-n", self.name)
    self.command = IP.plus(
      "netns", "exec", self.name, "env", "-C", self.folder, f"PATH={BIN}:{os.environ['PATH']}")
    self.shell = self.command.plus("bash", "-euc")
    IP("netns", "add", self.name)
    IP("link", "add", f"host{number}", "netns", network, "type", "veth", "peer", "name", "eth0",
       "netns", self.name)
    IP("-n", network, "link", "set", f"host{number}", "master", bridge, "up")
    self.ip("address", "add", f"{self.address}/24", "dev", "eth0")
    for link in ("eth0", "lo"):
      self.ip("link", "set", link, "up")

  def start(self, script):
    return self.shell.start(script, log=self.folder / "log")

  def write_etc(self, name, text):
    """Its programs see this file in the place of the one in /etc."""
    os.makedirs(f"/etc/netns/{self.name}", exist_ok=True)
    pathlib.Path(f"/etc/netns/{self.name}/{name}").write_text(text)

  def processes(self):
    return [int(word) for word in IP("netns", "pids", self.name).split()]

  def kill(self):
    for process in self.processes():
      with contextlib.suppress(ProcessLookupError):
        os.kill(process, signal.SIGKILL)


class Hosts(dict):
  """`hosts[3]` is the one with the address 10.0.0.3; it is made when it is first used."""

  def __enter__(self):
    self.network = f"shardkv-{os.getpid()}-{os.urandom(2).hex()}"
    IP("netns", "add", self.network)
    IP("-n", self.network, "link", "add", "hosts", "up", "type", "bridge")
    return self

  def admit(self):
    """Lets this process reach them, from 10.0.0.100. Only for use inside `isolated`."""
    IP("link", "add", "own", "up", "type", "veth", "peer", "name", "own", "netns", self.network)
    IP("-n", self.network, "link", "set", "own", "master", "hosts", "up")
    IP("address", "add", "10.0.0.100/24", "dev", "own")

  def __missing__(self, number):
    return self.setdefault(number, Host(self.network, number))

  def __exit__(self, *_):
    for host in self.values():
      host.kill()
      IP("netns", "delete", host.name)
      shutil.rmtree(f"/etc/netns/{host.name}", ignore_errors=True)
    IP("netns", "delete", self.network)


@pytest.fixture
def hosts():
  """Hosts that can reach only each other. The test needs root and `ip`."""
  with Hosts() as made:
    yield made


def hide_hosts():
  """Call this inside `isolated`. The names of the hosts then end with it, even if it is killed."""
  os.makedirs("/run/netns", exist_ok=True)
  Command("mount")("-t", "tmpfs", "tmpfs", "/run/netns")


def isolated(function, *arguments):
  """Calls a function of a test's module with its own network, mounts and processes, all of which
  end with it. It gets its arguments as strings, and no fixtures."""
  folder = os.path.dirname(sys.modules[function.__module__].__file__)
  script = (f"import sys; sys.path.insert(0, {folder!r}); import hosts, {function.__module__} as m;"
            f"hosts.call(m.{function.__name__}, *sys.argv[1:])")
  user = ["--map-root-user"] if os.geteuid() else []
  # Process 1 has to collect orphans that have ended, which a shell does while it waits.
  code = subprocess.run(
    ["unshare", *user, "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
     "bash", "-c", '"$@"; exit', "init", sys.executable, "-u", "-c", script, *map(str, arguments)],
    stdin=subprocess.DEVNULL).returncode
  if code == SKIPPED:
    pytest.skip(pathlib.Path("skipped").read_text())
  assert code == 0, f"{function.__name__} has failed; its traceback is in the captured stderr"


def call(function, *arguments):
  note = pathlib.Path("skipped").absolute()
  IP("link", "set", "lo", "up")
  try:
    function(*arguments)
  except pytest.skip.Exception as reason:
    note.write_text(str(reason))
    sys.exit(SKIPPED)
