"""The clients of a trial, and the times at which something is done to their store."""

import os
import signal
import subprocess
import time
import typing

from store import Store


class Bench:
  """`shardkv-cli bench` in the background; what it prints is in the cluster's folder."""

  def __init__(self, store: Store, *arguments: str) -> None:
    self.path = os.path.join(store.folder, "result")
    with open(self.path, "wb") as output:
      self.process = subprocess.Popen(
        [store.client, "bench", "--timeout", "20s", *arguments],
        stdin=subprocess.DEVNULL, stdout=output)

  def __enter__(self) -> typing.Self:
    return self

  def __exit__(self, *_: object) -> None:
    if self.is_alive:
      self.process.kill()
    self.process.wait()

  @property
  def is_alive(self) -> bool:
    return self.process.poll() is None

  def stop(self) -> None:
    self.process.send_signal(signal.SIGTERM)
    self.process.wait()

  def wait(self) -> int:
    """Its exit code, when it has ended by itself."""
    return self.process.wait()

  def result(self) -> str:
    with open(self.path, encoding="utf-8") as file:
      return file.read()


class Timeline:
  """Counts seconds from its beginning."""

  def __init__(self) -> None:
    self.begin = time.monotonic()

  @property
  def seconds(self) -> float:
    return time.monotonic() - self.begin

  def step(self, text: str) -> None:
    print(f"{int(self.seconds):3} s  {text}", flush=True)

  def wait_until(self, second: float) -> None:
    time.sleep(max(0.0, second - self.seconds))
