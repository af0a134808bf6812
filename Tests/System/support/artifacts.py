"""The packages and the image, made once for all tests that need them."""

import contextlib
import fcntl
import os

import pytest

from processes import ROOT, Command


@contextlib.contextmanager
def locked(folder):
  with open(folder / "packages.lock", "w", encoding="utf-8") as lock:
    fcntl.flock(lock, fcntl.LOCK_EX)
    yield


@pytest.fixture(scope="session")
def package(tmp_path_factory, worker_id):
  """The .deb; the tarball is beside it."""
  own = tmp_path_factory.getbasetemp()
  shared = own if worker_id == "master" else own.parent
  with locked(shared):
    if not (shared / "packages").exists():
      Command(f"{ROOT}/scripts/package.sh")("--output", made := tmp_path_factory.mktemp("made"))
      made.rename(shared / "packages")
  return next(shared.glob("packages/*.deb"))


@pytest.fixture(scope="session")
def image(package):
  path, made = package.with_name("image.tar"), package.with_name("unfinished.tar")
  with locked(package.parent.parent):
    if not path.exists():
      code, said = Command(f"{ROOT}/scripts/image.sh").attempt("--output", made, package)
      if code == os.EX_UNAVAILABLE:
        pytest.skip(said.strip())
      assert code == 0, said
      made.rename(path)
  return path
