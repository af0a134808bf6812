"""A real group of three beside a real redis-server: their answers, real clients, and bad bytes.

Compares the answers to COMMANDS random commands with those of a real redis-server: a quarter of
them each with one and with two groups, and with the routings redirect and proxy. All nodes are
asked, leaders and followers. With redirect, the redis-server is a cluster by itself. With proxy,
redis-scripts.py compares a twentieth as many Lua scripts, and redis-waiting.py
clients that wait, with a twentieth as many commands.

With one group it also runs redis-clients.sh and redis-bad-input.py, both with
--light, and with the routing proxy redis-messages.py. --short leaves these out. ROUTINGS
selects the routings to test ("redirect proxy").
"""

import argparse
import os
import subprocess

from processes import Wrong
from store import ROOT, Store
from trial import Trial

RUN = f"{ROOT}/Tests/System/run"


def script(name: str, *arguments: object, beside: tuple[str, ...] | None = None) -> None:
  """Runs one of the scripts, perhaps with the address of a real redis-server as its last argument,
  and prints what it says, but for what has passed."""
  words = [RUN, f"redis/{name}", *map(str, arguments)]
  if beside is not None:
    words = [RUN, "redis/with_redis", *beside, *words]
  with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as run:
    for line in run.stdout or []:
      if not line.startswith("PASS"):
        print(line, end="", flush=True)
  if run.returncode != 0:
    raise Wrong(f"{name} ended with {run.returncode}")


def try_clients(store: Store, routing: str, options: argparse.Namespace) -> None:
  leader = store.redis((1,))[int(store.wait_leader(1)[-1]) - 1]
  nodes = ["--cluster"]
  if routing == "proxy":
    nodes = store.redis((1,))[:2]
    print("--- proxy: messages", flush=True)
    script("redis-messages", *nodes, leader, beside=())
  print(f"--- {routing}: clients", flush=True)
  script("redis-clients", "--light", *nodes, leader)
  print(f"--- {routing}: bad input", flush=True)
  script("redis-bad-input", "--light", leader)


def work(store: Store, options: argparse.Namespace) -> int:
  count = options.commands // 4
  for routing in (os.environ.get("ROUTINGS") or "redirect proxy").split():
    os.environ["SHARDKV_REDIS_ROUTING"] = routing
    for groups in ((1,), (1, 2)):
      store.begin("--groups", str(len(groups)))
      print(f"--- groups: {len(groups)}, routing {routing}: {count} commands", flush=True)
      script("redis-differential", "--commands", count, "--seed", options.seed,
             *store.redis(groups), beside=("--lone-cluster",) if routing == "redirect" else ())
      if routing == "proxy":
        script("redis-scripts", "--scripts", options.commands // 20, "--seed", options.seed,
               store.redis(groups)[-1], beside=())
        script("redis-waiting", "--commands", options.commands // 20, "--seed", options.seed,
               *(["--apart"] if len(groups) > 1 else []), *store.redis(groups), beside=())
      if len(groups) == 1 and not options.short:
        try_clients(store, routing, options)
  return 0


if __name__ == "__main__":
  # The answers do not depend on disks, which would take most of the time.
  if os.path.isdir("/dev/shm"):
    os.environ.setdefault("TMPDIR", "/dev/shm")
  trial = Trial("Tests/System/run redis/beside", __doc__, 18300, "redis-server", "redis-cli")
  trial.add_number("commands", 1_000_000, "random commands")
  trial.add_number("seed", 1, "of the commands")
  trial.add_short("40000 commands, and no real clients or bad bytes", commands=40_000)
  trial.run(work)
