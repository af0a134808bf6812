"""etcd's API beside the other features of a cluster, under faults, and at its limits."""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import time

import etcd3gw
import pytest
import redis

from by_hand import Cluster
from gateway import Gateway, Namespace, Refused, etcd_programs, revision, span, text
from load import Load
from processes import LUA, PATIENCE, ROOT, SERVER, Command, until, wait_for
from released import in_turn, releases

FAULTS = (Refused, OSError, http.client.HTTPException)


@pytest.fixture
def single(start_store):
  return start_store(groups=1, controllers=1, replicas=1, routing="proxy")


def at(store, node="g1n1"):
  return Gateway(store.http_address(node))


def insist(action):
  def attempt():
    with contextlib.suppress(*FAULTS):
      return [action()]
  return wait_for(attempt, PATIENCE, "it fails for too long", 0.1)[0]


def test_a_watcher_misses_nothing_while_leaders_die_and_the_shard_moves(start_store):
  store = start_store(controllers=1)
  namespace, writer, seen = Namespace(store), at(store, "c1"), []
  watch = [writer.watch(**span("n/"), start_revision=1)]

  def write():
    with contextlib.suppress(Refused):
      writer("kv/txn", success=[{"request_put": {"key": text(key)}} for key in ("n/a", "n/b")])

  def read():
    try:
      seen.extend(watch[0].next().get("events", []))
    except Refused:
      watch[0] = insist(lambda: writer.watch(**span("n/"), start_revision=len(seen) // 2 + 2))

  with Load(write, pause=0.005) as writes, Load(read) as reads:
    for _ in range(2):
      store.bounce(store.wait_fresh_leader(namespace.owner()), seconds=0)
      namespace.move()
      assert writes.goes_on(10) and reads.goes_on()
    reads.ends.set()
  assert [(event["kv"]["key"], int(event["kv"]["mod_revision"])) for event in seen] == [
    (text(key), number) for number in range(2, len(seen) // 2 + 2) for key in ("n/a", "n/b")]


@pytest.mark.any_setup
def test_a_lease_ends_while_leaders_keep_changing_but_not_early(start_store):
  store = start_store(groups=1, controllers=1)
  client, began = at(store, "c1"), time.monotonic()
  lease = client.grant(8)
  client.put("held", "yes", lease=lease)
  for turn in range(20):
    store.cli.wait_for("", "group", "transfer", 1, store.peer(f"g1n{turn % 3 + 1}"))
    if until(lambda: insist(lambda: client.get("held")) is None, 4, 0.1):
      break
  assert client.get("held") is None and time.monotonic() - began >= 8
  assert "TTL" not in client("lease/keepalive", ID=lease)


@pytest.mark.quiet
def test_the_lock_of_a_dead_holder_is_free_in_time_even_if_the_leader_dies(start_store):
  store = start_store(groups=1, controllers=1)
  client, leader = at(store, "c1"), store.wait_fresh_leader(1)
  client.put("lock", lease=client.grant(4))
  watch, began = client.watch(key=text("lock")), time.monotonic()
  time.sleep(3.5)
  store.kill(leader)
  assert watch.next()["events"][0]["type"] == "DELETE"
  assert time.monotonic() - began < 4 + 4


@pytest.mark.needs(LUA)
@pytest.mark.any_setup
def test_leases_end_between_scripts_and_make_none_run_again(single):
  client, store = at(single), redis.Redis(*single.redis_address("g1n1"), retry=None)
  # DBSIZE uses all shards.
  script = "for _ = 1, 1e7 do end return redis.call('set', 'keys', redis.call('dbsize'))"
  for seconds in (2, 3, 4):
    client.grant(seconds)
  with Load(*[lambda: store.eval(script, 0)] * 2) as load:
    wait_for(lambda: "leases" not in client("lease/leases"), PATIENCE, "leases stay", 0.1)
  assert single.metric("g1n1", r'shardkv_redis_scripts_total\S*"finished"') == load.count


@pytest.mark.quiet
@pytest.mark.needs(LUA)
@pytest.mark.any_setup
def test_a_lease_can_be_renewed_after_a_long_script(single):
  client = at(single)
  with socket.create_connection(single.redis_address("g1n1")) as link:
    lease = client.grant(2)
    link.sendall(b'EVAL "while true do end" 0\r\n')
    time.sleep(3)
    redis.Redis(*single.redis_address("g1n1")).script_kill()
    assert client("lease/keepalive", ID=lease).get("TTL") == "2"


def test_the_members_are_the_present_replicas_even_if_they_are_down(start_store):
  store = start_store(groups=1, controllers=1)

  def check(*nodes):
    members = insist(lambda: at(store, "c1")("cluster/member/list"))["members"]
    assert sorted((one["clientURLs"], "isLearner" in one) for one in members) == [
      ([f"http://127.0.0.1:{store.http_address(node)[1]}"], False) for node in nodes]

  store.kill(leader := store.wait_fresh_leader(1))
  check(*store.nodes(1))
  store.control("replace", leader)
  check(*sorted({*store.nodes(1), "g1n4"} - {leader}))


def test_a_learner_that_has_never_run_has_no_name(single, ports):
  single.patient.start("group", "add", 1, f"5f0c2e9a11d04b77=127.0.0.1:{next(ports)}", log="a.log")

  def members():
    return at(single)("cluster/member/list")["members"]

  wait_for(lambda: len(members()) == 2, PATIENCE, "the learner is not added")
  assert sorted(("isLearner" in one, "name" in one) for one in members()) == [
    (False, True), (True, False)]


def test_streams_end_when_their_node_stops_or_finds_no_leader(start_store):
  store = start_store(groups=1, controllers=1)
  watches = [at(store, node).watch(key=text("a")) for node in ("g1n1", "g1n2")]
  members = at(store, "g1n2")("cluster/member/list")["members"]
  os.kill(store.process("g1n1"), signal.SIGTERM)
  error = json.loads(watches[0].response.readline())["error"]
  assert error["message"] == "etcdserver: server stopped"
  assert error["http_status"] == "Service Unavailable"
  assert insist(lambda: at(store, "g1n2")("cluster/member/list"))["members"] == members
  store.kill("g1n3")
  with pytest.raises(Refused, match="etcdserver: no leader"):
    watches[1].next()
  wait_for(lambda: store.metric("g1n2", "shardkv_etcd_watchers") == 0, PATIENCE, "watchers stay")


@pytest.mark.any_setup
def test_progress_is_reported_on_request_and_from_time_to_time(single):
  client = at(single)
  asking = client.watch({"progress_request": {}}, key=text("a"))
  assert asking.next()["watch_id"] == "-1"
  began = time.monotonic()
  quiet, last = client.watch(key=text("a"), progress_notify=True), client.put("b")
  report = quiet.next()
  assert time.monotonic() - began > 4
  while revision(report) < last:
    report = quiet.next()
  assert "events" not in report
  for watch in (asking, quiet):
    watch.close()
  wait_for(lambda: single.metric("g1n1", "shardkv_etcd_watchers") == 0, PATIENCE, "watchers stay")


@pytest.mark.slow
@pytest.mark.any_setup
def test_long_ranges_show_one_revision_and_sorted_ones_have_a_limit(single):
  client, other = at(single), at(single)
  for number in range(30):
    client.put(f"k/{number:02}", "x" * 300_000)
  both = [{"request_put": {"key": text(key), "ignore_value": True}} for key in ("k/00", "k/29")]
  with Load(lambda: other("kv/txn", success=both)) as load:
    assert load.goes_on()
    for limit in (0, 30, 11, 4):
      answer = client("kv/range", **span("k/"), limit=limit)
      keys = answer["kvs"]
      assert (answer["count"], len(keys), "more" in answer) == ("30", limit or 30, 0 < limit < 30)
      assert int(keys[0]["mod_revision"]) == revision(answer)
      assert len(keys) < 30 or keys[-1]["mod_revision"] == keys[0]["mod_revision"]
  for number in range(17):
    client.put(f"k/large{number}", "x" * 1_500_000)
  with pytest.raises(Refused, match="more than 32 MiB"):
    client("kv/range", **span("k/"), sort_order="DESCEND")
  with pytest.raises(Refused, match="at most 16384 bytes"):
    client.put("k" * 16_385)


@pytest.mark.any_setup
def test_transactions_have_limits_for_their_depth_and_their_operations(single):
  def nested(levels):
    put = {"request_put": {"key": "YQ=="}}
    return {"success": [{"request_txn": nested(levels - 1)} if levels > 1 else put]}

  def wide(count):
    reads = [{"request_range": {"key": "YQ=="}}] * 50
    return {"success": [{"request_txn": {"success": reads}}] * count}

  client = at(single)
  for allowed, refused in ((nested(19), nested(20)), (wide(40), wide(41))):
    assert client.post("kv/txn", allowed)["succeeded"]
    assert client.post("kv/txn", refused)["message"].endswith("too many operations in txn request")


@pytest.mark.any_setup
def test_the_commands_of_the_guide(start_store):
  store = start_store(controllers=1, replicas=1)
  page = pathlib.Path(ROOT, "docs/guides/coming-from-etcd.md").read_text(encoding="utf-8")
  steps = re.findall(r"(?m)^\$ (.*)\n(.*\n)", page)
  for (command, expected), node in zip(steps, ("g1n1", "g2n1"), strict=True):
    port = store.http_address(node)[1]
    path = f"{etcd_programs()}:{os.environ['PATH']}"
    assert Command("sh", "-c")(command.replace(":7200", f":{port}"), PATH=path) == expected


def test_watchers_that_do_not_read_cost_little_and_others_are_served(start_store, size):
  store = start_store(groups=1, controllers=1, replicas=1, memory_max="400MiB")
  # A connection for each of 10,000 would need a limit of 160,000 open files.
  streams, each = size(200, 1_000), size(1, 10)
  client, body = at(store), json.dumps({"create_request": {"key": text("a")}}) * each
  stuck = [socket.socket() for _ in range(streams)]
  for link in stuck:
    link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    link.connect(store.http_address("g1n1"))
    link.sendall(f"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n"
                 f"\r\n{body}".encode())
  wait_for(lambda: store.metric("g1n1", "shardkv_etcd_watchers") == streams * each, PATIENCE,
           "not all of them watch")
  reading = client.watch(key=text("a"))
  for _ in range(100):
    assert len(reading.events(insist(lambda: client.put("a", "x" * 100_000)))) == 1
  status = pathlib.Path(f"/proc/{store.process('g1n1')}/status").read_text(encoding="utf-8")
  assert int(re.search(r"VmHWM:\s+(\d+)", status)[1]) < 400 << 10


@pytest.mark.slow
@pytest.mark.any_setup
def test_a_slow_watcher_catches_up_or_is_told_of_the_compaction(start_store):
  store = start_store(groups=1, controllers=1, replicas=1, etcd_history_max="60MiB")
  client = at(store)
  slow, late = (client.watch(key=text("a")) for _ in range(2))
  revisions = [client.put("a", "x" * 200_000) for _ in range(200)]
  assert [int(event["kv"]["mod_revision"]) for event in slow.events(revisions[-1])] == revisions
  for _ in range(400):
    client.put("a", "x" * 200_000)
  while "events" in (answer := late.next()):
    pass
  assert int(answer["compact_revision"]) > revisions[-1]
  assert int(client("maintenance/status")["dbSize"]) < 62 << 20


def test_redis_clients_neither_see_nor_flush_nor_evict_a_namespace(start_store):
  store = start_store(controllers=1, replicas=1, routing="proxy", memory_max="96MiB")
  client, cache = at(store), redis.Redis(*store.redis_address("g1n1"))
  first = client.put("kept", "yes", lease=client.grant(600))
  assert (cache.keys(), cache.dbsize(), store.cli("export")) == ([], 0, "")
  store.cli("eviction", "allkeys-lru")
  for number in range(3_000):
    cache.set(f"key:{number}", "x" * 100_000)
    if number % 100 == 0:
      assert client.put("count", number) == first + 1 + number // 100
  assert cache.dbsize() < 2_000
  cache.flushall()
  assert client.get("kept") == "yes" and cache.dbsize() == 0


def test_a_full_group_still_renews_deletes_and_compacts(start_store):
  store = start_store(groups=1, controllers=1, replicas=1, memory_max="64MiB")
  client = at(store)
  lease = client.grant(600)
  with pytest.raises(Refused, match="etcdserver: mvcc: database space exceeded"):
    for number in range(1_000):
      client.put(f"k/{number}", "x" * 100_000)
  assert client("lease/keepalive", ID=lease)["TTL"] == "600"
  # So much history is compacted by itself.
  last = revision(client("kv/deleterange", **span("k/")))
  assert "compacted" in client.post("kv/compaction", {"revision": last}).get("message", "compacted")
  insist(lambda: client.put("again", "x" * 100_000))


def test_a_backup_has_keys_and_leases_and_tokens_grow_after_a_restore(start_store):
  store = start_store(controllers=1, replicas=1)
  client = at(store)
  client.put("lock", "mine", lease=(lease := client.grant(600)))
  for number in range(200):
    client.put(f"k/{number}", "x" * 5_000)
  store.cli("backup", "saved")
  client.put("later", "too", lease=client.grant(15))
  store.cli("backup", "saved", "--incremental")
  keys, token = client("kv/range", key="AA==", range_end="AA==")["kvs"], client.put("lost")
  store.cli.expect(1, "needs an empty cluster", "restore", "saved")

  other = start_store(groups=1, controllers=1, replicas=1, shards=16)
  restored = at(other)
  watch = restored.watch(**span("k/"))
  other.cli("restore", "saved")
  assert restored("kv/range", key="AA==", range_end="AA==")["kvs"] == keys
  try:
    news = watch.next()
  except Refused as error:
    # The node has asked for events in the middle of the restore.
    assert "not completely restored" in str(error)
    news = restored.watch(**span("k/"), start_revision=revision(watch.created) + 1).next()
  assert "compact_revision" in news and restored.put("new") > token
  assert restored("lease/timetolive", ID=lease, keys=True)["keys"] == [text("lock")]
  wait_for(lambda: restored.get("later") is None, PATIENCE, "a restored lease does not end", 0.2)

  token = restored.put("lost as well")
  third = start_store(groups=1, controllers=1, replicas=1, shards=16)
  third.cli("restore", "saved")
  assert at(third).put("new") > token


def test_tokens_grow_after_a_recovery_that_has_lost_writes(start_store):
  store = start_store(groups=1, controllers=1)
  client = at(store, "c1")
  client.put("kept", "yes")
  wait_for(lambda: all(one.get("lag", 0) == 0 for one in store.replicas(1)), PATIENCE, "one lags")
  store.control("kill", "g1n1")
  token = max(insist(lambda: client.put("lost")) for _ in range(5))
  store.control("kill", "g1n2", "g1n3")
  SERVER("recover", "--data", store.data("g1n1"), "--yes")
  store.control("start", "g1n1")
  assert insist(lambda: client.put("new")) > token
  assert (client.get("kept"), client.get("lost")) == ("yes", None)


@pytest.mark.parametrize("release", in_turn(releases(below=6))[:1])
def test_a_group_that_is_not_upgraded_says_so(start_store, old_programs):
  store = start_store(groups=1, controllers=1, replicas=1, programs=old_programs)
  for node in ("c1", "g1n1"):
    store.control("restart", node)
    with pytest.raises(Refused, match="'shardkv-cli upgrade'"):
      insist(lambda: store.wait_leader(1))
      at(store, "c1").put("a")
  store.cli.wait_for("", "upgrade", "--confirm")
  assert insist(lambda: at(store).put("a")) == 2


USERS = """
[[users]]
name = "ada"
password-file = "secret"
[[users]]
name = "bob"
right = "write"
password-file = "secret"
"""
CARL = '[[users]]\nname = "carl"\nright = "write"\npassword-file = "secret"\nnamespace = "shop"\n'


def test_users_log_in_and_have_their_rights_and_namespaces(ports):
  pathlib.Path("secret").touch(0o600)
  pathlib.Path("secret").write_text("sesame\n")
  with Cluster(ports, USERS + CARL) as cluster:
    cluster.join()
    first, second = (("127.0.0.1", node.http) for node in cluster.nodes)
    ada, bob, carl = (
      Gateway(second, Gateway(first)("auth/authenticate", name=name, password="sesame")["token"])
      for name in ("ada", "bob", "carl"))
    bob.put("a", "shared")
    assert (ada.get("a"), carl.get("a"), carl.put("a")) == ("shared", None, 2)
    assert Gateway(first, f"Basic {base64.b64encode(b'ada:sesame').decode()}").get("a") == "shared"
    hidden = {"failure": [{"request_txn": {"success": [{"request_put": {"key": "YQ=="}}]}}]}
    leases = [(f"lease/{name}", {"ID": 1}) for name in ("grant", "revoke", "keepalive")]
    for path, body in [
        ("kv/put", {"key": "YQ"}), ("kv/txn", hidden), ("kv/compaction", {}), *leases,
        ("lock/lock", {"lease": 1}), ("lock/unlock", {"key": "YQ"}), ("election/campaign", {})]:
      assert ada.post(path, body)["message"] == "etcdserver: permission denied"
    with pytest.raises(Refused, match="authentication failed"):
      Gateway(first)("auth/authenticate", name="ada", password="wrong")
    with pytest.raises(Refused, match="invalid auth token"):
      Gateway(second, "wrong").get("a")
    watch = carl.watch(key=text("a"))
    cluster.nodes[1].write(USERS)
    with pytest.raises(Refused, match="invalid auth token"):
      watch.next()
  assert all("sent a wrong password" in node.program.said() for node in cluster.nodes)


@pytest.mark.any_setup
def test_the_library_etcd3gw_locks_and_watches(single):
  client = etcd3gw.client(*single.http_address("g1n1"), timeout=PATIENCE)
  events, cancel = client.watch_prefix("/config/", start_revision=1)
  assert client.create("/config/a", "1") and not client.create("/config/a", "2")
  assert client.replace("/config/a", "1", "3") and client.get("/config/a") == [b"3"]
  assert [next(events)["kv"]["value"] for _ in range(2)] == [b"1", b"3"]
  cancel()
  with client.lock("job", ttl=600) as lock:
    assert lock.is_acquired() and lock.refresh() == 600 and not client.lock("job").acquire()
  assert client.lock("job").acquire() and client.status()["version"] == "3.5.13"


def test_a_frozen_leader_does_not_end_a_lease_that_was_renewed_meanwhile(start_store):
  store = start_store(groups=1, controllers=1)
  client, leader = at(store, "c1"), store.wait_fresh_leader(1)
  client.put("held", "yes", lease=(lease := client.grant(10)))
  with Load(lambda: insist(lambda: at(store, "c1")("lease/keepalive", ID=lease)), pause=0.5):
    os.kill(store.process(leader), signal.SIGSTOP)
    time.sleep(11)
    os.kill(store.process(leader), signal.SIGCONT)
    store.wait_fresh_leader(1)
    assert client.get("held") == "yes"
