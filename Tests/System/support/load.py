"""Clients in threads."""

import collections.abc
import threading
import time
import typing

from processes import PATIENCE, Wrong, until


class Load:
  """Threads that do something again and again until the block ends, with a pause in between."""

  def __init__(self, *work: collections.abc.Callable[[], None], pause: float = 0) -> None:
    self.pause = pause
    self.lock = threading.Lock()
    self.ends = threading.Event()
    self.threads = [threading.Thread(target=self.run, args=[each], daemon=True) for each in work]
    self.failures: list[BaseException] = []
    # The longest time that one of them needed.
    self.longest = 0.0
    self.count = 0

  def run(self, work: collections.abc.Callable[[], None]) -> None:
    try:
      while not self.ends.wait(self.pause):
        begin = time.monotonic()
        work()
        with self.lock:
          self.longest = max(self.longest, time.monotonic() - begin)
          self.count += 1
    except BaseException as error:  # The test's own thread has to hear of it.
      self.failures.append(error)

  def goes_on(self, steps: int = 2) -> bool:
    """Whether it takes so many more steps within 15 s."""
    goal = self.count + steps
    return bool(until(lambda: self.failures or self.count >= goal, 15, 0.005)) and not self.failures

  def __enter__(self) -> typing.Self:
    for thread in self.threads:
      thread.start()
    return self

  def __exit__(self, *_: object) -> None:
    self.ends.set()
    for thread in self.threads:
      thread.join(PATIENCE)
    if self.failures:
      raise Wrong(f"a client failed: {self.failures[0]!r}") from self.failures[0]
