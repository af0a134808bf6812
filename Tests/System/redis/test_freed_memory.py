"""Small keys take little memory, and it returns to the system when they go."""

import pytest

from bulk import SESSION, anonymous_bytes, pour
from processes import PATIENCE, wait_for

NODE, VALUE, MIB = "g1n1", "v" * 32, 1 << 20
REMOVALS = {
  "flush": lambda store, _: store.connect().ask("FLUSHALL"),
  "delete": lambda store, count: pour(store.redis_address(NODE), count, "DEL", SESSION, tenths=9),
  "expire": lambda store, count: pour(
    store.redis_address(NODE), count, "PEXPIRE", SESSION, 2_000, tenths=9),
}


def start(start_store, **settings):
  return start_store(groups=1, replicas=1, controllers=1, routing="proxy", **settings)


@pytest.mark.parametrize(("removal", "memory_max"), [
  ("flush", "4GiB"), ("delete", "4GiB"), ("delete", "0"), ("expire", "4GiB")])
def test_the_memory_of_removed_keys_returns(start_store, size, removal, memory_max):
  store, count = start(start_store, memory_max=memory_max), size(600_000, 20_000_000)
  process = store.process(NODE)
  empty = anonymous_bytes(process)
  pour(store.redis_address(NODE), count, "SET", SESSION, VALUE, "EX", 86_400)
  # The newest entries of the log stay in memory.
  other = empty + 20 * MIB
  wait_for(lambda: anonymous_bytes(process) - other < 125 * count, 2 * PATIENCE,
           lambda: f"a key takes {(anonymous_bytes(process) - other) // count} bytes")
  REMOVALS[removal](store, count)
  wait_for(lambda: anonymous_bytes(process) - other < 25 * count, 2 * PATIENCE,
           lambda: f"the process keeps {anonymous_bytes(process) // MIB} MiB")
  left = 0 if removal == "flush" else count // 10
  wait_for(lambda: store.connect().ask("DBSIZE").content == left, PATIENCE, "wrong keys are left")


@pytest.mark.alone
def test_a_cache_of_small_keys_evicts_no_more_than_larger_values_need(start_store, size):
  mebibytes = size(192, 768)
  store = start(start_store, memory_max=f"{mebibytes}MiB")
  store.patient("eviction", "allkeys-lru")
  address, client = store.redis_address(NODE), store.connect()
  pour(address, mebibytes * MIB // 110, "SET", SESSION, VALUE)
  before, count = client.ask("DBSIZE").content, mebibytes * 200
  pour(address, count, "SET", SESSION, "v" * 1_000, seed=1)
  # A new value takes the memory of ten small keys.
  assert 5 * count < before + count - client.ask("DBSIZE").content < 13 * count
