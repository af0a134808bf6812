"""Machines that run `shardkv-server start`, each on a loopback address of its own."""

import contextlib
import glob
import os
import pathlib
import shutil
import signal
import time

import pytest

from processes import CLIENT, LUA, PATIENCE, SERVER, wait_for


def test_a_machine_alone_is_a_store(machines):
  machines.start(1, join=None)
  assert machines.ask(1, "SET", "key", "value")
  assert "does not survive the loss of a disk" in machines.log(1)
  SERVER.expect(78, "in use by another process", *machines.words(1, None))
  SERVER.expect(75, "use --redis-listen", *machines.words(2, None),
                f"--redis-listen=127.0.0.1:{machines.base + 399}")
  assert not os.path.exists("m2")

  started = machines.log(1).rpartition("group 1: shardkv-server")[2]
  os.kill(int(started.split("process ")[1].split()[0]), signal.SIGKILL)
  machines.await_line(1, "It is started again")
  assert machines.ask(1, "GET", "key") == b"value"

  machines.cli.expect(1, "has 793.6 MiB for its 1 replica",
                      "machines", "set", "replica-memory", "2GiB")
  machines.cli("machines", "set", "replica-memory", "200", "MiB")
  machines.cli("eviction", "allkeys-lru")
  wait_for(lambda: machines.client(1).info()["maxmemory"] == 200 << 20, PATIENCE, "no new limit")
  machines.cli.expect(1, "cannot move", "machines", "remove", "127.0.0.1")

  shutil.copytree("m1", "m2")
  SERVER.expect(78, "is a copy of", *machines.words(2, None))
  assert machines.end(1, signal.SIGTERM) == 0
  machines.start(1, join=None)
  assert machines.ask(1, "GET", "key") == b"value"
  machines.cli("machines", "--timeout=20s")
  assert machines.log(1).count("machines: replica-memory is") == 1


