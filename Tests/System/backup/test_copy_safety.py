"""A live copy harms neither its source nor a copy that runs, takes what Valkey sends, and tells the
truth about differences."""

import hashlib
import http.client
import json
import random
import re
import signal
import urllib.parse

import pytest
import redis

import conda
from load import Load
from processes import PATIENCE, Command, is_listening, wait_for
from sources import QUICK, Follower, client, ours, url, verify

NO, USAGE, UNAVAILABLE = 1, 64, 69
RECORD = "\0db16\0live-copy"
SMALL = {"routing": "proxy", "controllers": 1, "replicas": 1, "groups": 1, "shards": 4}


@pytest.fixture
def store(start_store):
  return start_store(**SMALL)


@pytest.fixture
def source(start_redis):
  return start_redis(*QUICK, package=conda.REDIS_8)


def follow(store, address):
  follower = Follower(store.cli, address)
  follower.wait_for()
  return follower


def start_replica(start_redis, master):
  replica = start_redis(*QUICK, "--replicaof", *master.address, package=conda.REDIS_8)
  wait_for(lambda: b"link_status:up" in replica.ask("INFO").content, PATIENCE, "no replica")
  return replica


def test_failover_passes_over_the_copy(store, source, start_redis):
  follow(store, url(source))
  replica, theirs = start_replica(start_redis, source), client(source)
  assert theirs.pipeline(transaction=False).set("a", 1).wait(2, 0).execute() == [True, 2]
  theirs.execute_command("FAILOVER")
  wait_for(lambda: b"role:master" in replica.ask("INFO").content, PATIENCE, "no new master")
  client(replica).set("a", 2)
  wait_for(lambda: ours(store).get("a") == b"2", PATIENCE, "the copy does not go on")


@pytest.mark.parametrize("reconnects", [False, True])
def test_shutdown_does_not_wait_for_the_copy(store, source, start_redis, reconnects):
  """A paused replica delays the shutdown, so that the copy can connect in the middle of it."""
  theirs, replica = client(source), start_replica(start_redis, source)
  theirs.config_set("shutdown-timeout", 1000, "repl-timeout", 1000)
  follower = follow(store, url(source))
  replica.signal(signal.SIGSTOP)
  theirs.set("a", 1)
  source.signal(signal.SIGTERM)

  def is_acknowledged():
    facts = theirs.info("replication")
    return facts.get("slave1", {}).get("offset") == facts["master_repl_offset"]

  wait_for(is_acknowledged, PATIENCE, "no exact acknowledgement")
  if reconnects:
    follower.restart()
    follower.wait_for()
    wait_for(is_acknowledged, PATIENCE, "no exact acknowledgement on the new connection")
  replica.signal(signal.SIGCONT)
  source.process.wait(PATIENCE)


def test_refused_commands_change_neither_the_source_nor_the_copy(
    start_store, start_redis, source, folder):
  (folder / "users.toml").write_text("".join(
    f'[[users]]\nname = "{name}"\nright = "{name}"\n'
    f'password-hash = "{hashlib.sha256(name.encode()).hexdigest()}"\n'
    for name in ("write", "administer")))
  store = start_store(**SMALL, config=str(folder / "users.toml"), require_login="true",
                      node_password="of-the-nodes", user="administer", password="administer")
  writer, theirs = {"SHARDKV_USER": "write", "SHARDKV_PASSWORD": "write"}, client(source)
  source.ask("CONFIG", "SET", "min-replicas-max-lag", 0, "min-replicas-to-write", 2)
  source.ask("ACL", "SETUSER", "reader", "on", ">word", "+@read")
  settings, follower = theirs.config_get("min-replicas-*"), follow(store, url(source))
  again = store.cli.plus("import", "--follow", "--progress=state")
  again.expect(USAGE, "administer", url(source), **writer)
  again.expect(NO, "NOPERM", f"redis://reader:word@{source.endpoint}", "--restart")
  again.expect(USAGE, "cannot continue", url(start_redis(*QUICK)))
  assert theirs.set("a", 0) and verify(store, url(source))["compared"] == 1
  store.cli.expect(USAGE, "takes writes as before", "import", url(source), "--cut-over", **writer)
  assert theirs.set("a", 1) and theirs.config_get("min-replicas-*") == settings
  # What a cut-over leaves behind if it is killed.
  source.ask("CONFIG", "SET", "min-replicas-max-lag", 1_000_000, "min-replicas-to-write", 1002)
  source.ask("ACL", "SETUSER", "reader", "+@all", "-client|pause")
  store.cli.expect(NO, "as before", "import", f"redis://reader:word@{source.endpoint}",
                   "--cut-over")
  assert theirs.config_get("min-replicas-*") == settings
  said = store.cli.expect(0, "Clients may switch", "import", url(source), "--cut-over")
  follower.expect_end(0, "has ended the copy")
  with pytest.raises(redis.ResponseError, match="NOREPLICAS"):
    theirs.eval("redis.call('SET', 'late', 1)", 0)
  store.cli.expect(NO, "refuses writes until", "import", url(source), "--cut-over")
  for command in re.findall("'(CONFIG SET .*?)'", said):
    source.ask(*command.split())
  assert theirs.config_get("min-replicas-*") == settings


