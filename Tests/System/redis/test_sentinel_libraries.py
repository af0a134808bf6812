"""Real libraries find the leader by the port for Sentinel, and the next one after it was killed or
frozen. Each has a program in sentinel_clients that counts, publishes and prints each number, or
that subscribes and prints what it hears."""

import os
import pathlib
import re
import signal
import sys

import pytest

from processes import PATIENCE, Command, wait_for

FOLDER = os.path.join(os.path.dirname(__file__), "sentinel_clients")
PYTHON, PERL = (sys.executable, f"{FOLDER}/client.py"), ("perl", f"{FOLDER}/client.pl")
LIBRARIES = [
  *((*PYTHON, name) for name in ("redis", "asyncio", "valkey", "coredis")),
  (*PERL, "Redis"), (*PERL, "Redis::Fast"), ("php", f"{FOLDER}/client.php", "predis"),
  ("ruby", f"{FOLDER}/client.rb", "ruby")]


@pytest.mark.needs("perl", "php", "ruby")
@pytest.mark.parametrize("routing", ["proxy", "redirect"])
@pytest.mark.parametrize("fault", ["SIGKILL", "SIGSTOP"])
@pytest.mark.slow
def test_libraries_follow_the_leader(start_store, routing, fault):
  store = start_store(groups=1, controllers=1, routing=routing, redis_sentinel_offset="100")
  # The first node is the worst one to lose, because it is also the sentinel that is asked first.
  store.cli.wait_for("", "group", "transfer", 1, store.peer("g1n1"))
  ports, logs = [store.redis_address(node)[1] + 100 for node in store.nodes(1)], []
  for words in LIBRARIES:
    for role in ("write", "listen"):
      logs.append(pathlib.Path(f"{words[-1]}-{role}.log"))
      Command(*words).start(role, "mymaster", *ports, log=str(logs[-1]))

  def numbers(log):
    return [int(one) for one in re.findall(r"(?m)^\d+$", log.read_text())]

  def await_all():
    before = max((number for log in logs for number in numbers(log)), default=0) + len(LIBRARIES)
    for log in logs:
      wait_for(lambda log=log: max(numbers(log), default=0) > before, PATIENCE,
               lambda log=log: f"{log}: {log.read_text()[-2000:]}", 0.2)

  await_all()
  os.kill(store.process("g1n1"), signal.Signals[fault])
  await_all()
  written = [number for log in logs[::2] for number in numbers(log)]
  assert len(set(written)) == len(written)