def test_a_machine_alone_grows_to_three_copies(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.cli.wait_for("no room for 3", "machines", "set", "replicas", "3", succeeds=False)
  assert machines.end(1, signal.SIGTERM) == 0
  # Other machines need another address than the one that it had alone.
  os.rename("m1", "m4")
  machines.start(4, f"--advertise={machines.addresses(4)}", join=None)
  for number in (2, 3):
    machines.start(number, join=(4,))
  machines.cli.wait_for("", "machines", "set", "replace-after", "15s")
  machines.cli.wait_for("add a replica", "machines", "set", "replicas", "3", "--wait")
  machines.cli.wait_for("survives 1 failure", "status", "--check")

  machines.start(5, join=(4,))
  machines.await_line(5, "has joined")
  machines.cli("machines", "pause", "1d")
  removal = machines.cli.start("machines", "remove", "127.0.0.4", "--wait", log="removal.log")
  machines.cli.wait_for("leaving", "machines")
  assert machines.cli.attempt("machines", "pause", "1d", "--wait", "--timeout=2s")[0] == 75
  machines.cli("machines", "keep", "127.0.0.4")
  machines.end(5)
  assert removal.wait(PATIENCE) == 1 and "taken back" in pathlib.Path("removal.log").read_text()

  machines.end(4)
  assert machines.ask(2, "GET", "key") == b"value"
  machines.end(3)
  wait_for(lambda: "lost their majority" in machines.cli.attempt("status")[1], PATIENCE,
           "no diagnosis at a supervisor's port")


def test_a_standby_is_offered_when_all_voters_are_lost(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.cli.wait_for("", "machines", "set", "replace-after", "15s")
  machines.start(2, join=(1,))
  assert machines.ask(2, "GET", "key") == b"value"
  shutil.rmtree(*glob.glob("m1/group-1-*"))
  started = machines.log(1).rpartition("group 1: shardkv-server")[2]
  with contextlib.suppress(ProcessLookupError):
    os.kill(int(started.split("process ")[1].split()[0]), signal.SIGKILL)
  machines.cli.wait_for("stop shardkv on 127.0.0.2", "status")
  machines.end(2, signal.SIGTERM)
  SERVER("recover", "--data", *glob.glob("m2/group-1-*"), "--yes")
  machines.start(2, join=(1,))
  assert machines.ask(2, "GET", "key") == b"value"


def test_a_group_cannot_leave_if_its_data_has_no_room(machines):
  pathlib.Path("reader").write_text("password of the reader\n")
  pathlib.Path("node").write_text("password of the nodes\n")
  pathlib.Path("settings.toml").write_text(
    '[[users]]\nname = "reader"\npassword-file = "reader"\n'
    '[access]\nrequire-login = true\nnode-password-file = "node"\n')
  machines.start(1, "--groups=2", "--cores=4", "--config=settings.toml", join=None)
  cli = machines.cli.plus("--password-file=node")
  reader = machines.cli.plus("--password-file=reader", "--user=reader")
  cli.wait_for("", "put", "key", "value")
  cli("bench", "--mix=put=100", "-r", 1_000, "-d", 80_000, "-n", 4_000)
  cli.wait_for("Done", "machines", "set", "replica-memory", "90MiB")
  # The groups report their sizes once a second.
  wait_for(lambda: "do not fit" in reader.attempt("machines", "set", "groups", "1", "--dry-run")[1],
           PATIENCE, "one group is allowed")
  assert "right to administer" in reader.attempt("machines", "resume")[1]
  for words in (["--dry-run"], []):
    assert "do not fit into 1 group" in cli.attempt("leave", 2, *words)[1]


@pytest.mark.parametrize("code, text, words", [
  (64, "--node-password-file", ["--join=a,b,c"]),
  (64, "twice", ["--join=127.0.0.1, 127.0.0.1:7100"]),
  (64, "must be odd", ["--join=127.0.0.1,127.0.0.2", "--replicas=2"]),
  (64, "--cluster-id needs --join", ["--cluster-id=00000000000000a1"]),
  (64, "needs for something else", ["--redis-listen=127.0.0.1:7111"]),
  (78, "too little memory", ["--memory-max=100MiB"]),
  (78, "no folder of a replica", ["--adopt"]),
])
def test_wrong_options_change_nothing(folder, code, text, words):
  SERVER.expect(code, text, "start", "--data=data", *words)
  assert not os.path.exists("data")


def test_the_node_password_changes_in_place(machines):
  password = pathlib.Path("node")
  password.write_text("the old password\n")
  logins = ["--require-login", "--node-password-file=node"]
  cli = machines.cli.plus("--password-file=node")
  for number in (1, 2, 3):
    machines.start(number, *logins)
  cli.wait_for("", "status", "--check")
  password.write_text("the new password\n")
  cli.wait_for("node password has changed", "status")
  for number in (1, 2, 3):
    machines.await_line(number, "node password has changed")
  for number in (1, 2, 3):
    machines.end(number, signal.SIGTERM)
    machines.start(number, *logins)
    # The next restart leaves no majority unless the others reach this machine.
    cli.wait_for("", "put", "key", number)
    assert machines.ask(number, "GET", "key") == b"%d" % number
  cli.wait_for("", "status", "--check")


@pytest.mark.needs(LUA)
def test_a_pause_waits_for_the_writes_at_all_replicas_of_a_machine(machines):
  machines.start(1, "--groups=2", "--cores=4", join=None)
  script = "for _ = 1, 20000 do redis.call('incr', KEYS[1]) end"
  machines.ask(1, "SET", "count", 0)
  # Connections are spread over the replicas.
  for _ in range(8):
    client, writer = machines.client(1), machines.client(1).connection_pool.make_connection()
    client.ping()
    writer.send_command("EVAL", script, 1, "count")
    client.client_pause(600_000, all=False)
    before = client.get("count")
    time.sleep(0.3)
    assert client.get("count") == before
    client.client_unpause()
    assert writer.read_response() is None


def test_a_wait_does_not_deny_the_change_when_the_controllers_fall_silent(start_store):
  store = start_store(controllers=1)
  store.cli("bench", "--mix=put=100", "-r", 200, "-d", 10_000, "-n", 1_000)
  store.cli("move-rate", "64KiB")
  leaving = store.cli.start("leave", 2, "--wait", "--timeout=3s", log="leave.log")
  store.cli.wait_for(" moving; ", "status")
  store.kill("c1")
  assert leaving.wait(PATIENCE) != 0
  assert "the change is made" in pathlib.Path("leave.log").read_text()


def test_machines_that_disagree_found_nothing(machines):
  for name in ("one", "other"):
    pathlib.Path(name).write_text(f"password {name}\n")
  logins = ["--require-login", "--node-password-file=one"]
  machines.start(1, *logins)
  machines.start(2, *logins)
  machines.start(3, *logins, "--groups=2")
  machines.await_line(1, "with the same --groups: it has 2, and this machine 1")
  SERVER.expect(78, "same node password", *machines.words(4), "--node-password-file=other")
  for number in (5, 6):
    machines.start(number, join=None)
    machines.ask(number, "PING")
  SERVER.expect(78, "names two clusters", *machines.words(4, (5, 6)))
  assert "founds" not in machines.log(1) + machines.log(2) + machines.log(3)


def test_replicas_made_by_hand_are_adopted(machines):
  controller, replica = (f"127.0.0.1:{machines.base + offset}" for offset in (20, 30))
  os.mkdir("m1")
  SERVER("init", "--data=m1/c", "--cluster=shop", "--group=0", f"--members={controller}")
  SERVER("init", "--data=m1/g1", "--cluster=shop", "--group=1",
         f"--members={replica}+{machines.base + 31}")
  old = [SERVER.start("run", f"--data=m1/{name}", f"--controllers={controller}", log=f"{name}.log")
         for name in ("c", "g1")]
  by_hand = CLIENT.plus("--endpoints", controller)
  by_hand("join", f"1={replica}", "--wait", "--timeout=60s")
  by_hand("put", "key", "value")
  SERVER.expect(78, "add --adopt", *machines.words(1, None))
  SERVER.expect(75, "stop it first", *machines.words(1, None), "--adopt")
  for process in old:
    process.terminate()
    assert process.wait(PATIENCE) == 0
  machines.start(1, "--adopt", join=None)
  machines.cli.wait_for("repair nothing yet", "machines")
  machines.cli.wait_for("Done", "machines", "manage")
  machines.start(2, join=(1,))
  machines.cli.wait_for("", "machines", "set", "replace-after", "15s")
  machines.cli.wait_for("move a replica", "machines", "remove", "127.0.0.1", "--wait")
  assert machines.ask(2, "GET", "key") == b"value"
