"""Real redis-servers for as long as a command runs.

Starts a redis-server in a temporary folder, on a free port of 127.0.0.1, and runs COMMAND with its
HOST:PORT as the last argument. The exit code is that of the command. SHARDKV_REDIS_PID is the
process of the (first) server. Values can have at most 16 MiB, as in shardkv.

  Tests/System/run redis/with_redis --cluster Tests/System/redis/redis-clients.sh --cluster
"""

import argparse
import os
import random
import subprocess
import tempfile

from processes import end_with, is_listening, run, wait_for
from real_cluster import Server
from trial import Parser, need

CLUSTER = ("--cluster-enabled", "yes", "--cluster-node-timeout", "2000")


def start(folder: str, options: list[str]) -> Server:
  """On a port that nobody has; a cluster's server also takes the port 10000 above."""
  while True:
    port = random.randrange(20_000, 30_000)
    if not is_listening(port) and not is_listening(port + 10_000):
      return Server("redis-server", folder, port, *options)


def connect(servers: list[Server]) -> None:
  """Makes a cluster of them."""
  if len(servers) == 1:
    run("redis-cli", "-p", str(servers[0].port), "cluster", "addslotsrange", "0", "16383")
  else:
    addresses = [f"127.0.0.1:{server.port}" for server in servers]
    run("redis-cli", "--cluster", "create", *addresses, "--cluster-yes")
  wait_for(
    lambda: all("cluster_state:ok" in run("redis-cli", "-p", str(server.port), "cluster", "info")
                for server in servers), 20, "the cluster does not serve all slots")


def main() -> int:
  parser = Parser("Tests/System/run redis/with_redis", __doc__, "Needs redis-server and redis-cli.")
  parser.add_argument("--cluster", dest="size", action="store_const", const=3, default=0,
                      help="three servers, each with a third of the slots")
  parser.add_argument("--lone-cluster", dest="size", action="store_const", const=1,
                      help="one server that is a whole cluster")
  parser.add_argument("--password", metavar="WORD")
  parser.add_argument("command", metavar="COMMAND", nargs=argparse.REMAINDER)
  given = parser.read()
  if not given.command:
    parser.error("a command is missing")
  need("redis-server", "redis-cli")
  # Clients may come from any address of 127.0.0.0/8.
  options = ["--protected-mode", "no", "--proto-max-bulk-len", "16mb"]
  options += CLUSTER if given.size else ()
  if given.password:
    options += ["--requirepass", given.password, "--masterauth", given.password]
    os.environ["REDISCLI_AUTH"] = given.password
  servers: list[Server] = []
  with tempfile.TemporaryDirectory(prefix="shardkv-redis.") as folder:
    try:
      for _ in range(given.size or 1):
        servers.append(start(folder, options))
      if given.size:
        connect(servers)
      os.environ.pop("REDISCLI_AUTH", None)
      os.environ["SHARDKV_REDIS_PID"] = str(servers[0].process.pid)
      addresses = [f"127.0.0.1:{server.port}" for server in servers]
      code = subprocess.run([*given.command, *addresses]).returncode
      return code if code >= 0 else 128 - code
    finally:
      for server in servers:
        server.kill()


if __name__ == "__main__":
  end_with(main)
