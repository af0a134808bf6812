"""Many producers add large jobs to one queue whose keys are in two groups. They must wait for each
other, and get no errors."""

import collections
import concurrent.futures
import threading
import time

import pytest
import redis

from processes import LUA

ADD = """
local id = redis.call('INCR', KEYS[1])
redis.call('HSET', 'job:' .. id, 'data', ARGV[1])
return redis.call('LPUSH', KEYS[2], id)
"""


def by_script(client, keys, job):
  client.eval(ADD, 2, *keys, job)


def by_transaction(client, keys, job):
  client.pipeline().incr(keys[0]).lpush(keys[1], job).execute()


def by_mixed_transactions(client, keys, job):
  """Those in one group take no locks, and must get in between the others."""
  other = keys[threading.get_native_id() % 2] + ":count"
  client.pipeline().incr(other).lpush(keys[1], job).execute()


@pytest.mark.needs(LUA)
@pytest.mark.parametrize("add", [by_script, by_transaction, by_mixed_transactions])
def test_producers_of_large_jobs_wait(start_store, size, add):
  replicas = size(1, 3)
  store = start_store(groups=2, replicas=replicas, controllers=1, routing="proxy")
  keys = [f"{store.tag_of(group)}:queue" for group in (1, 2)]
  nodes = store.redis()[:2 * replicas]
  job = b"j" * (1 << 20)

  def produce(number):
    client = redis.Redis.from_url(f"redis://{nodes[number % len(nodes)]}", socket_timeout=300)
    client.set_retry(redis.retry.Retry(redis.backoff.NoBackoff(), 0))
    try:
      for _ in range(2):
        add(client, keys, job)
    except redis.RedisError as error:
      return str(error)[-200:]
    return "done"

  begin = time.monotonic()
  with concurrent.futures.ThreadPoolExecutor(180) as threads:
    outcomes = collections.Counter(threads.map(produce, range(180)))
  print(f"\n360 jobs of 1 MiB took {time.monotonic() - begin:.1f} s")
  assert outcomes == {"done": 180}
  assert store.connect().ask("LLEN", keys[1]).content == 360
