"""The released versions. SHARDKV_RELEASED has a folder for each, or is one, with programs.tar.xz,
cluster.tar.xz and perhaps backup.tar.xz."""

import os
import pathlib

import pytest

from processes import ROOT, run


def versions(archive):
  """The folders that have this archive, as parameters of a test."""
  name = os.environ.get("SHARDKV_RELEASED")
  folder = pathlib.Path(ROOT, name or "")
  found = sorted([*folder.glob(archive), *folder.glob(f"*/{archive}")]) if name else []
  reason = f"{folder} has no {archive}" if name else "SHARDKV_RELEASED is not set"
  return [pytest.param(path.parent, id=path.parent.name) for path in found] or [
    pytest.param(None, marks=pytest.mark.skip(reason))]


def unpack(archive, folder):
  os.makedirs(folder, exist_ok=True)
  run("tar", "-xJf", str(archive), "-C", str(folder))
  return str(folder)


@pytest.fixture(params=versions("programs.tar.xz"))
def old_programs(request, folder):
  """The folder of a released version's programs. The test runs once for each version."""
  return unpack(request.param / "programs.tar.xz", folder / "released")