def test_scripts_of_redis_6_cannot_write_after_the_cut_over(store, ports):
  port = next(ports)
  Command(conda.server(conda.REDIS_6), "--port", port, "--bind", "127.0.0.1").start(log="6.log")
  wait_for(lambda: is_listening(port), PATIENCE, "no redis-server")
  follow(store, address := f"redis://127.0.0.1:{port}")
  store.cli("import", address, "--cut-over")
  with pytest.raises(redis.TimeoutError):
    redis.Redis("127.0.0.1", port, retry=None, socket_timeout=0.3).eval(
      "redis.call('SET', 'late', 1)", 0)
  assert redis.Redis("127.0.0.1", port).dbsize() == 0


def test_the_options_of_valkey_are_copied(start_store, start_redis, seed):
  store, source = start_store(**SMALL | {"groups": 2}), start_redis(*QUICK, package=conda.VALKEY_9)
  theirs, chance = client(source), random.Random(seed)
  follow(store, url(source))
  theirs.function_load("#!lua name=v\nserver.register_function('fill', function() for n = 1, 500 "
                       "do server.call('XADD', 'log', '*', 'n', n) end end)")
  for line in (
    "FCALL fill 0", "XADD log MAXLEN ~ 9 LIMIT 100 * limit 1", "XTRIM log MAXLEN ~ 9 LIMIT 200",
    "HSET h a 1 b 2 c 3 d 4", "HEXPIRE h 2000 FIELDS 1 a", "HEXPIRE h 3000 XX GT FIELDS 2 a b",
    "HEXPIRE h 1000 XX LT FIELDS 2 a b", "HEXPIREAT h 253402300799 FIELDS 1 c", "HINCRBY h c 1",
    f"HPEXPIREAT h {2**63 - 1} FIELDS 1 d", "COPY h a", "COPY h b",
  ):
    theirs.execute_command(*line.split())

  def point(east):
    return east + chance.uniform(-9, 9), east / 3 + chance.uniform(-9, 9)

  polygons = []
  for east in (-170, -60, 0, 110):
    theirs.geoadd("places", [word for n in range(50) for word in (*point(east), f"{east}:{n}")])
    polygons.append(("places", "BYPOLYGON", 7, *(word for _ in range(7) for word in point(east))))
    source.ask("GEOSEARCHSTORE", f"inside:{east}", *polygons[-1], "COUNT", 5)
  assert verify(store, url(source))["changing"] == 0
  for polygon in polygons:
    search = ("GEOSEARCH", *polygon, "ASC", "WITHDIST")
    assert store.connect().ask(*search) == source.ask(*search)
  assert ours(store).eval("return server.call('XLEN', 'log')", 0) == theirs.xlen("log")


def test_a_full_output_buffer_stops_the_copy(store, source):
  theirs = client(source)
  # The snapshot would take 100 s, and the source ends it when it next has bytes to send.
  source.ask("DEBUG", "POPULATE", 1000, "key", 20_000)
  source.ask("CONFIG", "SET", "rdb-key-save-delay", 100_000, "rdbcompression", "no")
  source.ask("CONFIG", "SET", "repl-backlog-size", "16kb",
             "client-output-buffer-limit", "replica 64kb 0 0")
  follower = Follower(store.cli, url(source))
  wait_for(lambda: theirs.set("a", "x" * 100_000) and follower.process.poll() is not None,
           PATIENCE, "the copy does not stop")
  follower.expect_end(NO, "client-output-buffer-limit")


