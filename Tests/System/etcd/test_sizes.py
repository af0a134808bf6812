"""Long ranges, large revisions, and raised limits."""

import concurrent.futures
import contextlib
import json
import pathlib
import re
import socket
import struct

import grpc
import pytest
from aetcd.rpc import rpc_pb2, rpc_pb2_grpc

import frames
import rpc
from gateway import Gateway, Namespace, Refused, revision, span, start_etcd, text
from processes import PATIENCE
from released import releases

RAISED = {"etcd_request_max": "10MiB", "etcd_operations_max": "16384"}


def puts(keys, value=""):
  return [{"request_put": {"key": text(key), "value": text(value)}} for key in keys]


def fill(client, count):
  for number in range(count):
    client.put(f"k/{number:03}", "x" * 1_000_000)


@pytest.mark.any_setup
def test_long_ranges_and_raised_limits_are_those_of_etcd(start_store, ports):
  store = start_store(groups=1, controllers=1, replicas=1, etcd_operations_max="10000")
  both = start_etcd(ports, "--max-txn-ops=10000"), Gateway(store.http_address("c1"))
  for one in both:
    for first in range(6):
      one("kv/txn", success=puts(f"k/{number}" for number in range(first, 60_000, 6)))
    one("kv/deleterange", **span("k/3"))
    one("kv/txn", success=puts((f"k/{number}" for number in range(0, 70_000, 7)), "new"))
    with pytest.raises(Refused, match="too many operations"):
      one("kv/txn", success=puts(range(10_001)))
  calls = [rpc.Client(one.address).channel.unary_unary("/etcdserverpb.KV/Range") for one in both]
  for more in ({}, {"revision": 7}, {"revision": 7, "limit": 59_999}, {"keys_only": True},
               {"revision": 8, "min_mod_revision": 3, "limit": 30_000}):
    request = rpc_pb2.RangeRequest(key=b"k/", range_end=b"k0", **more).SerializeToString()
    theirs, ours = (rpc_pb2.RangeResponse.FromString(call(request, PATIENCE)) for call in calls)
    ours.header.CopyFrom(theirs.header)
    is_same = ours == theirs
    assert is_same, more


def test_the_largest_request_outlasts_a_move_a_restart_and_a_backup(start_store):
  store, value = start_store(controllers=1, replicas=1, **RAISED), "x" * ((10 << 20) - 8)
  client = rpc.Client(store.http_address("c1"))
  watch = client.watch(key=text("a"), prev_kv=True)
  for one in (client, Gateway(client.address)):
    assert len(watch.events(one.put("a", value))) == 1
    with pytest.raises(Refused, match="request is too large"):
      one.put("ab", value)
  Namespace(store).move()
  store.control("restart", f"g{Namespace(store).owner()}n1")
  store.cli("backup", "saved")
  client.put("a")
  store.cli("restore", "saved", "--overwrite", "--only-namespace", "default")
  assert len(client.get("a")) == len(value)


@pytest.mark.parametrize("release", releases(since=6, below=7))
def test_before_an_upgrade_only_large_requests_are_refused(start_store, old_programs):
  store = start_store(groups=1, controllers=1, replicas=1, programs=old_programs)
  store.environment["SHARDKV_ETCD_OPERATIONS_MAX"] = "200"
  for node in ("c1", "g1n1"):
    store.control("restart", node)
    store.wait_leader(1)
    client = rpc.Client(store.http_address("c1"))
    fill(client, 5)
    assert len(client("kv/range", **span("k/"))["kvs"]) == 5
    assert client.watch(**span("k/"), start_revision=1, fragment=True).next()["events"]
    assert Gateway(client.address)("lock/lock", name=text(node))["key"]
    with pytest.raises(Refused, match="feature level 7"):
      client("kv/txn", success=puts(range(200)))
  store.cli.wait_for("", "upgrade", "--confirm")
  assert client("kv/txn", success=puts(range(200)))["succeeded"]


@pytest.mark.parametrize("count", [4, 35], ids=["4MB", "35MB"])
@pytest.mark.any_setup
def test_the_fragments_of_a_revision_follow_each_other(start_store, count):
  client = rpc.Client(start_store(groups=1, controllers=1, replicas=1).http_address("g1n1"))
  fill(client, count)
  creation = {**span("k/"), "prev_kv": True, "fragment": True}
  watch = client.watch({"create_request": creation}, {"create_request": span("k/")}, **creation)
  assert watch.next()["created"] and watch.next()["created"]
  deleted = revision(client("kv/deleterange", **span("k/")))
  last, seen = client.put("k/last"), {"0": [], "1": [], "2": []}
  while any(last not in revisions for revisions in seen.values()):
    parts = [watch.next()]
    while parts[-1].get("fragment"):
      watch.requests.put({"create_request": {"key": text("other")}})
      parts.append(watch.next())
    watcher, = {part.get("watch_id", "0") for part in parts}
    for part in parts * (watcher in seen):
      assert sum("prev_kv" in event for event in part["events"]) <= 1
      seen[watcher] += [int(event["kv"]["mod_revision"]) for event in part["events"]]
    assert len(seen.get(watcher, [])) in (0, count, count + 1)
  assert list(seen.values()) == [[deleted] * count + [last]] * 3


