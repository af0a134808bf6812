"""Lets tests run in turn on clusters made by hand and on machines with `shardkv-server start`."""

import zlib

import pytest

from machine_store import MachineStore
from released import turn
from store import Store

STORES = {"by-hand": Store, "start": MachineStore}


def pytest_addoption(parser):
  parser.getgroup("shardkv").addoption(
    "--setup", choices=[*STORES, "both"],
    help="the kind of cluster for tests that can use either; by default they take turns")


def setups(config, name):
  """Those for the tests that share this name. The choice changes with each commit."""
  wanted = config.option.setup or ("both" if config.option.long else None)
  if wanted:
    return list(STORES) if wanted == "both" else [wanted]
  return [list(STORES)[(turn() + zlib.crc32(name.encode())) % 2]]


def pytest_generate_tests(metafunc):
  if metafunc.definition.get_closest_marker("any_setup"):
    metafunc.parametrize("store_kind", setups(metafunc.config, metafunc.definition.name),
                         indirect=True)


@pytest.fixture
def store_kind(request):
  """The class of the clusters of `start_store`."""
  return STORES[getattr(request, "param", "by-hand")]
