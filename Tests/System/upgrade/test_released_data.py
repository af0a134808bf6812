"""What released programs have stored is read whole. For each release, the folder `released` has the
files of a cluster, and from feature level 3 on a full and an incremental backup with an export of
the same keys. From level 7 on it also has the folder of a machine. They contain what the checks
below look for, as far as the release could store it."""

import base64
import json
import re
import urllib.error
import urllib.request

import pytest
import redis

from ports import RELEASED_BASE
from processes import LUA, PATIENCE, SERVER
from released import LEVELS, releases, unpack
from store import Store

pytestmark = pytest.mark.needs(LUA)

YEAR_2100 = 4_102_444_800
LEASE = 4711


def check_strings(client, prefix):
  values = {
    **{f"plain:{number}": f"{prefix}-{number}".encode() for number in range(400)},
    **{f"far:{number}": b"until 2100 %d" % number for number in range(50)},
    **{f"log:{number}": b"<0><1><2><3><4>" for number in range(30)},
    "big": b"\x00\xff\r\n" * 200_000, "empty": b"", "count": b"190", "after": b"growth",
    "native": "grüße ✓".encode(), "native2": b"two",
  }
  assert not [name for name, value in values.items() if client.get(f"{prefix}:{name}") != value]
  assert {client.expiretime(f"{prefix}:far:{number}") for number in range(50)} == {YEAR_2100}
  assert client.get(b"\xff\xfe bin " + prefix.encode()) == b"\x00"
  assert client.bitcount(f"{prefix}:bits") == 1
  assert not client.exists(f"{prefix}:gone")


def check_collections(client, prefix):
  assert client.hgetall(f"{prefix}:hash") == {b"f%d" % n: b"v%d" % n for n in range(20)}
  assert client.hgetall(f"{prefix}:hash:large") == {
    b"field:%d" % n: b"x" * (n % 50) + b"%d" % n for n in range(5000)}
  assert client.expiretime(f"{prefix}:hash:large") == YEAR_2100
  assert client.smembers(f"{prefix}:set") == {
    b"-1", b"0", b"12345678901", *(b"m%d" % n for n in range(3000))}
  assert client.scard(f"{prefix}:ints") == 100
  scores = {b"z%d" % n: n * 37 % 1000 / 8 for n in range(3000)}
  scores |= {b"top": float("inf"), b"low": float("-inf")}
  assert dict(client.zrange(f"{prefix}:zset", 0, -1, withscores=True)) == scores
  assert client.zrank(f"{prefix}:zset", "top") == len(scores) - 1
  assert client.lrange(f"{prefix}:list", 0, -1) == [b"item %d" % n for n in range(4000)]
  assert round(client.geodist(f"{prefix}:geo", "Palermo", "Catania", unit="km")) == 166
  assert 9700 < client.pfcount(f"{prefix}:hll") < 10_300


def check_stream(client, prefix):
  key = f"{prefix}:stream"
  assert client.xlen(key) == 1999
  assert client.xrevrange(key, count=1)[0][0] == b"2999-1"
  assert client.xpending(key, "workers")["pending"] == 6
  assert client.xinfo_groups(key)[0]["last-delivered-id"] == b"1009-0"


def check_scripts(client, prefix):
  key = f"{prefix}:hash"
  assert client.fcall_ro(f"twice_{prefix}", 1, key, 21) == 42
  assert client.eval("return redis.call('hget', KEYS[1], ARGV[1])", 1, key, "f7") == b"v7"


def check_large_values(client, prefix):
  large = (b"\x00\xff\r\n" + prefix.encode().ljust(12, b".")) * (12 << 16)
  elements = [b"first", b"long element " * 200_000, b"last"]
  # Outside the assertion, so that pytest does not show the difference of so many bytes.
  are_equal = [client.get(f"{prefix}:large") == large,
               client.lrange(f"{prefix}:long", 0, -1) == elements]
  assert all(are_equal)


def check_transactions(client, prefix):
  balances = [100] * 40
  for amount in range(200):
    balances[amount % 40] -= amount
    balances[amount * 7 % 40] += amount
  assert [int(client.get(f"{prefix}:account:{number}")) for number in range(40)] == balances
  assert client.llen(f"{prefix}:transfers") == 200
  # The nodes were killed while a client wrote these together, again and again.
  assert len({client.get(f"{prefix}:pair:{number}") for number in range(16)}) == 1


