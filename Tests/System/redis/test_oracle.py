"""Runs the Swift suite `AgainstRedis`, which compares the replies of the command engine with those
of two real redis-servers 7.4, byte by byte, under a clock that it controls."""

import os
import re

import pytest

from processes import ROOT, Command, run


@pytest.mark.needs("cc")
@pytest.mark.slow
def test_replies_are_those_of_redis(test_programs, start_redis, folder, size, seed):
  run("cc", "-O2", "-shared", "-fPIC", "-o", "clock.so", f"{os.path.dirname(__file__)}/clock.c")
  (folder / "clock").write_bytes(bytes(8))
  clock = {"SHARDKV_CLOCK_FILE": f"{folder}/clock"}
  plain, cluster = (
    start_redis(cluster=one, LD_PRELOAD=f"{folder}/clock.so", **clock) for one in (False, True))
  # The model names the port for other nodes that Redis has by default.
  cluster.ask("CONFIG", "SET", "cluster-announce-bus-port", cluster.port + 10_000)
  said = Command("env", "-C", ROOT, f"{test_programs}/shardkvPackageTests.xctest").expect(
    0, "", "--testing-library", "swift-testing", "--filter", r"^KVRedisCommandsTests\.AgainstRedis",
    SHARDKV_REDIS_PORT=str(plain.port), SHARDKV_REDIS_CLUSTER_PORT=str(cluster.port),
    SHARDKV_ORACLE_COMMANDS=size("5000", "100000"), SHARDKV_ORACLE_SEED=str(seed), **clock)
  assert re.search(r"Test run with [1-9]\d* tests .* passed", said) and "skipped" not in said
