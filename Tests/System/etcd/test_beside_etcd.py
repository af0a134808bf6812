"""Answers, errors, revisions and events are those of a real etcd, at every node."""

import json
import random

import pytest

import rpc
from gateway import Gateway, Namespace, revision, start_etcd, text
from random_requests import Requests

OWN_FIELDS = ("cluster_id", "member_id", "raft_term", "error", "details")


def plain(value):
  """Without what depends on the server or the time."""
  if isinstance(value, list):
    return [plain(item) for item in value]
  if not isinstance(value, dict):
    return value
  value = {name: plain(item) for name, item in value.items() if name not in OWN_FIELDS}
  value.get("response_txn", {}).pop("header", None)
  if "grantedTTL" in value:
    value["TTL"] = 0 < int(value["TTL"]) <= int(value["grantedTTL"])
  for name in {"leases", "keys"} & set(value):
    value[name].sort(key=str)
  return value


@pytest.fixture(params=[Gateway, rpc.Client], ids=["json", "grpc"])
def connect(request):
  return request.param


@pytest.mark.slow
@pytest.mark.any_setup
def test_random_requests_and_watches(start_store, ports, size, seed, connect):
  store, chance = start_store(controllers=1), random.Random(seed)
  etcd = connect(start_etcd(ports).address)
  nodes = [connect(store.http_address(node)) for node in ["c1", *store.nodes(1, 2)]]
  requests, oldest, count = Requests(chance), 1, size(3_000, 200_000)
  for step in range(count):
    path, body = requests.next()
    theirs, ours = (plain(one.post(path, body)) for one in (etcd, chance.choice(nodes)))
    # A request with several faults may be refused for any of them.
    faults = sum(json.dumps(body).count(f'"{name}') for name in ("lease", "ignore_", "revision"))
    assert ours == theirs or faults > 1 and "code" in ours and "code" in theirs, (step, path, body)
    requests.revision = int(ours.get("header", {}).get("revision", requests.revision))
    if path == "kv/compaction" and "code" not in ours:
      oldest = body["revision"]
    if step % (count // 4) == count // 8:
      Namespace(store).move()
    if step % 100 == 99:
      last = etcd.put("b/last")
      assert chance.choice(nodes).put("b/last") == last
      creation = {
        "key": text(chance.choice([b"\0", b"b"])), "range_end": text(chance.choice([b"\0", b"c"])),
        "start_revision": chance.randint(oldest + 1, last), "prev_kv": chance.random() < 0.7,
        "filters": ["NODELETE"] * (chance.random() < 0.2)}
      watches = [one.watch(**creation) for one in (etcd, chance.choice(nodes))]
      assert watches[1].events(last) == watches[0].events(last), creation
      for watch in watches:
        watch.close()


@pytest.mark.any_setup
def test_random_calls_of_lock_and_election(start_store, ports, size, seed):
  store, chance = start_store(groups=1, controllers=1, replicas=1), random.Random(seed)
  both, leaders = (start_etcd(ports), Gateway(store.http_address("c1"))), [None, {"lease": 1}]
  for step in range(size(400, 20_000)):
    name, lease = chance.choice(["", "a", "a/b", "c"]), chance.choice([1, 26, -3])
    own = {"name": text(name), "lease": lease, "value": text(step)}
    known = {"leader": chance.choice(leaders[:2] + leaders[-4:]), "value": text(step)}
    calls = [
      ("lease/grant", {"ID": lease, "TTL": 9_000}), ("lease/revoke", {"ID": lease}),
      ("lock/unlock", {"key": text(f"{name}/{lease:x}")}), ("election/leader", own),
      ("election/proclaim", known), ("election/resign", known),
      ("kv/range", {"key": "AA==", "range_end": "AA=="})]
    # Calls that wait are compared in test_elections.py.
    if "kv" not in both[0].post("election/leader", own):
      calls += [("lock/lock", own), ("election/campaign", own)] * 2
    path, body = chance.choice(calls)
    theirs, ours = (plain(one.post(path, body)) for one in both)
    assert ours == theirs, (step, path, body)
    leaders += [ours["leader"]] if "leader" in ours else []


@pytest.mark.any_setup
def test_unusual_requests(start_store, ports, connect):
  store = start_store(groups=1, controllers=1, replicas=1)
  both = connect(start_etcd(ports).address), connect(store.http_address("g1n1"))
  put = {"request_put": {"key": "YQ=="}}
  for path, body in [
    ("kv/range", {}), ("kv/deleterange", {}), ("kv/put", {"value": "MQ=="}),
    ("kv/range", {"key": "-_8", "rangeEnd": "AA", "sortOrder": "DESCEND", "x": [{}], "limit": "2"}),
    ("kv/range", {"key": "YQ==", "revision": -3, "limit": -1, "keys_only": None}),
    ("kv/put", {"key": "YQ==", "value": "MQ==", "ignore_value": True}),
    ("kv/put", {"key": "YQ==", "lease": 5, "ignore_lease": True}),
    ("kv/put", {"key": "YQ==", "value": text(b"x" * 1_572_000)}),
    ("kv/put", {"key": "YQ==", "value": text(b"x" * 1_573_000)}),
    ("kv/txn", {}), ("kv/txn", {"success": [{}]}), ("kv/txn", {"compare": [{}]}),
    ("kv/txn", {"success": [put, put]}), ("kv/txn", {"success": [put], "failure": [put]}),
    ("kv/txn", {"success": [put, {"request_delete_range": {"key": "YQ=="}}]}),
    ("kv/txn", {"success": [put, {"request_txn": {"failure": [put]}}]}),
    *(("kv/txn", {"compare": [{"key": "YQ=="}] * count}) for count in (128, 129)),
    *(("kv/compaction", {"revision": number}) for number in (0, 0, -1, 99, 3)),
    ("lease/grant", {"ID": 1, "TTL": -5}), ("lease/grant", {"TTL": 9_000_000_001}),
    ("kv/lease/timetolive", {"ID": 9}), ("kv/lease/revoke", {"ID": 9}),
    ("maintenance/alarm", {}), ("auth/authenticate", {"name": "a", "password": "b"}),
    *[("auth/status", {}), ("lock/unlock", {})] * (connect is Gateway),
  ]:
    theirs, ours = (plain(one.post(path, body)) for one in both)
    assert ours == theirs, (path, str(body)[:200])

  more = [{"create_request": creation} for creation in (
    {"key": "YQ==", "watch_id": 4}, {"key": "Yg==", "range_end": "YQ=="}, {})]
  more += [{"cancel_request": {"watch_id": number}} for number in (9, 0)]
  watches = [one.watch(*more, key="YQ==", watch_id=4) for one in both]
  theirs, ours = ([plain(one.created), *(plain(one.next()) for _ in range(4))] for one in watches)
  assert ours == theirs
  late = [one.watch(key="YQ==", start_revision=2).next() for one in both]
  assert [(one["canceled"], one["compact_revision"]) for one in late] == [(True, "3")] * 2
  assert revision(late[1]) == 3
