"""The released versions, named by their commits: what they have stored, and their programs."""

import functools
import os
import pathlib

import pytest

from processes import ROOT, run

# The feature level of each release, oldest first.
LEVELS = {"d2b411b": 0, "b348f7b": 3, "758e96c": 4, "da224f8": 5, "9da9dc6": 6, "9107b20": 7}


def releases(since: int = 0, below: int | None = None) -> list[str]:
  """Those with a feature level in this range."""
  return [release for release, level in LEVELS.items()
          if level >= since and (below is None or level < below)]


@functools.cache
def turn() -> int:
  """A number that grows with each commit."""
  is_clone = os.path.exists(f"{ROOT}/.git")
  return int(run("git", "-C", ROOT, "rev-list", "--count", "HEAD")) if is_clone else 0


def in_turn(choices: list[str]) -> list[str]:
  """The last of these releases, after the older one whose turn it is, if that is among them. The
  turn changes with each commit, and is the same for all tests, so that few releases are built."""
  older = releases()[turn() % (len(LEVELS) - 1)]
  return [release for release in choices if release in (older, choices[-1])]


def unpack(release: str, name: str, folder: pathlib.Path) -> pathlib.Path:
  """Unpacks the `cluster`, the `machine` or the `backup` of a release."""
  folder.mkdir(exist_ok=True)
  archive = f"{ROOT}/Tests/System/upgrade/released/{release}/{name}.tar.xz"
  run("tar", "-xJf", archive, "-C", str(folder))
  return folder


def pytest_addoption(parser: pytest.Parser) -> None:
  parser.addoption("--list-releases", metavar="FILE", type=pathlib.Path,
                   help="write the releases whose programs the tests need to FILE")


def pytest_collection_finish(session: pytest.Session) -> None:
  if file := session.config.option.list_releases:
    needed = {item.callspec.params["release"] for item in session.items
              if isinstance(item, pytest.Function) and "old_programs" in item.fixturenames}
    file.write_text("".join(f"{release}\n" for release in sorted(needed)))


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
  """A test that does not name its releases runs with two, and with all in its long form."""
  named = [marker.args[0] for marker in metafunc.definition.iter_markers("parametrize")]
  if "old_programs" in metafunc.fixturenames and "release" not in named:
    is_long = metafunc.config.option.long
    metafunc.parametrize("release", releases() if is_long else in_turn(releases()))


@pytest.fixture
def old_programs(release: str) -> str:
  """The folder with the programs of the parameter `release`."""
  folder, prebuilt = f"{ROOT}/.build/released/{release}", os.environ.get("SHARDKV_RELEASED")
  if not os.path.exists(folder):
    if not prebuilt or not pathlib.Path(ROOT, prebuilt, release, "programs.tar.xz").exists():
      pytest.skip(f"needs released programs: run scripts/build-released.sh {release}")
    run(f"{ROOT}/scripts/build-released.sh", release)
  return folder
