"""`import URL` copies a running Redis or Valkey, and `export --format rdb` is the way back."""

import json
import os
import pathlib
import random
import re
import shlex
import signal
import time

import pytest
import redis
import redis.sentinel

import conda
from processes import PATIENCE, ROOT, Command, wait_for
from redis_servers import Server, make_cluster
from sources import (
  LIBRARY,
  QUICK,
  SERVERS,
  Follower,
  client,
  fill,
  load_file,
  ours,
  url,
  verify,
  writers,
)

NO, USAGE, UNAVAILABLE = 1, 64, 69


@pytest.fixture
def store(start_store):
  return start_store(routing="proxy", controllers=1, replicas=1)


@pytest.fixture
def source(start_redis):
  return start_redis(*QUICK, package=conda.REDIS_8)


def peak_mib(process):
  status = pathlib.Path(f"/proc/{process.pid}/status").read_text(encoding="utf-8")
  return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) / 1024


def start_sentinel(master, package, port):
  pathlib.Path("sentinel.conf").write_text(
    f"port {port}\nbind 127.0.0.1\nsentinel monitor shop 127.0.0.1 {master.port} 1\n"
    "sentinel down-after-milliseconds shop 3000\n", encoding="utf-8")
  Command(conda.server(package), "sentinel.conf", "--sentinel").start(log="sentinel.log")
  sentinel = redis.sentinel.Sentinel([("127.0.0.1", port)], socket_timeout=5)
  wait_for(lambda: sentinel.discover_slaves("shop"), PATIENCE, "the sentinel finds no replica")
  return sentinel


def master_port(sentinel):
  """That of a promoted replica as soon as the sentinel has seen its new role."""
  return sentinel.sentinels[0].execute_command("SENTINEL GET-MASTER-ADDR-BY-NAME", "shop")[1]


