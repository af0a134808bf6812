"""The command lines of scripts, and what those have in common that try a store of their own."""

import argparse
import collections.abc
import os
import re
import shutil
import subprocess
import sys
import tempfile
import typing

from processes import Wrong, end_on_signals
from store import ROOT, Store

# Where programs are whose packages have other names.
PACKAGES = {"cc": "gcc libc6-dev", "redis-benchmark": "redis-tools", "redis-cli": "redis-tools"}
UNITS = {"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30}


def size_in_bytes(text: str) -> int:
  match = re.fullmatch(r"(\d+)([KMG]?)(iB|B)?", text, re.IGNORECASE)
  if match is None or int(match[1]) == 0:
    raise argparse.ArgumentTypeError(f"'{text}' is no size such as 64M or 1G")
  return int(match[1]) * UNITS[match[2].upper()]


def positive(text: str) -> int:
  if not text.isdigit() or int(text) == 0:
    raise argparse.ArgumentTypeError(f"'{text}' is no number above 0")
  return int(text)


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


def need(*tools: str) -> None:
  """Ends the script if one of these programs is not here."""
  # Where Debian has some of them.
  os.environ["PATH"] += ":/usr/sbin"
  for tool in tools:
    if shutil.which(tool) is None:
      print(f"SKIPPED: {tool} is not installed; to install it: apt-get install "
            f"{PACKAGES.get(tool, tool)}")
      sys.exit()


def need_programs(*programs: str) -> None:
  """Builds some of the project's programs, unless SHARDKV_BIN names their folder."""
  folder = os.environ.get("SHARDKV_BIN")
  if not folder:
    folder = os.path.join(ROOT, ".build", "release")
    command = [os.path.join(ROOT, "scripts", "build.sh"), *programs]
    if (code := subprocess.run(command, stdout=sys.stderr).returncode) != 0:
      sys.exit(code)
  os.environ["SHARDKV_BIN"] = os.path.abspath(folder)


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
    text += f" ({default:g})"
    if name.startswith("-"):
      self.add_argument(name, metavar="N", type=type(default), default=default, help=text)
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


def read_port(text: str | None, port: int) -> int:
  """Of a script whose only argument is its first port, and whose text says so."""
  if {"-h", "--help", "help"} & set(sys.argv[1:]):
    print(text)
    sys.exit()
  return int(sys.argv[1]) if len(sys.argv) > 1 else port


class Trial(Parser):
  """A script with a store of its own, which ends with it."""

  def __init__(
    self, script: str, text: str | None, port: int, *tools: str,
    programs: tuple[str, ...] = ("shardkv-server", "shardkv-cli"), keeps: bool = False,
  ) -> None:
    """`keeps`: after a failure the folders and logs stay."""
    super().__init__(script, text, (
      f"Needs {', '.join(('python3', *tools))}. Starts its own cluster on ports from {port} on, "
      f"and deletes it afterwards{', but not after a failure' if keeps else ''}.\n"
      "Environment: SHARDKV_BIN (folder of built programs), SHARDKV_PORT_BASE, TMPDIR (/var/tmp)."))
    self.port, self.tools, self.programs, self.keeps = port, tools, programs, keeps

  def run(
    self, work: collections.abc.Callable[[Store, argparse.Namespace], int]
  ) -> typing.NoReturn:
    """Ends with what the work gives, or with 1 if something was wrong."""
    options = self.read()
    need(*self.tools)
    need_programs(*self.programs)
    end_on_signals()
    name = os.path.basename(self.prog.split()[-1])
    folder = tempfile.mkdtemp(
      prefix=f"shardkv-{name}.", dir=os.environ.get("TMPDIR") or "/var/tmp")
    os.environ["SHARDKV_PORT_BASE"] = os.environ.get("SHARDKV_PORT_BASE") or str(self.port)
    os.environ["SHARDKV_CLUSTER_DIR"] = os.path.join(folder, "cluster")
    store = Store()
    code: typing.Any = 1
    try:
      code = work(store, options)
    except Wrong as problem:
      print(f"FAIL: {problem}", flush=True)
    except SystemExit as end:
      code = end.code
    finally:
      if code == 1 and self.keeps:
        store.control("down", check=False)
        print(f"  the folders and logs are in {folder}")
      else:
        store.control("clean", check=False)
        shutil.rmtree(folder, ignore_errors=True)
    sys.exit(code)
