"""Programs from conda-forge, which has newer ones than Debian."""

import fcntl
import os
import shutil

from processes import ROOT, Command

# The version that nodes report, and the newest servers.
REDIS_7, REDIS_8, VALKEY_9 = "redis-server=7.4.7", "redis-server=8.8.0", "valkey-server=9.1.0"
# The oldest source of a live copy.
REDIS_6 = "redis-server=6.2.6"


def install(name: str, *packages: str) -> str:
  """The folder with the programs of these packages, which are installed unless they are there."""
  prefix = f"{ROOT}/.build/{name}"
  with open(f"{prefix}.lock", "w", encoding="utf-8") as lock:
    fcntl.flock(lock, fcntl.LOCK_EX)
    if not os.path.exists(f"{prefix}/bin"):
      if not shutil.which("micromamba"):
        # Benchmarks run without pytest, and look for micromamba before they come here.
        import pytest
        pytest.skip(f"needs micromamba, to install {packages[0]} from conda-forge")
      Command("micromamba", "create", "--yes", "--override-channels", "--channel=conda-forge")(
        "--prefix", prefix, *packages)
  return f"{prefix}/bin"


def server(package: str) -> str:
  """The path of REDIS_6, REDIS_7, REDIS_8 or VALKEY_9."""
  name, version = package.split("=")
  return f"{install(f'{name}-{version}', package)}/{name}"
