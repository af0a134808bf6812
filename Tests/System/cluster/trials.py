"""A real cluster in trouble while clients use it.

  Tests/System/run cluster/trials [kills] [SECONDS]
  Tests/System/run cluster/trials failover [KILLS]
  Tests/System/run cluster/trials restarts [SECONDS]
  Tests/System/run cluster/trials handovers [RESTARTS]
  Tests/System/run cluster/trials pauses [SECONDS]

kills      kills leaders, adds a group and removes it again while CLIENTS (32) clients append for
           SECONDS (60), then checks that nothing was lost, doubled or reordered. KILL_ALL=1 also
           kills all processes at once. The exit code is that of the bench, or 1 if a group
           completed nothing for 2 s
failover   kills the leader of a group KILLS (100) times while clients make RATE (500) writes a
           second, and prints for how long no write was acknowledged after each kill. Exit code 1 if
           a write failed or has an unknown outcome, or if no write followed a kill
restarts   restarts every node in turn for SECONDS (60) and replaces some, while clients append. The
           exit code is that of the bench, or 1 if an operation failed or there was no time for
           every node
handovers  restarts the leaders of two groups in turn, RESTARTS (100) times, while Redis clients of
           all other nodes send commands, transactions and scripts over both groups, and wait for
           lists. Exit code 1 if a client got an error, or a write was lost or applied twice
pauses     pauses leaders with SIGSTOP, for PAUSE (10) s and for about the time of an election,
           while clients make RATE (2000) requests a second for SECONDS (60); the history must be
           linearizable. Runs once for each of WAYS (index lease any) to read: ReadIndex,
           --read-lease, --from-any. Exit code 1 if nothing was paused, the bench ended early or a
           node crashed; that of `shardkv-sim check` if it finds something

Exit code 69 if the cluster does not start. With SHARDKV_CLUSTER_TLS=1 nodes and clients use TLS and
show certificates.
"""

import argparse
import os
import sys

import failover
import handovers
import kills
import pauses
import restarts
from store import Store, Unavailable
from trial import Trial

# What each does, its seconds, kills or restarts unless told otherwise, and its first port.
STORIES = {
  "kills": (kills.work, 60, 19100), "failover": (failover.work, 100, 20100),
  "restarts": (restarts.work, 60, 21100), "pauses": (pauses.work, 60, 22100),
  "handovers": (handovers.work, 100, 22600),
}


def main() -> None:
  story = sys.argv.pop(1) if sys.argv[1:2] and sys.argv[1] in STORIES else "kills"
  work, count, port = STORIES[story]

  def tell(store: Store, options: argparse.Namespace) -> int:
    try:
      return work(store, options.count)
    except Unavailable as problem:
      print(problem)
      return os.EX_UNAVAILABLE

  programs = ("shardkv-server", "shardkv-cli", *(["shardkv-sim"] if story == "pauses" else []))
  trial = Trial("Tests/System/run cluster/trials", __doc__, port, programs=programs)
  trial.add_number("count", count, "SECONDS, KILLS or RESTARTS")
  trial.run(tell)


if __name__ == "__main__":
  main()
