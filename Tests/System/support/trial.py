"""The command lines of benchmarks, and what those have in common that use a store of their own."""

import argparse
import collections.abc
import math
import os
import re
import shutil
import subprocess
import sys
import tempfile
import typing

from ports import Ports
from processes import BIN, ROOT, Wrong, end_on_signals
from store import Store

# Where programs are whose packages have other names.
PACKAGES = {"cc": "gcc libc6-dev", "redis-benchmark": "redis-tools", "redis-cli": "redis-tools"}
UNITS = {"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30}


def size_in_bytes(text: str) -> int:
  match = re.fullmatch(r"(\d+)([KMG]?)(iB|B)?", text, re.IGNORECASE)
  size = int(match[1]) * UNITS[match[2].upper()] if match else 0
  if size < 1 << 10:
    raise argparse.ArgumentTypeError(f"'{text}' is no size of at least 1K, such as 64M or 1G")
  return size


def positive(text: str) -> int:
  if not text.isdigit() or int(text) == 0:
    raise argparse.ArgumentTypeError(f"'{text}' is no number above 0")
  return int(text)


def number_like(default: float) -> collections.abc.Callable[[str], float]:
  """Reads a number of the same type, which is above 0 unless the default is 0."""

  def number(text: str) -> float:
    value = type(default)(text)
    if not (0 < value < math.inf or value == 0 == default):
      raise argparse.ArgumentTypeError(f"'{text}' is no number above 0")
    return value

  return number


def writable(path: str) -> str:
  """A file that is written at the end: better to know now than after twenty minutes."""
  try:
    open(path, "a", encoding="utf-8").close()
  except OSError as problem:
    raise argparse.ArgumentTypeError(str(problem)) from None
  return path


def names_of(*known: str) -> collections.abc.Callable[[str], list[str]]:
  """Reads some of these names, separated by commas."""

  def names(text: str) -> list[str]:
    found = text.split(",")
    if strangers := sorted(set(found) - set(known)):
      raise argparse.ArgumentTypeError(f"there is no {strangers[0]}; there are: {', '.join(known)}")
    return found

  return names


def lack(text: str) -> typing.NoReturn:
  """Ends a benchmark that cannot run on this machine."""
  print(text, file=sys.stderr)
  sys.exit(os.EX_UNAVAILABLE)


def need(*tools: str) -> None:
  """Fails if one of these programs is not here."""
  # Where Debian has some of them.
  os.environ["PATH"] += ":/usr/sbin"
  for tool in tools:
    if shutil.which(tool) is None:
      lack(f"{tool} is missing; to install it: apt-get install {PACKAGES.get(tool, tool)}")


def need_programs(*programs: str) -> None:
  """Builds some of the project's programs, unless SHARDKV_BIN names their folder."""
  if not os.environ.get("SHARDKV_BIN"):
    command = [os.path.join(ROOT, "scripts", "build.sh"), *programs]
    if (code := subprocess.run(command, stdout=sys.stderr).returncode) != 0:
      sys.exit(code)
  for program in programs:
    if not os.access(os.path.join(BIN, program), os.X_OK):
      lack(f"SHARDKV_BIN is {BIN}, but {program} is not there")
  os.environ["SHARDKV_BIN"] = BIN


class Parser(argparse.ArgumentParser):
  """One with this project's exit code for what is not understood. The text is printed as it is."""

  def __init__(self, script: str, text: str | None, epilog: str) -> None:
    super().__init__(
      prog=script, description=text, epilog=epilog, allow_abbrev=False,
      formatter_class=argparse.RawDescriptionHelpFormatter)

  def error(self, message: str) -> typing.NoReturn:
    print(f"{self.prog}: {message}; see --help", file=sys.stderr)
    sys.exit(os.EX_USAGE)

  def add_number(self, name: str, default: float, text: str) -> None:
    """An option with a number, or an argument with one above 0 if the name has no dashes."""
    text += f" ({default:,.12g})"
    if name.startswith("-"):
      self.add_argument(name, metavar="N", type=number_like(default), default=default, help=text)
    else:
      self.add_argument(
        name, metavar=name.upper(), type=positive, nargs="?", default=default, help=text)

  def add_file(self, name: str, text: str) -> None:
    self.add_argument(name, metavar="FILE", type=writable, help=f"write {text} to FILE")

  def add_short(self, text: str, **values: object) -> None:
    """--short: other defaults for the options before it."""
    self.add_argument("--short", action="store_true", help=text)
    if "--short" in sys.argv[1:]:
      self.set_defaults(**values)

  def read(self) -> argparse.Namespace:
    """The options; `help` is the same as --help."""
    return self.parse_args(["--help"] if sys.argv[1:2] == ["help"] else None)


class Trial(Parser):
  """A script with a store of its own, which ends with it."""

  def __init__(self, script: str, text: str | None, *tools: str) -> None:
    super().__init__(script, text, (
      f"Needs {', '.join(('python3', *tools))}. Starts a cluster, and deletes it afterwards.\n"
      "Environment: SHARDKV_BIN (folder of built programs), TMPDIR (/var/tmp)."))
    self.tools = tools

  def run(
    self, work: collections.abc.Callable[[Store, argparse.Namespace], int]
  ) -> typing.NoReturn:
    """Ends with what the work gives, or with 1 if something was wrong."""
    options = self.read()
    need(*self.tools)
    need_programs("shardkv-server", "shardkv-cli")
    end_on_signals()
    name = os.path.basename(self.prog.split()[-1])
    folder = tempfile.mkdtemp(
      prefix=f"shardkv-{name}.", dir=os.environ.get("TMPDIR") or "/var/tmp")
    os.environ["SHARDKV_CLUSTER_DIR"] = os.path.join(folder, "cluster")
    with Ports() as ports:
      os.environ["SHARDKV_PORT_BASE"] = str(ports.block())
      store = Store(os.environ)
      try:
        sys.exit(work(store, options))
      except Wrong as problem:
        sys.exit(f"FAIL: {problem}")
      finally:
        store.control("clean", check=False)
        shutil.rmtree(folder, ignore_errors=True)
