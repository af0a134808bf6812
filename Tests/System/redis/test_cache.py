"""A page cache writes more than a group's memory can hold: no write may be refused, and no page may
be wrong. With --long it prints hit rates beside a redis-server with the same limit and policy."""

import itertools
import math
import random
import zlib

import pytest
import redis
from django.core.cache.backends.redis import RedisCache

MEGABYTE = 1 << 20
SMALLEST, MEAN, LARGEST = 200, 2150, 8192  # Bytes of a small page.
EXPONENT = 0.9  # Of the Zipf distribution.
LIFETIME = 3600
BATCH = 50


class Pages:
  """What the pages contain depends only on their names."""

  def __init__(self, megabytes: int, scale: int = 1) -> None:
    self.scale = scale
    self.text = random.Random(1).randbytes(16 * MEGABYTE)
    names: list[str] = []
    total = 0
    while total < megabytes * MEGABYTE:
      names.append(f"page:{len(names)}")
      total += self.place(names[-1])[1]
    self.names = names
    self.weights = list(itertools.accumulate((i + 1) ** -EXPONENT for i in range(len(names))))

  def place(self, name: str) -> tuple[int, int]:
    """Where the page begins in the random text, and its size."""
    number = zlib.crc32(name.encode())
    if self.scale == 0:
      return number % (len(self.text) - LARGEST), MEAN
    size = SMALLEST * math.exp((number % 10007) / 10007 * math.log(LARGEST / SMALLEST))
    return number % (len(self.text) - self.scale * LARGEST), int(self.scale * size)

  def page(self, name: str) -> bytes:
    begin, size = self.place(name)
    return self.text[begin : begin + size]


def pipelines(address):
  """How redis-py finds pages, and stores some."""
  pipeline = redis.Redis(*address, socket_timeout=60).pipeline(transaction=False)

  def find(names):
    for name in names:
      pipeline.get(name)
    return pipeline.execute()

  def store(pages):
    for name, page in pages.items():
      pipeline.set(name, page, ex=LIFETIME)
    pipeline.execute()

  return find, store


def django(address):
  cache = RedisCache(f"redis://{address[0]}:{address[1]}", {"OPTIONS": {"socket_timeout": 60}})
  return (lambda names: [cache.get(name) for name in names],
          lambda pages: [cache.set(*one, timeout=LIFETIME) for one in pages.items()])


def hit_rate(library, address, pages, megabytes, seed):
  """Of the last third of the requests, which go on until so much has been stored."""
  (find, store), chance, stored, hits = library(address), random.Random(seed), 0, []
  while stored < megabytes * MEGABYTE:
    names = chance.choices(pages.names, cum_weights=pages.weights, k=BATCH)
    found = dict(zip(unique := list(dict.fromkeys(names)), find(unique), strict=True))
    missing = {name: pages.page(name) for name, page in found.items() if page is None}
    assert not [name for name, page in found.items() if page not in (None, pages.page(name))]
    store(missing)
    stored += sum(map(len, missing.values()))
    hits.append(1 - len(missing) / BATCH)
  last = hits[2 * len(hits) // 3:]
  return sum(last) / len(last)


POLICIES = ("allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu",
            "volatile-random", "volatile-ttl")


def pytest_generate_tests(metafunc):
  """A scale of 0 stands for pages of one size."""
  cases = [(pipelines, 1, "allkeys-lru"), (django, 10, "allkeys-lru")]
  if metafunc.config.option.long:
    cases[:1] = [(pipelines, scale, policy) for policy in POLICIES for scale in (0, 1)]
  else:
    cases[1] = (django, 10, "volatile-lfu")
  metafunc.parametrize("library, scale, policy", cases)


@pytest.mark.slow
@pytest.mark.needs("redis-server")
def test_a_full_cache_refuses_no_write(request, start_store, size, seed, library, scale, policy):
  limit = size(128, 256)
  pages, stored = Pages(10 * limit, size(10, scale)), size(2, 3) * limit
  store = start_store(groups=1, controllers=1, routing="proxy", memory_max=f"{limit}MiB")
  store.patient("eviction", policy)
  hits = hit_rate(library, store.redis_address("g1n1"), pages, stored, seed)
  leader = redis.Redis(*store.redis_address(store.wait_leader(1)))
  assert leader.info()["evicted_keys"] > 0
  keys = leader.dbsize()
  print(f"\n{policy}, scale {scale}: shardkv {hits:.1%} hits, {keys} keys")
  if request.config.option.long:
    store.control("clean")
    peer = request.getfixturevalue("start_redis")(
      "--maxmemory", f"{limit}mb", "--maxmemory-policy", policy)
    peer_hits = hit_rate(library, peer.address, pages, stored, seed)
    peer_keys = redis.Redis(*peer.address).dbsize()
    print(f"redis-server {peer_hits:.1%} hits, {peer_keys} keys")
    assert keys >= 0.75 * peer_keys and abs(hits - peer_hits) <= 0.05
