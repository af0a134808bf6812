"""The released versions. SHARDKV_RELEASED has a folder for each, or is one, with programs.tar.xz,
cluster.tar.xz and perhaps backup.tar.xz."""

import os
import pathlib
import subprocess

import pytest

from processes import ROOT, run

# The feature level of each release. A folder with another name counts as newer than all of them.
LEVELS = {"d2b411b": 0, "b348f7b": 3, "758e96c": 4, "da224f8": 5, "9da9dc6": 6}


def level(release):
  return LEVELS.get(release.name, max(LEVELS.values()) + 1)


def versions(archive, choose=list):
  """The folders that have this archive, oldest first, as parameters of a test."""
  name = os.environ.get("SHARDKV_RELEASED")
  folder = pathlib.Path(ROOT, name or "")
  found = sorted([*folder.glob(archive), *folder.glob(f"*/{archive}")]) if name else []
  releases = choose(sorted((path.parent for path in found), key=level))
  reason = f"{folder} has no release for this test" if name else "SHARDKV_RELEASED is not set"
  return [pytest.param(release, id=release.name) for release in releases] or [
    pytest.param(None, marks=pytest.mark.skip(reason))]


def in_turn(releases):
  """The newest release and one older one, which changes with each commit."""
  if len(releases) <= 2:
    return releases
  commits = int(subprocess.check_output(["git", "-C", ROOT, "rev-list", "--count", "HEAD"]))
  return [releases[commits % (len(releases) - 1)], releases[-1]]


def below(limit):
  """Chooses the releases that lack a feature level."""
  return lambda releases: [release for release in releases if level(release) < limit]


def unpack(archive, folder):
  os.makedirs(folder, exist_ok=True)
  run("tar", "-xJf", str(archive), "-C", str(folder))
  return str(folder)


@pytest.fixture(params=versions("programs.tar.xz", in_turn))
def old_programs(request, folder):
  """The folder of a released version's programs. The test runs with two versions."""
  return unpack(request.param / "programs.tar.xz", folder / "released")
