"""Programs that scripts run, what scripts wait for, and how they themselves end."""

import collections.abc
import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
import time
import types
import typing

Found = typing.TypeVar("Found")
# Only a program that has failed takes so long to answer or to end.
PATIENCE = 120.0
BEGIN = time.monotonic()


class Wrong(Exception):
  """The store did something that it must not do, or not what it was asked for."""


def end_on_signals() -> None:
  """Makes what ends the script an exception, so that everything is undone."""

  def end(number: int, _frame: types.FrameType | None) -> None:
    sys.exit(128 + number)

  for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT):
    signal.signal(number, end)


def step(text: str) -> None:
  """Prints what begins now, and when, in seconds since the script began."""
  print(f"{time.monotonic() - BEGIN:5.1f} s  {text}", flush=True)


def end_with(main: collections.abc.Callable[[], int | None]) -> typing.NoReturn:
  """Ends the script with what its main function gives, or with 1 if something was wrong."""
  end_on_signals()
  try:
    sys.exit(main())
  except Wrong as problem:
    sys.exit(f"FAIL: {problem}")


def run(
  *command: str, check: bool = True, environment: collections.abc.Mapping[str, str] | None = None,
  errors: int = subprocess.PIPE,
) -> str:
  """Runs a command to its end and gives what it prints, with `errors=subprocess.STDOUT` on both
  streams; with check it has to end with 0."""
  result = subprocess.run(
    command, check=False, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors,
    text=True, errors="replace", env=environment)
  if check and result.returncode != 0:
    words, said = " ".join(command[:6]), (result.stderr or result.stdout).strip()
    raise Wrong(f"'{words}' ended with {result.returncode}: {said}")
  return result.stdout


def until(
  condition: collections.abc.Callable[[], Found | None], seconds: float, pause: float = 0.02
) -> Found | None:
  """Waits until the condition gives something that is true, and gives that; None after the time."""
  end = time.monotonic() + seconds
  while not (found := condition()):
    if time.monotonic() >= end:
      return None
    time.sleep(pause)
  return found


def wait_for(
  condition: collections.abc.Callable[[], Found | None], seconds: float,
  failure: str | collections.abc.Callable[[], str], pause: float = 0.02,
) -> Found:
  """The same, but raises Wrong after the time, with a text that may be made only then."""
  found = until(condition, seconds, pause)
  if not found:
    raise Wrong(failure if isinstance(failure, str) else failure())
  return found


def is_listening(port: int) -> bool:
  with socket.socket() as one:
    return one.connect_ex(("127.0.0.1", port)) == 0


def resident_bytes(process: int) -> int:
  """Memory of a process that is not swapped out."""
  with open(f"/proc/{process}/statm", encoding="ascii") as file:
    return int(file.read().split()[1]) * 4096


class Program:
  """A process of one of this project's programs, which serves until the `with` block ends. Its log
  is a file, also for the processes that take over from it."""

  def __init__(self, log: str, *command: str) -> None:
    self.log = log
    with open(log, "ab") as file:
      # What is said from now on.
      self.start = file.tell()
      self.process = subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=file, text=True)
    assert self.process.stdout is not None
    if not self.process.stdout.readline().startswith("ready "):
      raise Wrong(f"'{' '.join(command[:2])}' did not start: {self.said()}")

  def __enter__(self) -> typing.Self:
    return self

  def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
    if failure:
      self.kill()
    else:
      self.end()

  def said(self) -> str:
    with open(self.log, encoding="utf-8") as file:
      file.seek(self.start)
      return file.read()

  def wait_for(
    self, text: str, times: int = 1, cause: collections.abc.Callable[[], object] | None = None
  ) -> None:
    """Until the log has it so often. What causes it is done again and again, since the log has one
    such line a second and leaves others out."""

    def is_there() -> bool:
      if self.said().count(text) >= times:
        return True
      if cause:
        cause()
      return False

    wait_for(is_there, PATIENCE, lambda: f"no '{text}' in the log:\n{self.said()}",
             0.3 if cause else 0.05)

  def upgrade(self, process: int) -> int:
    """Has another process take over from this one, and gives its number when it serves."""
    start = len(self.said())
    os.kill(process, signal.SIGUSR2)
    return int(wait_for(
      lambda: re.search(r"process (\d+) has taken over", self.said()[start:]), PATIENCE,
      lambda: f"no other process takes over:\n{self.said()}")[1])

  def running(self) -> list[int]:
    """Its process, and those that have taken over from it, as far as they run."""
    found = []
    for number in re.findall(r", process (\d+), threads", self.said()):
      with contextlib.suppress(OSError), open(f"/proc/{number}/cmdline", encoding="utf-8") as file:
        if "shardkv" in file.read():
          found.append(int(number))
    return found

  def kill(self) -> None:
    """Also those that have taken over from it."""
    self.process.kill()
    self.process.wait()
    for number in self.running():
      with contextlib.suppress(ProcessLookupError):
        os.kill(number, signal.SIGKILL)

  def end(self, number: int = signal.SIGTERM) -> None:
    """Ends it by a signal, unless it has ended; either must be a regular end."""
    if self.process.poll() is None:
      self.process.send_signal(number)
    if (code := self.process.wait(PATIENCE)) != 0:
      raise Wrong(f"it ended with {code}: {self.said()}")
