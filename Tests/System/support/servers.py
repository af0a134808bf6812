"""Programs that a benchmark needs: how they are built, started and ended."""

import glob
import os
import shutil
import subprocess
import typing

from processes import ROOT, Wrong, run

# Programs that are built here stay for the next run.
BUILT = os.path.join(ROOT, ".build", "bench")
# Where Debian has the sources of etcd's client.
GO_FOLDER = "/usr/share/gocode"
ETCD_CLIENT = os.path.join(GO_FOLDER, "src", "go.etcd.io", "etcd", "clientv3")
END_SECONDS = 10

# What a system may need, and what brings it.
PACKAGES = {
  "cc": "gcc libc6-dev", "etcd": "etcd-server", "go": "golang-go",
  ETCD_CLIENT: "golang-etcd-server-dev", "redis-server": "redis-server",
}


def lacks(needs: tuple[str, ...]) -> str | None:
  """What is missing of programs and folders, and how to install it; None if all are there."""
  missing = [one for one in needs if shutil.which(one) is None and not os.path.isdir(one)]
  if not missing:
    return None
  packages = " ".join(PACKAGES[one] for one in missing)
  return f"it needs {', '.join(missing)}; to install: apt-get install {packages}"


def built(folder: str) -> str:
  """The program of the C or Go files in a folder below bench/, built anew if they have changed."""
  folder = os.path.join(ROOT, "bench", folder)
  program = os.path.join(BUILT, os.path.basename(folder))
  files = [*glob.glob(f"{glob.escape(folder)}/*"), os.path.join(ROOT, "bench", "shared.h")]
  if os.path.exists(program) and os.path.getmtime(program) > max(map(os.path.getmtime, files)):
    return program
  os.makedirs(BUILT, exist_ok=True)
  # Another script may build it at the same time.
  made = f"{program}.{os.getpid()}"
  if sources := [file for file in files if file.endswith(".c")]:
    run("cc", "-std=gnu11", "-O2", "-Wall", "-Wextra", "-o", made, *sources)
  else:
    run("env", "GO111MODULE=off", f"GOPATH={GO_FOLDER}", f"GOCACHE={BUILT}/go-cache",
        "go", "build", "-o", made, *(file for file in files if file.endswith(".go")))
  os.rename(made, program)
  return program


class Servers:
  """Processes with a folder of their own, which ends with them."""

  def __init__(self, folder: str) -> None:
    self.folder = folder
    self.running: list[subprocess.Popen[bytes]] = []

  def start(self, *command: str) -> int:
    """The process of a server whose log is in the folder."""
    os.makedirs(self.folder, exist_ok=True)
    with open(self.log, "ab") as log:
      process = subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT, cwd=self.folder)
    self.running.append(process)
    return process.pid

  @property
  def log(self) -> str:
    return os.path.join(self.folder, "log")

  def check(self) -> None:
    """Raises if one has ended by itself, as it does when its port is taken."""
    for process in self.running:
      if process.poll() is not None:
        with open(self.log, encoding="utf-8", errors="replace") as log:
          words = " ".join(map(str, typing.cast(list[str], process.args)[:3]))
          raise Wrong(f"'{words}' ended with {process.returncode}: {log.read()[-500:]}")

  def stop(self) -> None:
    for process in self.running:
      process.terminate()
    for process in self.running:
      try:
        process.wait(END_SECONDS)
      except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
    self.running.clear()
    shutil.rmtree(self.folder, ignore_errors=True)