@SERVERS
@pytest.mark.slow
def test_a_copy_survives_kills_and_a_failover_and_goes_back(
    start_store, start_redis, folder, ports, package, size, seed):
  store, chance = start_store(routing="proxy", controllers=1), random.Random(seed)
  master = start_redis(*QUICK, package=package)
  fill(master, size(5_000, 1_000_000), elements=size(20_000, 100_000))
  replica = start_redis(*QUICK, "--replicaof", *master.address, package=package)
  wait_for(lambda: b"link_status:up" in replica.ask("INFO").content, PATIENCE, "no replica")
  sentinel = start_sentinel(master, package, port := next(ports))
  address, kills = f"redis+sentinel://127.0.0.1:{port}/shop", size(4, 20)
  masters = (sentinel.master_for("shop", db=number) for number in (0, 3))
  with writers(*masters, pause=size(0.1, 0.005)):
    follower = Follower(store.cli, address)
    for number in range(kills):
      time.sleep(chance.uniform(0.3, size(1.0, 4.0)))
      if number % 4 == 1:
        store.bounce(store.wait_leader(1 + number // 4 % 2), seconds=0)
      if number == kills * 3 // 4:
        follower.wait_for(seconds=600)
        master.kill()
      assert follower.process.poll() is None, follower.said()
      follower.restart()
    # The replica cannot be asked: the sentinel closes its clients' connections when it promotes it.
    wait_for(lambda: master_port(sentinel) == replica.port, PATIENCE, "no failover")
    follower.wait_for(seconds=600)
    assert verify(store, address)["compared"] > size(5_000, 1_000_000)
    peak = peak_mib(follower.process)
    ended = json.loads(store.cli("import", address, "--cut-over", "--json"))
  follower.expect_end(0, "has ended the copy")
  print(follower.log.read_text(encoding="utf-8"), ended, f"{peak:.0f} MiB")
  assert peak < 200
  with pytest.raises(redis.ResponseError, match="NOREPLICAS"):
    client(replica).set("late", 1)
  assert "live copy" not in store.cli("status")
  time.sleep(0.5)
  assert verify(store, address)["changing"] == 0

  for kind, form in ((conda.REDIS_8, "rdb"), (conda.VALKEY_9, "rdb-valkey")):
    store.cli("export", "--format", form, "back.rdb")
    back = load_file("back.rdb", kind, folder, ports)
    assert verify(store, url(back))["changing"] == 0
    assert client(back).fcall("one", 0) == 1
    if kind == package:
      # The server's own opinion. HyperLogLogs have other bytes.
      keys = [key for key in client(replica).keys("*") if not key.startswith(b"visitors")]
      assert client(back).dbsize() == client(replica).dbsize()
      for start in range(0, len(keys), 10_000):
        digests = [one.ask("DEBUG", "DIGEST-VALUE", *keys[start:start + 10_000])
                   for one in (back, replica)]
        assert digests[0] == digests[1]
    back.kill()
  ours(store).hset("large:hash", "element 7", "planted")
  assert [one["key"] for one in verify(store, address, NO)["differences"]] == ["large:hash"]


@pytest.mark.parametrize(("replicas", "keys", "value_bytes"), [
  (1, 2_000_000, 16), (3, 1_000_000, 16), (1, 10_000, 60_000)])
def test_the_first_load_needs_little_memory(
    start_store, start_redis, source, size, replicas, keys, value_bytes):
  """Also prints its speed, beside that of a replica of Redis."""
  keys = size(keys // 50, keys)
  store = start_store(routing="proxy", controllers=1, replicas=replicas)
  client(source).execute_command("DEBUG", "POPULATE", keys, "key", value_bytes)
  source.ask("CONFIG", "SET", "rdbcompression", "no")
  replica, moments = start_redis(package=conda.REDIS_8), [time.monotonic()]
  replica.ask("REPLICAOF", *source.address)
  wait_for(lambda: b"link_status:up" in replica.ask("INFO").content, PATIENCE, "no replica")
  moments.append(time.monotonic())
  replica.kill()
  follower = Follower(store.cli, url(source))
  follower.wait_for(seconds=600)
  moments.append(time.monotonic())
  peak = peak_mib(follower.process)
  print(f"\n{keys:,} keys of {value_bytes} bytes, {replicas} replicas: {peak:.0f} MiB, "
        f"{keys / (moments[2] - moments[1]):,.0f} keys a second; "
        f"Redis {keys / (moments[1] - moments[0]):,.0f}")
  store.cli("import", url(source), "--cut-over")
  assert peak < 200 and ours(store).dbsize() == keys


def test_verify_finds_each_kind_of_difference(store, source):
  fill(source, 100)
  store.cli.expect(0, "The copy is complete", "import", url(source), "--progress=state")
  assert not os.listdir("state")
  assert verify(store, url(source))["compared"] == 101
  copy = ours(store)
  copy.delete("key:7")
  copy.set("extra", 1)
  copy.set("key:0", "no list")
  copy.sadd("key:1", "more")
  copy.expire("key:6", 5000)
  copy.hpersist("key:4", "b")
  copy.xack("key:5", "group", copy.xrange("key:5")[0][0])
  ours(store, db=3).set("elsewhere", "other")
  copy.function_flush()
  found = {one["key"]: one["difference"] for one in verify(store, url(source), NO)["differences"]}
  assert found.pop("key:6").startswith("its deadline is")
  assert found == {
    "key:7": "only the source has it", "extra": "only the cluster has it",
    "#!lua name=copied": "only the source has this library of functions",
    "key:0": "it is a list at the source, and a string in the cluster",
    **dict.fromkeys(["key:1", "key:4", "key:5", "elsewhere"], "its content differs")}
  store.cli.expect(NO, "needs an empty cluster", "import", url(source), "--progress=state")


def test_nothing_expires_or_is_evicted_while_the_copy_is_behind(store, source):
  theirs, copy = client(source), ours(store)
  store.cli("eviction", "allkeys-lru")
  follower = Follower(store.cli, url(source))
  follower.wait_for()
  theirs.pipeline().hset("session", "a", 1).pexpire("session", 1500).hset(
    "fields", "a", 1).hpexpire("fields", 1500, "a").set("brief", 1, px=1500).execute()
  wait_for(lambda: copy.dbsize() == 3, PATIENCE, "the keys do not arrive")
  follower.process.send_signal(signal.SIGSTOP)
  theirs.pipeline().expire("session", 1000).hexpire("fields", 1000, "a").execute()
  time.sleep(1.6)
  assert "A live copy from Redis is not finished" in store.cli("status", check=False)
  # The suspension moves with the shards, and is in snapshots.
  store.cli("leave", 2, "--wait")
  store.bounce("g1n1", seconds=0)
  follower.process.send_signal(signal.SIGCONT)
  store.cli.expect(0, "Clients may switch now", "import", url(source), "--cut-over")
  copy = ours(store)
  assert copy.ttl("session") > 900 and copy.httl("fields", "a")[0] > 900
  assert not copy.exists("brief")
  copy.set("brief", 1, px=1)
  wait_for(lambda: copy.dbsize() == 2, PATIENCE, "keys do not expire again")


def test_a_full_cache_stops_the_copy_instead_of_evicting(start_store, source):
  store = start_store(groups=1, routing="proxy", controllers=1, replicas=1, memory_max="64MiB")
  store.cli("eviction", "allkeys-lru")
  follower = Follower(store.cli, url(source))
  follower.wait_for()
  for number in range(800):
    client(source).set(f"key:{number}", "x" * 100_000)
  follower.expect_end(73, "run the same command again")
  assert ours(store).info("stats")["evicted_keys"] == 0
  client(source).flushall()
  store.cli.attempt("import", url(source), "--restart", "--progress=state")
  assert ours(store).dbsize() == 0


def test_flushes_and_functions_are_copied(store, source):
  fill(source, 100)
  follower, theirs = Follower(store.cli, url(source)), client(source)
  follower.wait_for()
  theirs.pipeline().set("before", 1).flushdb().set("after", 1).copy("after", "twin", 5).execute()
  theirs.function_load(LIBRARY.replace("copied", "second").replace("one", "two"))
  theirs.function_delete("copied")
  theirs.execute_command("SET", "after", 2, "IFNE", 5)
  theirs.execute_command("XADD", "log", "KEEPREF", "MINID", "0-1", "*", "a", "keepref")
  theirs.execute_command("XDELEX", "log", "DELREF", "IDS", 1, theirs.xadd("log", {"a": "deleted"}))
  theirs.pipeline().mset({f"many:{number}": 1 for number in range(100)}).execute()
  theirs.eval("for n = 1, 20000 do redis.call('INCR', 'many:' .. n % 100) end", 0)
  assert verify(store, url(source))["compared"] == 104
  assert ours(store).fcall("two", 0) == 1 and len(ours(store).function_list()) == 1
  theirs.flushall()
  assert verify(store, url(source))["compared"] == 0
  store.cli.expect(0, "given up", "import", "--abandon")
  follower.expect_end(0, "has ended the copy")


@pytest.mark.parametrize(("command", "text"), [
  (("XCFGSET", "log", "IDMP-DURATION", 9), 'XCFGSET of the key "log": shardkv does not have'),
  (("XADD", "log", "ACKED", "*", "a", 1), 'XADD of the key "log": ERR'),
  (("GEOSEARCHSTORE", "near", "places", "FROMLONLAT", 1, 1, "BYRADIUS", 9, "km", "COUNT", 1, "ANY"),
   "may choose other members"),
  (("SWAPDB", 0, 1), "cannot copy SWAPDB")], ids=["command", "option", "chance", "swapdb"])
def test_what_cannot_be_copied_stops_the_copy_until_it_is_restarted(store, source, command, text):
  theirs = client(source)
  theirs.xadd("log", {"a": 1}, "1-1")
  theirs.geoadd("places", (1, 1, "a"))
  follower = Follower(store.cli, url(source))
  follower.wait_for()
  theirs.pipeline(transaction=False).incr("n").execute_command(*command).incr("n").execute()
  for _ in range(2):
    follower.expect_end(NO, text)
    assert ours(store).get("n") == b"1"
    follower.start()
  follower.process.wait()
  Follower(store.cli, url(source), "--restart").wait_for()
  assert verify(store, url(source))["different"] == 0


def test_a_key_that_cannot_be_loaded_is_named(store, source):
  client(source).execute_command("VADD", "vectors", "VALUES", 2, 1, 1, "a")
  Follower(store.cli, url(source)).expect_end(NO, 'cannot copy the key "vectors"')


def test_a_key_that_would_land_in_another_database_stops_the_copy(store, source):
  follower = Follower(store.cli, url(source))
  follower.wait_for()
  client(source).set("\0db3\0name", 1)
  follower.expect_end(NO, "a key of another database")
  Follower(store.cli, url(source), "--restart").expect_end(NO, "a key of another database")
  assert ours(store, db=3).dbsize() == 0


def test_a_copy_that_follows_opens_no_more_files(store, source):
  follower, theirs, counts = Follower(store.cli, url(source)), client(source), []
  follower.wait_for()
  for number in range(1, 41):
    theirs.incr("n")
    wait_for(lambda n=number: ours(store).get("n") == b"%d" % n, PATIENCE, "a change is missing")
    counts.append(len(os.listdir(f"/proc/{follower.process.pid}/fd")))
  assert counts[-1] < counts[5] + 10, counts


def test_a_source_that_hangs_is_not_shown_as_up_to_date(store, source):
  follower = Follower(store.cli, url(source))
  follower.wait_for()
  source.signal(signal.SIGSTOP)
  follower.wait_for("the source has been silent")
  source.signal(signal.SIGCONT)


def test_a_lost_backlog_begins_the_copy_again_unless_the_source_has_shrunk(store, start_redis):
  source = start_redis("--repl-diskless-sync", "no", "--repl-backlog-size", "16kb")
  fill(source, 100)
  follower = Follower(store.cli, url(source))
  follower.wait_for()
  follower.process.kill()
  follower.process.wait()
  wait_for(lambda: b"connected_slaves:0" in source.ask("INFO").content, PATIENCE, "it is there")
  client(source).delete("key:7")
  for number in range(50):
    client(source).set(f"more:{number}", "x" * 50_000)
  follower.start()
  follower.wait_for()
  assert "the copy begins again" in follower.said()
  assert verify(store, url(source))["compared"] == 150
  source.kill()
  os.remove(f"{source.folder}/dump.rdb")
  follower.process.kill()
  source.start()
  client(source).incr("visits")
  follower.restart()
  follower.expect_end(NO, "has only 1 key")
  assert ours(store).dbsize() == 149


def test_a_cluster_is_copied_until_a_slot_moves(store, folder, ports):
  servers = [Server(folder, next(ports), *QUICK, cluster_port=next(ports),
                    program=conda.server(conda.REDIS_8)) for _ in range(3)]
  make_cluster(servers)
  theirs = redis.RedisCluster(*servers[0].address)
  for number in range(300):
    theirs.set(f"key:{number}", number)
  owner = next(one for one in servers if one.port == theirs.get_node_from_key("{a}").port)
  with writers(client(owner), tag="{a}"):
    follower = Follower(store.cli, url(servers[1]))
    follower.wait_for()
    follower.restart()
    theirs.delete("key:1", "key:2", "key:3")
    follower.wait_for()
    assert verify(store, url(servers[2]))["compared"] > 297
  other, slot = next(one for one in servers if one is not owner), theirs.keyslot("{a}")
  owner.ask("SET", "{a}moved", 1)
  other.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", owner.ask("CLUSTER", "MYID").content)
  owner.ask("MIGRATE", *other.address, "{a}moved", 0, 5000)
  follower.expect_end(NO, "a slot of the source has begun to move")
  store.cli.expect(UNAVAILABLE, "does not catch up", "import", url(owner), "--cut-over")
  assert owner.ask("SET", "{a}still", 1).content == b"OK"


def test_a_cut_over_that_fails_gives_the_writers_their_setting_back(store, source):
  follower = Follower(store.cli, url(source))
  follower.wait_for()
  source.ask("CONFIG", "SET", "min-replicas-to-write", 1)
  source.ask("ACL", "SETUSER", "default", "-client|pause")
  store.cli.expect(NO, "do not switch", "import", url(source), "--cut-over")
  assert client(source).config_get("min-replicas-to-write") == {"min-replicas-to-write": "1"}
  source.ask("ACL", "SETUSER", "default", "+client|pause")
  # As if an earlier cut-over had died after its last step at the source.
  source.ask("CONFIG", "SET", "min-replicas-to-write", 1000)
  source.ask("ACL", "SETUSER", "copier", "on", ">word", "+@all", "-client|pause")
  store.cli.expect(NO, "do not switch", "import", f"redis://copier:word@{source.endpoint}",
                   "--cut-over")
  assert client(source).set("goes on", 1)


def test_a_replica_can_be_the_source(store, source, start_redis):
  replica = start_redis(*QUICK, "--replicaof", *source.address, package=conda.REDIS_8)
  wait_for(lambda: b"link_status:up" in replica.ask("INFO").content, PATIENCE, "no replica")
  with writers(client(source, db=3)):
    time.sleep(0.3)
    Follower(store.cli, url(replica)).wait_for()
    store.cli.expect(NO, "is a replica", "import", url(replica), "--cut-over")
    store.cli("import", url(source), "--cut-over")
  time.sleep(0.5)
  assert verify(store, url(source))["compared"] > 0


def test_mistakes_and_missing_rights_are_named_and_leave_nothing_behind(store, source, ports):
  source.ask("ACL", "SETUSER", "reader", "on", ">p@ss/word", "+@read")
  source.ask("ACL", "SETUSER", "copier", "on", ">word", "+psync", "+replconf", "+ping")
  source.ask("CONFIG", "SET", "requirepass", "main")
  for code, text, address in (
    (NO, "SHARDKV_SOURCE_PASSWORD", url(source)),
    (NO, "WRONGPASS", f"redis://:other@{source.endpoint}"),
    (NO, "export an RDB file", f"redis://reader:p%40ss/word@{source.endpoint}"),
    (UNAVAILABLE, "Connection refused", f"redis://127.0.0.1:{next(ports)}"),
    (USAGE, "all databases are copied", f"{url(source)}/3"),
    (USAGE, "must begin with", f"http://{source.endpoint}"),
  ):
    store.cli.expect(code, text, "import", address, "--follow", "--progress=state")
  store.cli.expect(NO, "unknown command 'XSYNC'", "import", url(source), "--psync-command=XSYNC",
                   "--progress=state", SHARDKV_SOURCE_PASSWORD="main")
  store.cli.expect(NO, "no unfinished copy", "import", "--abandon")
  pathlib.Path("password").write_text("word\n", encoding="utf-8")
  address = f"redis://copier@{source.endpoint}"
  Follower(store.cli, address, "--source-password-file=password").wait_for()
  store.cli.expect(NO, "NOPERM", "import", address, "--cut-over", SHARDKV_SOURCE_PASSWORD="word")


def test_the_rights_that_the_guide_names_are_enough(store, source):
  page = pathlib.Path(ROOT, "docs/guides/coming-from-redis.md").read_text(encoding="utf-8")
  for line in re.findall(r"(?m)^redis-cli ((?:ACL|CONFIG) [^#\n]*)", page):
    assert source.ask(*shlex.split(line)).content == b"OK"
  fill(source, 100)
  address = f"redis://copier:PASSWORD@{source.endpoint}"
  Follower(store.cli, address).wait_for()
  assert verify(store, address)["compared"] == 101
  source.ask("ACL", "SETUSER", "copier", "-config")
  store.cli.expect(0, "paused for a day", "import", address, "--cut-over")
  with pytest.raises(redis.TimeoutError):
    redis.Redis(*source.address, retry=None, socket_timeout=0.3).set("late", 1)


def test_the_source_may_need_tls_and_a_client_certificate(store, start_redis, folder, ports):
  Command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key.pem", "-out",
          "cert.pem", "-subj", "/CN=source", "-addext", "subjectAltName=IP:127.0.0.1")()
  source = Server(folder, next(ports), *QUICK, "--tls-port", port := next(ports),
                  "--tls-cert-file", folder / "cert.pem", "--tls-key-file", folder / "key.pem",
                  "--tls-ca-cert-file", folder / "cert.pem")
  client(source).mset({f"key:{number}": os.urandom(5000) for number in range(500)})
  address = f"rediss://127.0.0.1:{port}"
  store.cli.expect(NO, "certificate", "import", address, "--progress=state")
  files = ("--source-cacert=cert.pem", "--source-cert=cert.pem", "--source-key=key.pem")
  Follower(store.cli, address, *files).wait_for()
  client(source).set("later", 1)
  store.cli.expect(0, "no difference", "import", address, "--verify", *files)
