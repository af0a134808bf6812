"""Ports that nobody else uses, also while several tests run at once."""

import itertools
import random
import socket
import typing

from processes import wait_for

# A local cluster uses 300 ports from its base on.
BLOCK = 400
# The nodes in the folders of released versions have their ports from here on.
RELEASED_BASE = 26_000
# The system takes the ports of outgoing connections from 32768 on.
BASES = [base for base in range(10_000, 32_400, BLOCK) if base != RELEASED_BASE]
WAIT_SECONDS = 600


def is_free(port: int) -> bool:
  with socket.socket() as probe:
    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    try:
      probe.bind(("127.0.0.1", port))
    except OSError:
      return False
  return True


class Ports:
  """Holds blocks of ports until the `with` block ends. As an iterator it gives single ones."""

  def __init__(self) -> None:
    self.locks: list[socket.socket] = []
    self.single = itertools.chain.from_iterable(
      range(base, base + BLOCK) for base in iter(self.block, None))

  def __enter__(self) -> typing.Self:
    return self

  def __exit__(self, *_: object) -> None:
    for lock in self.locks:
      lock.close()

  def __next__(self) -> int:
    return next(self.single)

  def block(self, base: int | None = None) -> int:
    """The first port of a block. Waits for a certain one if `base` names it."""

    def take_any() -> int | None:
      return next(filter(self.take, [base] if base else random.sample(BASES, len(BASES))), None)

    return wait_for(take_any, WAIT_SECONDS, f"no {BLOCK} ports from {base or 'any'} on are free", 1)

  def take(self, base: int) -> bool:
    # An abstract socket belongs to the network namespace, as ports do, and ends with its process.
    lock = socket.socket(socket.AF_UNIX)
    try:
      lock.bind(f"\0shardkv-ports-{base}")
    except OSError:
      lock.close()
      return False
    self.locks.append(lock)
    if all(map(is_free, range(base, base + BLOCK))):
      return True
    self.locks.pop().close()
    return False