def test_long_ranges_that_wait_cost_the_leader_nothing(start_store):
  store = start_store(groups=1, controllers=1, replicas=1, memory_max="200MiB")
  client = rpc.Client(address := store.http_address("g1n1"))
  fill(client, 4)
  link = frames.Link(address, struct.pack(">HI", 4, 0))
  link.send(b"".join(frames.call(stream, frames.block("KV/Range"), b"\x0a\x02k/\x12\x02k0")
                     for stream in range(1, 600, 2)))
  for _ in range(100):
    assert client("kv/range", count_only=True, **span("k/"))["count"] == "4"
  traffic = f'shardkv_shard_traffic_bytes_total.*"{Namespace(store).shard}"'
  # The first pages of all would have 600 MB.
  assert 8e6 < store.metric("g1n1", traffic) < 100e6


def peak_mib(store, without_files=False):
  """The limit of a node does not count the pages of its program and libraries."""
  status = pathlib.Path(f"/proc/{store.process('g1n1')}/status").read_text(encoding="utf-8")
  peak, files = (int(re.search(rf"{name}:\s+(\d+)", status)[1]) for name in ("VmHWM", "RssFile"))
  return (peak - files if without_files else peak) >> 10


@pytest.mark.quiet
def test_many_large_puts_wait_for_memory(start_store):
  store = start_store(groups=1, controllers=1, replicas=1, memory_max="256MiB")
  target = "{}:{}".format(*store.http_address("g1n1"))
  channels = [grpc.insecure_channel(target, [("grpc.use_local_subchannel_pool", 1)])
              for _ in range(150)]
  request = rpc_pb2.PutRequest(key=b"k", value=b"x" * 1_400_000)
  calls = [rpc_pb2_grpc.KVStub(one).Put.future(request, timeout=PATIENCE) for one in channels]
  assert len({call.result().header.revision for call in calls}) == 150
  assert peak_mib(store) < 256


@pytest.mark.quiet
def test_all_watchers_get_an_event_whose_copies_exceed_the_memory_for_responses(start_store):
  store = start_store(groups=1, controllers=1, replicas=1, memory_max="256MiB", **RAISED)
  client, value = rpc.Client(store.http_address("g1n1")), "x" * 8_000_000
  watches = [client.watch(key=text("k")) for _ in range(12)]
  with concurrent.futures.ThreadPoolExecutor(len(watches)) as pool:
    seen = pool.map(lambda watch: watch.next()["events"][0]["kv"]["value"] == text(value), watches)
    client.put("k", value)
    assert all(seen)


def post(link, path, body):
  content = json.dumps(body)
  head = f"POST /v3/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(content)}"
  link.sendall(f"{head}\r\n\r\n{content}".encode())


def test_clients_in_json_that_stall_take_bounded_memory(start_store):
  store = start_store(groups=1, controllers=1, replicas=1, memory_max="256MiB")
  client, key = Gateway(store.http_address("g1n1")), {"key": text("k")}
  watchers, readers = (
    [socket.create_connection(client.address) for _ in range(120)] for _ in range(2))
  for link in watchers:
    post(link, "watch", {"create_request": key})
  for _ in range(8):
    client.put("k", "x" * 900_000)
    assert len(client.get("k")) == 900_000
  for link in watchers:
    link.close()
  for link in readers * 8:
    # The node disconnects readers whose memory it needs.
    with contextlib.suppress(ConnectionError):
      post(link, "kv/range", key)
  for _ in range(20):
    assert client("kv/range", count_only=True, **key)["count"] == "1"
  print(peak := peak_mib(store, without_files=True), "MiB")
  # Work that has begun needs 3/8 of the reserve.
  assert peak < 256 - 12


def test_readers_that_stall_take_bounded_memory_and_others_are_served(start_store, size):
  store = start_store(groups=1, controllers=1, replicas=1, memory_max="200MiB")
  address, stalled, body = store.http_address("g1n1"), [], json.dumps(span("k/"))
  client = rpc.Client(address)
  fill(client, 30)
  for _ in range(size(20, 200)):
    for window in (0, 1 << 30):
      stalled.append(link := frames.Link(address, struct.pack(">HI", 4, window)))
      link.send(frames.frame(frames.WINDOW, payload=(1 << 30).to_bytes(4))
                + frames.call(1, frames.block("KV/Range"), b"\x0a\x02k/\x12\x02k0"))
    stalled.append(link := socket.create_connection(address))
    link.sendall(
      f"POST /v3/kv/range HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
  for _ in range(size(1, 10)):
    assert client.put("a") and len(client("kv/range", **span("k/"))["kvs"]) == 30
  print(len(stalled), "readers:", peak := peak_mib(store), "MiB")
  assert peak < 200
