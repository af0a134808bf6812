"""The packages and the image, made once for all tests that need them."""

import pathlib

import pytest

from processes import ROOT, Command

# One worker runs all tests that need them.
shared = pytest.mark.xdist_group("packages")


@pytest.fixture(scope="session")
def package(tmp_path_factory):
  """The .deb; the tarball is beside it."""
  folder = tmp_path_factory.mktemp("packages")
  Command(f"{ROOT}/scripts/package.sh")("--output", folder)
  return next(folder.glob("*.deb"))


@pytest.fixture(scope="session")
def image(package):
  path = pathlib.Path(package.parent, "image.tar")
  code, said = Command(f"{ROOT}/scripts/image.sh").attempt("--output", path, package)
  if code == 69:
    pytest.skip(said.strip())
  assert code == 0, said
  return path
