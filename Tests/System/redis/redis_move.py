"""Redis' client libraries, unchanged, while the shard of their keys moves: no request may fail.

Moves a shard back and forth between two real groups, while redis-py (from Debian, and the newest
from PyPI), phpredis, redis-rb and node-redis increment a counter, set a key and read it, each with
its defaults for Redis Cluster. A line for each library shows the number of answers, the longest
request, the errors, and the number of wrong answers: PASS, or FAIL (exit code 1) if there was any
error. Libraries that are not installed are SKIPPED, with a hint how to get them. PyPI's redis-py is
expected in the virtual environment SHARDKV_REDIS_VENV (.build/redis-venv).
"""

import argparse
import collections
import contextlib
import dataclasses
import json
import os
import re
import signal
import subprocess
import time

from loads import fill
from store import ROOT, Store, tag_in
from trial import Trial

SHARDS, SHARD = 4, 0
VALUE_BYTES = 1024
# Where Debian's packages for Node are; a node of another origin does not look there.
NODE_FOLDER = "/usr/share/nodejs"


@dataclasses.dataclass
class Library:
  """How its program is run, how to see whether the library is here, and how to install it."""

  name: str
  program: list[str]
  probe: list[str]
  install: str


def libraries() -> list[Library]:
  venv = os.environ.get("SHARDKV_REDIS_VENV") or f"{ROOT}/.build/redis-venv"
  probe = ["-c", "import redis.cluster"]

  def path(ending: str) -> str:
    return f"{ROOT}/Tests/System/redis/move_load.{ending}"

  return [
    Library("Debian's redis-py", ["/usr/bin/python3", path("py"), "--cluster"],
            ["/usr/bin/python3", *probe], "apt-get install python3-redis"),
    Library("PyPI's redis-py", [f"{venv}/bin/python", path("py"), "--cluster"],
            [f"{venv}/bin/python", *probe],
            f"python3 -m venv {venv} && {venv}/bin/pip install redis"),
    Library("phpredis", ["php", path("php")],
            ["php", "-r", "exit(class_exists('RedisCluster') ? 0 : 1);"],
            "apt-get install php-cli php-redis"),
    Library("redis-rb", ["ruby", path("rb")], ["ruby", "-e", "require 'redis'"],
            "apt-get install ruby-redis"),
    Library("node-redis", ["node", path("js")], ["node", "-e", "require('redis')"],
            "apt-get install node-redis"),
  ]


def let_node_find_debians_packages() -> None:
  paths = [os.environ.get("NODE_PATH"), NODE_FOLDER]
  os.environ["NODE_PATH"] = ":".join(path for path in paths if path)


def is_here(library: Library) -> bool:
  try:
    return subprocess.run(library.probe, check=False, capture_output=True).returncode == 0
  except OSError:
    return False


class Client:
  """A library's program."""

  def __init__(self, library: Library, store: Store, tag: str) -> None:
    self.library = library
    self.process = subprocess.Popen(
      [*library.program, *store.redis(), tag], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
      text=True)

  def kill(self) -> None:
    if self.process.poll() is None:
      self.process.kill()
      self.process.wait()

  def end(self) -> dict:
    self.process.terminate()
    try:
      output, _ = self.process.communicate(timeout=60)
      return json.loads(output.splitlines()[-1])
    except (ValueError, IndexError, subprocess.TimeoutExpired):
      code = self.process.poll()
      end = "does not end" if code is None else f"ended with exit code {code}"
      if code is not None and code < 0:
        end = f"was ended by {signal.Signals(-code).name}"
      return {"library": self.library.name, "answered": 0, "longestMs": 0, "wrong": 0,
              "errors": {f"its program {end}, and says nothing": 1}}


def show(result: dict) -> bool:
  """Whether all is well."""
  errors: collections.Counter[str] = collections.Counter()
  for text, count in dict(result["errors"]).items():
    errors[re.sub(r"\d+(\.\d+)*", "N", text.split("\n")[0])[:90]] += count
  is_good = not errors and result["wrong"] == 0 and result["answered"] > 0
  print(f"{'PASS' if is_good else 'FAIL'}  {result['library']:18}{result['answered']:9,} answered, "
        f"the longest {result['longestMs']:,.0f} ms; {errors.total():,} errors, "
        f"{result['wrong']} wrong")
  for text, count in errors.most_common():
    print(f"        {count:,} x {text}")
  return is_good


def moves(store: Store, options: argparse.Namespace, undo: contextlib.ExitStack) -> bool:
  let_node_find_debians_packages()
  found = []
  for library in libraries():
    if is_here(library):
      found.append(library)
    else:
      print(f"SKIPPED  {library.name} is not here; to install it: {library.install}")
  if not found:
    return True
  store.begin("--groups", "2", "--shards", str(SHARDS))
  fill(store, [tag_in(SHARD, SHARDS)], options.size * (1 << 20) // VALUE_BYTES, VALUE_BYTES)
  clients = []
  for number, library in enumerate(found, 1):
    clients.append(Client(library, store, tag_in(SHARD, SHARDS, number)))
    undo.callback(clients[-1].kill)
  time.sleep(2)
  seconds = []
  for _ in range(options.moves):
    seconds.append(store.move(SHARD, 3 - store.owner(SHARD)).seconds)
    time.sleep(1)
  print(f"{options.moves} moves of {options.size} MiB, which took up to {max(seconds):.1f} s:")
  verdicts = [show(client.end()) for client in clients]
  return all(verdicts)


def work(store: Store, options: argparse.Namespace) -> int:
  with contextlib.ExitStack() as undo:
    return 0 if moves(store, options, undo) else 1


if __name__ == "__main__":
  trial = Trial("Tests/System/run redis/redis_move", __doc__, 28000, "cc")
  trial.add_number("--moves", 10, "number of moves")
  trial.add_number("--size", 64, "MiB in the shard")
  trial.add_short("2 moves of 8 MiB", moves=2, size=8)
  trial.run(work)
