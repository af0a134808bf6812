"""A cluster of `shardkv-server start`, for the tests that are written for a `Store`."""

import contextlib
import os
import pathlib
import re
import subprocess
import time
import typing

from processes import PATIENCE, Command, kill_and_wait, wait_for
from resp import Address
from store import LOOK_SECONDS, Store

REDIS_OFFSET, HTTP_OFFSET = 399, 100


class MachineStore(Store):
  """Machine N has the address 127.0.0.N, and runs a replica of each group. The nodes cN, g1nN and
  g2nN are its replicas. Their clients use the ports that the replicas of the machine share."""

  def start(
    self, groups: int = 2, routing: str | None = None, controllers: int = 3, replicas: int = 3,
    shards: int = 64, programs: str | None = None, **settings: str,
  ) -> typing.Self:
    """There are as many machines as replicas, and each has a controller."""
    # A machine has 90 % of its memory, less 128 MiB, for its data replicas.
    mebibytes = int(settings.pop("memory_max", "2048MiB").removesuffix("MiB"))
    settings["memory_max"] = f"{(groups * mebibytes + 128) * 10 // 9}MiB"
    self.routing, self.groups = routing or "redirect", range(1, groups + 1)
    self.machines = range(1, replicas + 1)
    self.supervisors: dict[int, subprocess.Popen[str]] = {}
    endpoints = ",".join(f"127.0.0.{number}:{self.base}" for number in self.machines)
    self.environment["SHARDKV_ENDPOINTS"] = endpoints
    self.server = Command(
      f"{programs or self.bin}/shardkv-server", "start", f"--groups={groups}", f"--shards={shards}",
      f"--cores={2 * groups}", f"--redis-routing={self.routing}",
      *(f"--{name.replace('_', '-')}={value}" for name, value in settings.items()),
      *[f"--join={endpoints}"] * (replicas > 1))
    for number in self.machines:
      self.start_machine(number)
    self.cli.wait_for("", "machines", "set", "spread-leaders", "off")
    wait_for(self.is_complete, PATIENCE, self.logs, 0.2)
    return self

  def start_machine(self, number: int) -> None:
    folder = pathlib.Path(self.folder, f"m{number}")
    folder.mkdir(parents=True, exist_ok=True)
    self.supervisors[number] = self.server.start(
      f"--data={folder}/data", f"--listen=127.0.0.{number}:{self.base}",
      f"--redis-listen=127.0.0.{number}:{self.base + REDIS_OFFSET}", f"--log-file={folder}/log",
      log=f"{folder}/log-of-output")

  def is_complete(self) -> bool:
    """Whether each group has its shards, and each of its replicas serves clients."""
    return (all(self.has_opened_ports(node) for node in self.data_nodes())
            and self.is_settled() and set(self.owners()) == set(self.groups))

  def data_nodes(self) -> list[str]:
    return [f"g{group}n{number}" for number in self.machines for group in self.groups]

  def has_opened_ports(self, node: str) -> bool:
    process = self.processes().get(node)
    sockets = Command("ss", "-Hltnp", f"src 127.0.0.{node[-1]}:{self.base + REDIS_OFFSET}")
    return process is not None and f"pid={process}," in sockets()

  def port(self, node: str) -> int:
    return self.base + (10 + int(node[1]) if node[0] == "g" else 1)

  def peer(self, node: str) -> str:
    return f"127.0.0.{node[-1]}:{self.port(node)}"

  def http_address(self, node: str) -> Address:
    return f"127.0.0.{node[-1]}", self.base + HTTP_OFFSET

  def redis_address(self, node: str) -> Address:
    """Redirections name the replicas' own ports."""
    is_shared = self.routing == "proxy"
    return f"127.0.0.{node[-1]}", self.base + REDIS_OFFSET if is_shared else self.port(node) + 200

  def own_http_address(self, node: str) -> Address:
    return f"127.0.0.{node[-1]}", self.port(node) + 100

  def node_at(self, address: str, group: int) -> str:
    number = address.rpartition(":")[0][-1]
    return f"g{group}n{number}" if group else f"c{number}"

  def processes(self) -> dict[str, int]:
    pattern = r"(?:group (\d)|the controllers), cluster \w+ at 127.0.0.(\d):.*, process (\d+)"
    last = {f"g{group}n{number}" if group else f"c{number}": int(process)
            for group, number, process in re.findall(pattern, self.logs())}
    return {node: process for node, process in last.items() if os.path.exists(f"/proc/{process}")}

  def process(self, node: str) -> int:
    return self.processes()[node]

  def kill(self, *nodes: str) -> None:
    """Kills their whole machines, since a supervisor would start them again at once."""
    for number in {int(node[-1]) for node in nodes}:
      replicas = [process for node, process in self.processes().items() if int(node[-1]) == number]
      supervisor = self.supervisors.pop(number)
      supervisor.kill()
      supervisor.wait()
      for process in replicas:
        with contextlib.suppress(ProcessLookupError):
          kill_and_wait(process)

  def bounce(self, *nodes: str, seconds: float = 1) -> None:
    self.kill(*nodes)
    time.sleep(seconds)
    for number in {int(node[-1]) for node in nodes}:
      self.start_machine(number)
    wait_for(lambda: all(map(self.has_opened_ports, nodes)), PATIENCE, self.logs, LOOK_SECONDS)
