"""The fixture `machines`: they run `shardkv-server start`, each on its own loopback address."""

import contextlib
import json
import pathlib
import signal
import socket

import pytest
import redis

from processes import CLIENT, PATIENCE, SERVER, until, wait_for


class Machines:
  """Machine N has the address 127.0.0.N, the folder mN and the log mN.log."""

  def __init__(self, base):
    self.base, self.processes = base, {}
    self.cli = CLIENT.plus("--endpoints", self.addresses(1, 2, 3, 4))

  def addresses(self, *numbers):
    return ",".join(f"127.0.0.{number}:{self.base}" for number in numbers)

  def words(self, number, join=(1, 2, 3)):
    return ["start", f"--data=m{number}", f"--listen={self.addresses(number)}", "--memory-max=1GiB",
            f"--redis-listen=127.0.0.{number}:{self.base + 399}", f"--zone=z{number % 3}",
            *([f"--join={self.addresses(*join)}"] if join else [])]

  def start(self, number, *more, join=(1, 2, 3)):
    self.processes[number] = SERVER.start(*self.words(number, join), *more, log=f"m{number}.log")

  def end(self, number, how=signal.SIGKILL):
    process = self.processes.pop(number)
    process.send_signal(how)
    code = process.wait(PATIENCE)
    # The replicas of a killed supervisor end a moment later, unless a test has stopped them.
    until(lambda: self.is_free(number), 10)
    return code

  def is_free(self, number):
    with socket.socket() as probe, contextlib.suppress(OSError):
      probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
      probe.bind((f"127.0.0.{number}", self.base + 399))
      return True
    return False

  def client(self, number):
    return redis.Redis(f"127.0.0.{number}", self.base + 399, retry=None, socket_timeout=15)

  def ask(self, number, *command):
    """Waits until the machine serves clients."""

    def attempt():
      with contextlib.suppress(redis.RedisError):
        return [self.client(number).execute_command(*command)]

    return wait_for(attempt, PATIENCE, lambda: self.log(number))[0]

  def log(self, number):
    return pathlib.Path(f"m{number}.log").read_text()

  def await_line(self, number, text):
    wait_for(lambda: text in self.log(number), PATIENCE, lambda: self.log(number))


def found(machines, count=3):
  """Starts a cluster that has one key, and replaces a lost machine after 15 s."""
  for number in range(1, count + 1):
    machines.start(number)
  machines.ask(1, "SET", "key", "value")
  machines.cli.wait_for("", "machines", "set", "replace-after", "15s")
  machines.cli.wait_for("survives 1 failure", "status", "--check")


def listed(machines):
  return json.loads(machines.cli.wait_for("", "machines", "--json"))["machines"]


@pytest.fixture
def machines(folder, ports):
  return Machines(ports.block())
