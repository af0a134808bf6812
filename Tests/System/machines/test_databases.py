"""Clusters with `--mapping databases`: where the databases are, what fits, and what moves."""

import json
import signal
import threading
import time

import pytest

from processes import CLIENT, PATIENCE, Command, wait_for

VALUE = b"v" * 1000


def start(machines, number, memory, mapping="databases"):
  """A machine of its own with two groups. Returns its command line."""
  machines.start(number, "--groups=2", "--cores=4", f"--mapping={mapping}",
                 f"--memory-max={memory}", join=None)
  cli = CLIENT.plus("--endpoints", machines.addresses(number))

  def is_complete():
    code, said = cli.attempt("status", "--json")
    status = json.loads(said) if code == 0 else {"owners": []}
    return set(status["owners"] or []) == {1, 2} and not status["moves"]

  wait_for(is_complete, PATIENCE, lambda: machines.log(number))
  wait_for(lambda: machines.log(number).count("accepts the machine's clients") == 2, PATIENCE,
           lambda: machines.log(number))
  machines.ask(number, "SELECT", 1)
  return cli


def connect(machines, number, database):
  client = machines.client(number)
  client.connection_pool.connection_kwargs["db"] = database
  return client


def fill(client, mebibytes):
  for batch in range(mebibytes):
    client.mset({f"key:{batch}:{number}": VALUE for number in range(1024)})


def place(cli, database):
  return json.loads(cli("status", "--json"))["databases"][database - 1]


def test_a_database_moves_while_it_is_used(machines, size):
  """The long form moves 2 GiB, and prints the longest wait of a request."""
  mebibytes = size(20, 2048)
  cli = start(machines, 1, size("1GiB", "12GiB"))
  client = connect(machines, 1, 3)
  fill(client, mebibytes)
  before = place(cli, 3)
  assert before["shardBytes"] > mebibytes * 10**6 and not before["outgrowsGroup"]
  assert "1, 3 (" in cli("status")
  waits, is_done = [], threading.Event()

  def use():
    while not is_done.is_set():
      begin = time.monotonic()
      assert client.incr("count") == len(waits) + 1
      waits.append(time.monotonic() - begin)

  user = threading.Thread(target=use)
  user.start()
  cli("move", before["shard"], 3 - before["group"], "--wait", "--timeout=30m")
  assert user.is_alive()
  is_done.set()
  user.join()
  assert place(cli, 3)["group"] != before["group"]
  assert client.eval("return redis.call('DBSIZE')", 0) == 1024 * mebibytes + 1
  print(f"\n{mebibytes} MiB, {len(waits):,} requests, the longest took {1000 * max(waits):.0f} ms")


def test_a_database_that_cannot_fit_is_named(machines):
  source = start(machines, 1, "1GiB", "slots")
  fill(connect(machines, 1, 2), 70)
  fill(connect(machines, 1, 5), 200)
  source("backup", "saved")
  machines.end(1, signal.SIGTERM)
  target = start(machines, 2, "512MiB")
  target.expect(1, "database 5 needs at least", "restore", "saved")
  assert connect(machines, 2, 2).dbsize() == 0
  target("restore", "saved", "--database=2")
  assert connect(machines, 2, 2).dbsize() == 70 * 1024

  def grows():
    said = target.attempt("status")[1]
    connect(machines, 2, 2).set(f"more:{time.monotonic()}", VALUE * 2000)
    return "Database 2 outgrows group" in said

  wait_for(grows, PATIENCE, lambda: target("status"))


def test_keys_that_have_expired_need_no_room(machines):
  source = start(machines, 1, "1GiB", "slots")
  client = connect(machines, 1, 5)
  client.set("lasting", 1)
  for number in range(100):
    client.set(number, VALUE * 1000, ex=1000)
  client.eval("for number = 0, 99 do redis.call('EXPIRE', number, 5) end", 0)
  source("backup", "saved")
  wait_for(lambda: client.dbsize() == 1, PATIENCE, client.dbsize)
  machines.end(1, signal.SIGTERM)
  start(machines, 2, "320MiB")("restore", "saved")
  assert connect(machines, 2, 5).dbsize() == 1


def test_a_mapping_that_comes_too_late_is_named(machines):
  start(machines, 1, "1GiB", "slots")
  machines.end(1, signal.SIGTERM)
  machines.start(1, "--cores=4", "--mapping=databases", "--memory-max=1GiB", join=None)
  wait_for(lambda: "--mapping has no effect" in machines.log(1), PATIENCE, lambda: machines.log(1))


def test_a_large_database_moves_and_a_cache_outgrows_nothing(machines):
  cli = start(machines, 1, "512MiB")
  client = connect(machines, 1, 3)
  for number in range(10_000):
    client.set(number, VALUE * 10)
  before = place(cli, 3)
  cli("move", before["shard"], 3 - before["group"], "--wait")
  cli("eviction", "allkeys-lru", "--database=3")
  fill(client, 150)
  assert not place(cli, 3)["outgrowsGroup"]


@pytest.mark.parametrize("release", ["9107b20"])
def test_released_programs_reach_database_zero_and_get_no_replica(machines, old_programs):
  cli = start(machines, 1, "1GiB")
  old = Command(f"{old_programs}/shardkv-cli", "--endpoints", f"127.0.0.1:{machines.base + 1}")
  for number in range(8):
    old("put", f"key{number}", number)
    assert machines.ask(1, "GET", f"key{number}") == str(number).encode()
  address = f"127.0.0.1:{machines.base + 50}"
  server = Command(f"{old_programs}/shardkv-server")
  cluster = json.loads(cli("status", "--json"))["cluster"]
  server("init", "--data=old", "--group=3", f"--cluster-id={cluster}", f"--group-id={3:016x}",
         f"--replica-id={4:016x}", f"--members={4:016x}={address}")
  server.start("run", "--data=old", f"--controllers=127.0.0.1:{machines.base + 1}", log="old.log")
  wait_for(lambda: "upgrade the node that calls" in machines.log(1), PATIENCE,
           lambda: machines.log(1))
  assert 3 not in [group["group"] for group in json.loads(cli("status", "--json"))["groups"]]
