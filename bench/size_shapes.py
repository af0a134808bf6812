"""The memory for small keys of each type, beside Redis and Valkey."""

import collections.abc
import time

import conda
from bulk import SESSION, anonymous_bytes, pour
from redis_servers import Server
from resp import Address
from store import Store

NODE, VALUE = "g1n1", "v" * 32
FIELDS = ("name", "n" * 12, "email", "e" * 24, "plan", "free", "created", 1767225600, "visits", 12)
SHAPES: dict[str, tuple[object, ...]] = {
  "A string of 32 bytes": ("SET", SESSION, VALUE),
  "The same with a deadline": ("SET", SESSION, VALUE, "EX", 86_400),
  "A hash of five fields": ("HSET", SESSION, *FIELDS),
  "A set of five members": ("SADD", SESSION, *(f"member:{place}" for place in range(5))),
  "A sorted set of five members": (
    "ZADD", SESSION,
    *(word for place in range(5) for word in (1767225600 + place, f"a member:{place:03}"))),
}
# Longer than a replica waits before it takes a snapshot or compacts its keys.
REST_SECONDS = 20


def measure(
  address: Address, process: int, count: int, rounds: collections.abc.Iterable[tuple[object, ...]],
  rest: float,
) -> list[float]:
  """The bytes for each key after the first round of commands, and after the last."""
  before, sizes = anonymous_bytes(process), []
  for place, command in enumerate(commands := list(rounds)):
    pour(address, count, *command)
    if place in (0, len(commands) - 1):
      time.sleep(rest)
      sizes.append((anonymous_bytes(process) - before) / count)
  return sizes


def of_peer(store: Store, package: str, count: int, command: tuple[object, ...]) -> float:
  server = Server(store.folder, store.base + 300, program=conda.server(package))
  try:
    return measure(server.address, server.process.pid, count, [command], 1)[0]
  finally:
    server.kill()


def print_table(store: Store, count: int) -> None:
  print("| Bytes for a key of 21 bytes | shardkv | After two overwrites | Redis | Valkey |")
  print("| --- | ---: | ---: | ---: | ---: |")
  for name, command in SHAPES.items():
    store.start(groups=1, replicas=1, controllers=1, routing="proxy", memory_max="8GiB")
    # Setting the same members again would change nothing.
    again = [command] if command[0] == "SET" else [("DEL", SESSION), command]
    sizes = measure(store.redis_address(NODE), store.process(NODE), count, [command, *again * 2],
                    REST_SECONDS)
    sizes += [of_peer(store, package, count, command)
              for package in (conda.REDIS_8, conda.VALKEY_9)]
    print("|", " | ".join([name, *(f"{size:.0f}" for size in sizes)]), "|", flush=True)
