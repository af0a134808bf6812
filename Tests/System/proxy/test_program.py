"""The HTTP proxy through its life: it serves, takes other settings, refuses wrong ones, hands over
to its successor, and ends. No request may fail meanwhile."""

import functools
import http.client
import json
import os
import pathlib
import signal
import time
import urllib.request
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from backend import Backend
from load import Load
from processes import PATIENCE, PROXY, Program, is_listening, wait_for

pytestmark = pytest.mark.quiet


def answer(request):
  """The port of a backend, after as many seconds as the path says."""
  time.sleep(int(request.path[1:] or 0))
  return str(request.connection.getsockname()[1]).encode()


@pytest.fixture
def backends(ports):
  with Backend(next(ports), answer) as first, Backend(next(ports), answer) as second:
    yield first.server_port, second.server_port


def get(port, path="/"):
  with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=PATIENCE) as response:
    return int(response.read())


class Clients(Load):
  """They ask one question after the other: half of them on connections that they keep."""

  def __init__(self, port):
    self.answers = []
    super().__init__(*(
      functools.partial(self.ask, number, http.client.HTTPConnection("127.0.0.1", port, PATIENCE))
      for number in range(8)), pause=0.002)

  def ask(self, number, connection):
    connection.request(*(("POST", "/", b"x" * 100) if number % 3 == 0 else ("GET", "/")))
    response = connection.getresponse()
    assert response.status == 200, response.read()
    self.answers.append(int(response.read()))
    if number % 2 == 0:
      connection.close()

  def expect(self, *wanted):
    """From now on exactly these backends answer."""
    # Requests under way end as they began.
    time.sleep(0.3)
    before = len(self.answers)
    time.sleep(0.5)
    assert set(self.answers[before:]) == set(wanted)


def end_while_asked(process, number, port, seconds):
  """Sends a signal while a request is under way, which has to be answered."""
  with ThreadPoolExecutor() as pool:
    slow = pool.submit(get, port, f"/{seconds}")
    time.sleep(0.3)
    os.kill(process, number)
    slow.result()


def command_line(port, *backends):
  return [*PROXY.words, "http", "--listen", port, "--admin-listen", "off", *backends]


def test_a_command_line_is_enough(ports, backends):
  port, (first, second) = next(ports), backends
  with Program("proxy.log", *command_line(port, f"{first}=3", f"http://127.0.0.1:{second}")):
    assert 20 < Counter(get(port) for _ in range(40))[first] < 40
    begin = time.monotonic()
  assert time.monotonic() - begin <= 2, "SIGTERM does not end it at once though nobody asks"


def test_sigterm_lets_a_request_end(ports, backends):
  with Program("proxy.log", *command_line(port := next(ports), backends[0])) as proxy:
    end_while_asked(proxy.process.pid, signal.SIGTERM, port, 3)
    proxy.process.wait(PATIENCE)


@pytest.mark.root
def test_as_process_1_it_outlives_its_successors_and_hands_on_signals(ports, backends):
  words = command_line(port := next(ports), backends[0])
  with Program("proxy.log", "unshare", "--pid", "--fork", "--kill-child", *words) as proxy:
    number = proxy.process.pid
    first = int(pathlib.Path(f"/proc/{number}/task/{number}/children").read_text())
    for upgrades in (1, 2):
      os.kill(first, signal.SIGUSR2)
      proxy.wait_for(" ended", upgrades)
      get(port)
    end_while_asked(first, signal.SIGTERM, port, 1)
    proxy.process.wait(PATIENCE)


def test_settings_change_and_a_successor_takes_over_while_clients_ask(ports, backends):
  port, admin, (first, second) = next(ports), f"127.0.0.1:{next(ports)}", backends

  def save(*numbers, more=""):
    """As editors do, in one step."""
    pathlib.Path("new").write_text(
      f'backends = {[f"127.0.0.1:{number}" for number in numbers]}\n{more}\n'
      f'[server]\nlisten = "127.0.0.1:{port}"\nworker-threads = 2\n'
      f'[admin]\nlisten = "{admin}"\n[log]\naccess-log = "access"\n')
    os.rename("new", "proxy.toml")

  save(first, second)
  proxy = Program("proxy.log", *PROXY.words, "run", "--config", "proxy.toml")
  with Clients(port) as load:
    load.expect(first, second)
    save(second)
    proxy.wait_for("the settings file has changed: backends is")
    load.expect(second)

    # A wrong file changes nothing, and all that is wrong is named.
    save(first, more='colour = "red"\n[proxy]\nbalance = "best"')
    proxy.process.send_signal(signal.SIGHUP)
    proxy.wait_for("but nothing was changed")
    assert ":2:1: 'colour'" in proxy.said() and ":4:11: balance 'best'" in proxy.said()
    PROXY.wait_for("balance 'best'", "status", "--admin", admin)
    load.expect(second)
    save(first, second)
    proxy.process.send_signal(signal.SIGHUP)
    load.expect(first, second)

    for words, wanted in ((("drain", first), [second]), (("enable", first), backends),
                          (("weight", second, 0), [first]), (("weight", second, 1), backends)):
      PROXY(*words, "--admin", admin)
      load.expect(*wanted)
    assert f"127.0.0.1:{first}" in PROXY("status", "--admin", admin)

    save()
    proxy.process.send_signal(signal.SIGUSR2)
    proxy.wait_for("did not take over, and this one keeps serving")
    load.expect(first, second)
    save(first, second)
    successor = proxy.upgrade(proxy.process.pid)
    load.expect(first, second)
  # The old process ends without a signal.
  assert proxy.process.wait(PATIENCE) == 0
  end_while_asked(successor, signal.SIGQUIT, port, 1)
  wait_for(lambda: not proxy.running(), PATIENCE, "the process does not end")
  assert not is_listening(port)
  recorded = [json.loads(line) for line in pathlib.Path("access").read_text().splitlines()]
  assert len(recorded) >= len(load.answers)
