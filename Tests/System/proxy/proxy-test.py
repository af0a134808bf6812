"""Runs a proxy with real backends and clients through its life: it serves, takes other settings,
refuses wrong ones, hands over to its successor, and ends. No request may fail meanwhile.

`proxy-test.py [PORT]` uses ports from PORT on (21900) of this machine, and the program in
SHARDKV_BIN (.build/release)."""

import functools
import http.client
import http.server
import json
import os
import signal
import tempfile
import threading
import time
import urllib.request
from collections import Counter

from backend import Backend
from load import Load
from processes import PATIENCE, Program, Wrong, end_with, is_listening, run, step, wait_for
from trial import read_port

PROGRAM = f"{os.environ.get('SHARDKV_BIN', '.build/release')}/shardkv-proxy"
CLIENTS = 8


def answer(request: http.server.BaseHTTPRequestHandler) -> bytes:
  """The port of a backend, after a while where the path is /slow, and later where it is /slower."""
  time.sleep({"/slow": 1.0, "/slower": 3.0}.get(request.path, 0))
  return str(request.connection.getsockname()[1]).encode()


class Clients(Load):
  """They ask one question after the other: half of them on connections that they keep."""

  def __init__(self, port: int) -> None:
    self.answers: Counter[str] = Counter()
    self.faults: list[str] = []
    super().__init__(*(
      functools.partial(self.ask, number, http.client.HTTPConnection("127.0.0.1", port, PATIENCE))
      for number in range(CLIENTS)))

  def ask(self, number: int, connection: http.client.HTTPConnection) -> None:
    try:
      if number % 3 == 0:
        connection.request("POST", "/", body=b"x" * 100)
      else:
        connection.request("GET", "/")
      response = connection.getresponse()
      body = response.read().decode()
      if response.status == 200:
        self.answers[body] += 1
      else:
        self.faults.append(f"{response.status} {body}")
    except (OSError, http.client.HTTPException) as error:
      self.faults.append(repr(error))
      connection.close()
    if number % 2 == 0:
      connection.close()

  def expect(self, wanted: set[int]) -> None:
    """From now on exactly these backends answer."""
    # Requests under way end as they began.
    time.sleep(0.3)
    before = Counter(self.answers)
    time.sleep(0.5)
    new = {int(port) for port, count in (self.answers - before).items() if count > 0}
    if new != wanted:
      raise Wrong(f"{sorted(new)} answer, not {sorted(wanted)}")


def settings(path: str, port: int, backends: list[int], more: str = "") -> None:
  """Saves the file as editors do, in one step."""
  with open(path + ".new", "w", encoding="utf-8") as file:
    file.write(f"""
backends = {json.dumps([f"127.0.0.1:{backend}" for backend in backends])}
{more}
[server]
listen = "127.0.0.1:{port}"
worker-threads = 2
[admin]
listen = "127.0.0.1:{port + 1}"
[log]
access-log = "{path}.access"
""")
  os.rename(path + ".new", path)


def admin(port: int, *command: str) -> str:
  return run(PROGRAM, *command, "--admin", f"127.0.0.1:{port + 1}")


def try_changes(proxy: Program, file: str, port: int, first: int, second: int) -> int:
  """While clients ask on. Gives the process that serves in the end."""
  with Clients(port) as load:
    load.expect({first, second})

    step("other settings: when the file changes, and by SIGHUP")
    settings(file, port, [second])
    proxy.wait_for("the settings file has changed: backends is")
    load.expect({second})

    step("a wrong file changes nothing, and all that is wrong is named")
    settings(file, port, [first], "colour = \"red\"\n[proxy]\nbalance = \"best\"")
    proxy.process.send_signal(signal.SIGHUP)
    proxy.wait_for("but nothing was changed")
    for place in (":3:1: 'colour'", ":5:11: balance 'best'"):
      if place not in proxy.said():
        raise Wrong(f"{place} is not named:\n{proxy.said()}")
    load.expect({second})
    settings(file, port, [first, second])
    proxy.process.send_signal(signal.SIGHUP)
    load.expect({first, second})

    step("a backend is drained, enabled and given another weight by command")
    admin(port, "drain", str(first))
    load.expect({second})
    admin(port, "enable", str(first))
    load.expect({first, second})
    admin(port, "weight", str(second), "0")
    load.expect({first})
    admin(port, "weight", str(second), "1")
    status = admin(port, "status")
    if f"127.0.0.1:{first}" not in status:
      raise Wrong(f"the status does not name a backend:\n{status}")

    step("a successor that cannot start changes nothing")
    settings(file, port, [])
    proxy.process.send_signal(signal.SIGUSR2)
    proxy.wait_for("did not take over, and this one keeps serving")
    load.expect({first, second})
    settings(file, port, [first, second])

    step("the program takes over from itself")
    successor = proxy.upgrade(proxy.process.pid)
    load.expect({first, second})
  if load.faults:
    raise Wrong(f"{len(load.faults)} requests failed: {Counter(load.faults).most_common(5)}")
  answers = sum(load.answers.values())
  step(f"{answers} requests, none failed")
  with open(file + ".access", encoding="utf-8") as lines:
    recorded = [json.loads(line) for line in lines]
  if len(recorded) < answers:
    raise Wrong(f"{len(recorded)} requests are in the access log, of {answers}")
  # The old process has ended without a signal.
  proxy.end()
  return successor


