"""A group of three with many small keys, through the events of its life."""

import collections.abc
import os
import time

from bulk import SESSION, Bystander, anonymous_bytes, pour
from processes import until, wait_for
from store import Store

NODES, VALUE, MIB = Store.nodes(1), "v" * 32, 1 << 20
SECONDS_MAX = 900


class Group:
  def __init__(self, store: Store, count: int) -> None:
    self.store, self.count = store, count
    limit = 128 * MIB + 150 * count
    store.start(groups=1, replicas=3, controllers=1, routing="proxy", memory_max=str(limit))
    self.leader = store.wait_leader(1)

  def pour(self, *command: object, tenths: int = 10) -> None:
    pour(self.store.redis_address(self.leader), self.count, *command, tenths=tenths)

  def wait_for_all(self) -> None:
    self.leader = wait_for(lambda: self.find_leader(), SECONDS_MAX, "a replica stays behind", 0.5)

  def find_leader(self) -> str | None:
    fresh = [one for one in self.store.replicas(1) if one.get("role") == "leader" or (
      one.get("role") == "follower" and one["lag"] < 100)]
    return self.store.leader(1) if len(fresh) == 3 else None

  def wait_for_keys(self, count: int) -> None:
    client = self.store.connect(self.leader)
    # The bystander has a key, too.
    wait_for(lambda: client.ask("DBSIZE").content in (count, count + 1), SECONDS_MAX,
             lambda: f"the group has {client.ask('DBSIZE').content} keys", 0.2)

  def load(self) -> None:
    self.pour("SET", SESSION, VALUE, "EX", 86_400)

  def fail_over(self) -> None:
    self.store.bounce(self.leader, seconds=2)

  def restart(self) -> None:
    self.store.bounce(*NODES, seconds=0)

  def rebuild(self) -> None:
    self.store.control("replace", (follower := next(n for n in NODES if n != self.leader)))
    NODES[NODES.index(follower)] = "g1n4"

  def back_up(self) -> None:
    self.store.cli("backup", os.path.join(self.store.folder, "backup"))

  def expire(self) -> None:
    # The first keys expire while the later ones get their deadlines.
    self.pour("PEXPIRE", SESSION, 1_000 + self.count // 1_000, tenths=9)
    self.wait_for_keys(self.count // 10)

  def flush(self) -> None:
    self.store.connect(self.leader).ask("FLUSHALL")

  def report(self, name: str, event: collections.abc.Callable[[], None], left: int) -> None:
    store, begin = self.store, time.monotonic()
    addresses = [store.redis_address(node) for node in [self.leader, *NODES]]
    with Bystander(addresses, store.process(self.leader), "INCR", "count") as bystander:
      event()
      self.wait_for_all()
      seconds = time.monotonic() - begin
      self.wait_for_keys(left)
      process = store.process(self.leader)
      until(lambda: anonymous_bytes(process) < 32 * MIB + 160 * left, 60, 1)
    print(f"| {name} | {seconds:.0f} s | {1000 * bystander.longest:,.0f} ms | "
          f"{anonymous_bytes(process) // MIB:,} MiB |", flush=True)


def print_table(store: Store, count: int) -> None:
  group = Group(store, count)
  print("| Event | Takes | Longest wait of a write | The leader's memory afterwards |")
  print("| --- | ---: | ---: | ---: |")
  group.report(f"{count:,} keys with deadlines are written", group.load, count)
  group.report("The leader is killed, and returns", group.fail_over, count)
  group.report("All are killed, and start again", group.restart, count)
  group.report("A follower is replaced by an empty one", group.rebuild, count)
  group.report("A backup", group.back_up, count)
  group.report("Nine tenths of the keys expire", group.expire, count // 10)
  group.report("FLUSHALL", group.flush, 0)
