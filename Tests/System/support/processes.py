"""Running programs, and waiting for what they do."""

import collections.abc
import contextlib
import glob
import os
import re
import select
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
ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "../../.."))
# The folder of the programs that are tested.
BIN = os.path.join(ROOT, os.environ.get("SHARDKV_BIN") or ".build/release")
LUA = "liblua5.1.so.0"


class Wrong(Exception):
  """The store did something that it must not do, or not what it was asked for."""


def end_on_signals() -> None:
  """Makes what ends the script an exception, so that everything is undone."""

  def end(number: int, _frame: types.FrameType | None) -> None:
    # A second signal must not interrupt the cleanup.
    for each in signals:
      signal.signal(each, lambda *_: None)
    sys.exit(128 + number)

  signals = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)
  for number in signals:
    signal.signal(number, end)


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


class Command:
  """The first words of a command line. Methods add more; keyword arguments are variables."""

  def __init__(
    self, *words: object, environment: collections.abc.Mapping[str, str] = os.environ
  ) -> None:
    self.words, self.environment = [str(word) for word in words], environment

  def plus(self, *words: object) -> "Command":
    return Command(*self.words, *words, environment=self.environment)

  def __call__(self, *words: object, check: bool = True, **variables: str) -> str:
    """Its standard output. With `check` it has to exit with 0."""
    return run(*self.plus(*words).words, check=check, environment={**self.environment, **variables})

  def attempt(self, *words: object, given: str = "", **variables: str) -> tuple[int, str]:
    """Its exit code, and what it prints on both streams. `given` is its input."""
    done = subprocess.run(
      self.plus(*words).words, input=given, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
      text=True, errors="replace", env={**self.environment, **variables})
    return done.returncode, done.stdout

  def expect(self, code: int, text: str, *words: object, **more: str) -> str:
    """It has to exit with this code and print this text. Returns all that it prints."""
    status, said = self.attempt(*words, **more)
    if status != code or text not in said:
      raise Wrong(f"{self.plus(*words).words} exited with {status}; expected {code} and '{text}'. "
                  f"It printed:\n{said[-6000:]}")
    return said

  def wait_for(self, text: str, *words: object, succeeds: bool = True, **more: str) -> str:
    """Repeats it until it prints this text and succeeds, or fails. Returns all that it prints."""
    end = time.monotonic() + PATIENCE
    while True:
      status, said = self.attempt(*words, **more)
      assert succeeds or status != 0, f"{words} is not refused: {said}"
      if text in said and (status == 0) == succeeds:
        return said
      assert time.monotonic() < end, f"{words} exits with {status}, or lacks '{text}': {said}"
      time.sleep(0.2)

  def start(self, *words: object, log: str | None = None) -> subprocess.Popen[str]:
    """Starts it in the background. Both streams go to the end of a file, or to one pipe."""
    with open(log, "ab") if log else contextlib.nullcontext(subprocess.PIPE) as output:
      return subprocess.Popen(
        self.plus(*words).words, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT,
        text=True, env=self.environment)


SERVER, CLIENT, PROXY, SIM = (
  Command(f"{BIN}/shardkv-{name}") for name in ("server", "cli", "proxy", "sim"))


def kill_all_in(folder: str | os.PathLike[str]) -> None:
  """Kills every other process that works in this folder or below it, and waits until none is left.
  Unlike a list of children, this finds daemons and the successors of proxies, too."""

  def kill() -> bool:
    found = False
    for link in glob.glob("/proc/[0-9]*/cwd"):
      process = int(link.split("/")[2])
      with contextlib.suppress(OSError):
        if process != os.getpid() and f"{os.readlink(link)}/".startswith(f"{folder}/"):
          kill_and_wait(process)
          found = True
    return found

  wait_for(lambda: not kill(), PATIENCE, f"processes in {folder} do not end")


def kill_and_wait(process: int) -> None:
  """Returns when all its threads have ended. /proc shows no folder of it once the first has, while
  the others still keep its files open."""
  with open(os.pidfd_open(process), "rb", buffering=0) as handle:
    signal.pidfd_send_signal(handle.fileno(), signal.SIGKILL)
    ended = select.poll()
    ended.register(handle, select.POLLIN)
    if not ended.poll(PATIENCE * 1000):
      raise Wrong(f"process {process} does not end")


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

  def __init__(self, log: str, *words: object) -> None:
    self.log, command = log, [str(word) for word in words]
    with open(log, "ab") as file:
      # What is said from now on.
      self.start = file.tell()
      self.process = subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=file, text=True)
    if not (self.process.stdout and self.process.stdout.readline().startswith("ready ")):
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