def test_verify_refuses_a_replica_without_its_master(store, source, start_redis):
  replica = start_replica(start_redis, source)
  # A password that is still set for another server does no harm.
  store.cli("import", url(replica), "--verify", SHARDKV_SOURCE_PASSWORD="other")
  source.kill()
  wait_for(lambda: b"link_status:down" in replica.ask("INFO").content, PATIENCE, "it is up")
  store.cli.expect(UNAVAILABLE, "link to its master is down", "import", url(replica), "--verify")


def test_verify_compares_keys_above_64_mib(store, source):
  for side in (client(source), ours(store)):
    for number in range(65):
      side.rpush("large", bytes([number]) * (1 << 20))
  assert verify(store, url(source))["changing"] == 0
  ours(store).lset("large", 64, "other")
  assert verify(store, url(source), NO)["different"] == 1


def test_clients_cannot_write_the_record(store):
  copy = ours(store)
  for write in (lambda: copy.set(RECORD, 1), lambda: copy.sort("a", store=RECORD),
                lambda: copy.pipeline().delete("a", RECORD).execute(),
                lambda: copy.eval("redis.call('SET', ARGV[1], 1)", 0, RECORD)):
    with pytest.raises(redis.ResponseError, match="reserved"):
      write()
  for request in (("PUT", f"/v1/kv/{urllib.parse.quote(RECORD)}?ttl=1h", "1"),
                  ("POST", "/v1/transactions", json.dumps({"do": [["SET", RECORD, "1"]]}))):
    connection = http.client.HTTPConnection(*store.http_address("g1n1"), timeout=PATIENCE)
    connection.request(*request, {"Content-Type": "application/json"})
    assert b"reserved" in connection.getresponse().read()
    connection.close()
  assert not copy.exists(RECORD)


def test_no_mistake_prints_the_password(store, start_redis):
  place = start_redis("--rename-command", "AUTH", "LOGIN").endpoint
  whole = f"redis://ann:s3cret@{place}"
  for words in (
    ("import", f"redis:/ann:s3cret@{place}"), ("import", f"redis//:s3cret@{place}"),
    ("import", f"ann:s3cret@{place}"), ("import", f"{place},password=s3cret"), ("import", whole),
    (whole,), ("import", f"--follow{whole}"), ("restore", whole), ("import", "--timeout", whole),
  ):
    code, said = store.cli.attempt(*words)
    assert code != 0 and "s3cret" not in said


def test_a_flushed_copy_passes_neither_verification_nor_cut_over(store, source):
  theirs = client(source)
  theirs.set("counter", 1)
  with Load(lambda: theirs.incr("counter"), pause=0.001):
    assert verify(store, url(source), NO)["different"] == 1
  follow(store, url(source))
  ours(store).flushdb()
  store.patient.expect(NO, "the cluster only 0", "import", url(source), "--cut-over")
  assert theirs.set("still", "writable")


def test_functions_may_move_between_restored_libraries(store, source):
  def load(functions):
    for name, function in zip("ab", functions, strict=True):
      theirs.function_load(
        f"#!lua name={name}\nredis.register_function('{function}', function() return '{name}' end)")

  theirs = client(source)
  load("fg")
  payload = theirs.function_dump()
  theirs.function_flush()
  load("gf")
  follow(store, url(source))
  theirs.function_restore(payload, "REPLACE")
  verify(store, url(source))
  assert ours(store).fcall("f", 0) == b"a"


def test_a_slow_copy_leaves_a_cluster_alone_that_has_got_keys(store, source):
  source.ask("SET", "key", "old")
  source.ask("CONFIG", "SET", "repl-diskless-sync-delay", 1000)
  follower = Follower(store.cli, url(source))
  wait_for(lambda: b"wait_bgsave" in source.ask("INFO").content, PATIENCE, "it does not connect")
  ours(store).set("key", "new")
  source.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
  follower.expect_end(NO, "needs an empty cluster")
  assert ours(store).get("key") == b"new"