def end_while_asked(process: int, number: int, port: int, path: str) -> None:
  """Sends a signal while a request is under way, which has to be answered."""
  status: list[int] = []

  def ask_slowly() -> None:
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=PATIENCE) as response:
      status.append(response.status)

  slow = threading.Thread(target=ask_slowly)
  slow.start()
  time.sleep(0.3)
  os.kill(process, number)
  slow.join()
  if status != [200]:
    raise Wrong("a request was broken off")


def try_ends(proxy: Program, process: int, port: int) -> None:
  step("SIGQUIT lets a slow request end")
  end_while_asked(process, signal.SIGQUIT, port, "/slow")
  wait_for(lambda: not proxy.running(), PATIENCE, "the process does not end")
  if is_listening(port):
    raise Wrong("somebody listens still")


def try_container(log: str, port: int, backend: int) -> None:
  """The proxy as process 1, with which all others end."""
  if os.geteuid() != 0:
    step("SKIPPED: only root can make a proxy process 1")
    return
  step("as process 1 it outlives its successor, and hands on signals")
  with Program(log, "unshare", "--pid", "--fork", "--kill-child", PROGRAM, "http", "--listen",
               str(port), "--admin-listen", "off", str(backend)) as proxy:
    number = proxy.process.pid
    with open(f"/proc/{number}/task/{number}/children", encoding="ascii") as children:
      first = int(children.read())
    for upgrades in (1, 2):
      os.kill(first, signal.SIGUSR2)
      proxy.wait_for(" ended", upgrades)
      urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=PATIENCE).close()
    end_while_asked(first, signal.SIGTERM, port, "/slow")
    # By this signal process 1 ends, too.
    proxy.process.wait(PATIENCE)


def try_all(port: int, folder: str) -> None:
  first, second = port + 2, port + 3
  backends = [Backend(first, answer), Backend(second, answer)]
  step("a command line is enough")
  begins = (PROGRAM, "http", "--listen", str(port), "--admin-listen", "off", f"{first}=3")
  with Program(f"{folder}/log", *begins, f"http://127.0.0.1:{second}"):
    asked = Counter(
      urllib.request.urlopen(f"http://127.0.0.1:{port}/").read().decode() for _ in range(40))
    if not 20 < asked[str(first)] < 40:
      raise Wrong(f"weights do not count: {asked}")
    begin = time.monotonic()
  if time.monotonic() - begin > 2:
    raise Wrong("SIGTERM does not end it within 2 seconds though nobody asks")

  step("SIGTERM lets a request end")
  with Program(f"{folder}/log", *begins) as proxy:
    end_while_asked(proxy.process.pid, signal.SIGTERM, port, "/slower")
    proxy.process.wait(PATIENCE)
  try_container(f"{folder}/container", port, first)

  file = f"{folder}/proxy.toml"
  settings(file, port, [first, second])
  proxy = Program(f"{folder}/log", PROGRAM, "run", "--config", file)
  try:
    try_ends(proxy, try_changes(proxy, file, port, first, second), port)
  finally:
    proxy.kill()
  for backend in backends:
    backend.shutdown()


def main() -> None:
  with tempfile.TemporaryDirectory() as folder:
    try_all(read_port(__doc__, 21900), folder)
  step("done")


if __name__ == "__main__":
  end_with(main)
