"""Small clusters whose nodes have files of settings, in the current folder."""

import contextlib
import os
import shutil
import subprocess
import typing

from processes import PATIENCE, Program, Wrong, run, wait_for

FOLDER = os.path.abspath(os.environ.get("SHARDKV_BIN") or ".build/release")
SERVER, CLIENT = f"{FOLDER}/shardkv-server", f"{FOLDER}/shardkv-cli"


class Node:
  """One replica; its files have its name."""

  program: Program

  def __init__(self, name: str, port: int, settings: str) -> None:
    self.name, self.port, self.settings = name, port, settings

  def write(self, more: str) -> None:
    """Its file of settings, which it reads again by itself; {name} in it is the node's name."""
    with open(f"{self.name}.new", "w", encoding="utf-8") as file:
      file.write(self.settings + more.replace("{name}", self.name))
    os.replace(f"{self.name}.new", f"{self.name}.toml")

  def start(self) -> None:
    self.program = Program(
      f"{self.name}.log", SERVER, "run", "--data", self.name, "-c", f"{self.name}.toml")


class Cluster:
  """Controllers and one group, each of so many replicas."""

  def __init__(self, port: int, more: str, size: int = 1) -> None:
    shutil.rmtree("cluster", ignore_errors=True)
    os.mkdir("cluster")
    self.controllers = [f"127.0.0.1:{port + number}" for number in range(size)]
    self.members = [f"127.0.0.1:{port + 10 + number}" for number in range(size)]
    self.redis, self.http = port + 20, port + 30
    self.nodes: list[Node] = []
    places = ",".join(f'"{address}"' for address in self.controllers)
    for group, addresses in enumerate((self.controllers, self.members)):
      full = [f"{one}+{self.redis + number}" if group else one
              for number, one in enumerate(addresses)]
      for number, address in enumerate(addresses):
        name = f"cluster/{'cg'[group]}{number + 1}"
        run(SERVER, "init", "--data", name, "--cluster", "trial", "--group", str(group),
            "--members", ",".join(full), "--self", address)
        web = self.http + 5 * group + number
        node = Node(name, port + 10 * group + number,
                    f'cluster.controllers = [{places}]\nhttp.address = "127.0.0.1:{web}"\n')
        node.write(more)
        self.nodes.append(node)

  def __enter__(self) -> typing.Self:
    with contextlib.ExitStack() as started:
      for node in self.nodes:
        node.start()
        started.push(lambda *failure, node=node: node.program.__exit__(*failure))
      self.running = started.pop_all()
    return self

  def __exit__(self, *failure: typing.Any) -> None:
    self.running.__exit__(*failure)

  def join(self, *flags: str) -> None:
    words = ("join", f"1={','.join(self.members)}", "--wait", *flags)
    wait_for(lambda: self.ask(*words).returncode == 0, PATIENCE, "the group cannot join")

  def ask(
    self, *words: str, seconds: int = 3, **variables: str
  ) -> subprocess.CompletedProcess[str]:
    """Runs shardkv-cli, which gives up after so long."""
    return subprocess.run(
      [CLIENT, "--endpoints", ",".join(self.controllers), "--timeout", f"{seconds}s", *words],
      stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
      env=dict(os.environ, **variables))

  def expect(self, text: str, *words: str, **variables: typing.Any) -> None:
    """shardkv-cli has to fail, and to say why; on a busy machine it may give up before it knows."""

    def is_refused() -> bool:
      done = self.ask(*words, **variables)
      if done.returncode == 0:
        raise Wrong(f"'{' '.join(words)}' is not refused: {done.stdout}")
      return text in done.stderr

    wait_for(is_refused, PATIENCE,
             lambda: f"no '{text}' of '{' '.join(words)}': {self.ask(*words, **variables)}")