def check_field_deadlines(client, prefix):
  for name, count in (("small", 6), ("large", 3000)):
    deadlines = client.hexpiretime(f"{prefix}:fields:{name}", *(f"f{n}" for n in range(count)))
    assert deadlines == [YEAR_2100, -1] * (count // 2)


def check_etcd_keys(address, prefix):
  def encode(text):
    return base64.b64encode(text.encode()).decode()

  def call(path, **body):
    url = "http://{}:{}/v3/{}".format(*address, path)
    with urllib.request.urlopen(url, json.dumps(body).encode(), PATIENCE) as response:
      return json.load(response)

  def read(name, **options):
    return call("kv/range", key=encode(f"/{prefix}/{name}"), **options)["kvs"]

  keys = read("key/", range_end=encode(f"/{prefix}/key0"))
  assert [key["value"] for key in keys] == [encode(f"value {number}") for number in range(199)]
  [changed] = read("changed")
  assert (changed["value"], changed["version"]) == (encode("version 2"), "3")
  assert call("lease/timetolive", ID=LEASE, keys=True)["keys"] == [encode(f"/{prefix}/leased")]
  try:
    assert read("changed", revision=changed["create_revision"])[0]["value"] == encode("version 0")
  except urllib.error.HTTPError as error:
    # The history of a backup or a copied folder counts as compacted.
    assert b"compacted" in error.read()


def split_fields(payload):
  """The head of the DUMP payload of a hash with deadlines, and its fields in order. Each has a byte
  for its deadline, and a name and a value of less than 64 bytes. A checksum follows them."""
  start = 11 if payload[9] >= 0x40 else 10
  head, fields = payload[:start], []
  while start < len(payload) - 10:
    value = start + 2 + payload[start + 1]
    end = value + 1 + payload[value]
    fields.append(payload[start:end])
    start = end
  assert start == len(payload) - 10
  return head, sorted(fields)


def read_export(export):
  """Its lines, with the fields of hashes sorted, because a restore may change their order."""
  lines = [json.loads(line) for line in export.splitlines()]
  for line in lines:
    if line.get("type") == "hash":
      line["value"] = sorted(zip(line["value"][::2], line["value"][1::2], strict=True), key=repr)
    elif line.get("type") == "hash-with-deadlines":
      line["value"] = split_fields(base64.b64decode(line["value"]["b64"]))
  return sorted(map(repr, lines))


def check_all(store, level, export):
  prefix = re.search(r'"key":"([a-z]+):plain:0"', export)[1]
  for number in range(0, 400, 8):
    assert store.patient("get", f"{prefix}:plain:{number}") == f"{prefix}-{number}"
  with redis.RedisCluster(*store.redis_address("g1n1"), socket_timeout=PATIENCE) as client:
    check_strings(client, prefix)
    if level >= 4:
      check_collections(client, prefix)
      check_stream(client, prefix)
      check_scripts(client, prefix)
    if level >= 5:
      check_large_values(client, prefix)
      check_transactions(client, prefix)
    if level >= 6:
      check_field_deadlines(client, prefix)
      check_etcd_keys(store.http_address("g1n1"), prefix)


@pytest.mark.parametrize("release", releases())
@pytest.mark.xdist_group("released-ports")
def test_a_released_folder_opens_whole(release, folder, ports):
  store = Store.at(unpack(release, "cluster", folder / "cluster"), ports.block(RELEASED_BASE))
  store.control("up", "--detach")
  check_all(store, LEVELS[release], store.find().patient("export"))


@pytest.mark.parametrize("release", releases(since=7))
@pytest.mark.xdist_group("released-ports")
def test_a_released_machine_opens_whole(release, folder, ports):
  base = ports.block(RELEASED_BASE)
  data = unpack(release, "machine", folder / "machine")
  SERVER.start("start", "--data", data, "--cores", 4, "--listen", f"127.0.0.1:{base}",
               "--redis-routing", "redirect", "--redis-listen", f"127.0.0.1:{base + 399}",
               log="machine.log")
  # Its replicas have the same ports as the nodes of a local cluster.
  store = Store.at(data, base)
  store.environment["SHARDKV_ENDPOINTS"] = f"127.0.0.1:{base}"
  store.cli.wait_for("", "status", "--check")
  check_all(store, LEVELS[release], store.patient("export"))


@pytest.mark.parametrize("release", releases(since=3))
def test_a_released_backup_is_restored(release, folder, start_store):
  export = (unpack(release, "backup", folder) / "export.jsonl").read_text()
  store = start_store(groups=1, controllers=1)
  store.patient("backup", "verify", "backup")
  store.patient("restore", "backup", "--progress", ".")
  assert read_export(store.patient("export")) == read_export(export)
  check_all(store, LEVELS[release], export)
