"""A cluster of scripts/cluster.sh through its life, with the commands that operators use."""

import pathlib
import re
import shutil
import signal
import subprocess

import pytest

from processes import PATIENCE, SERVER, is_listening, wait_for
from resp import Connection

KEYS = [f"key{number}" for number in range(50)]


def write_all(store, text):
  for key in KEYS:
    store.patient("append", key, text)


def read_all(store):
  return {store.patient("get", key) for key in KEYS}


def start_with_snapshots(start_store):
  store = start_store(snapshot_bytes="65536")
  for key in (store.tag_of(1), store.tag_of(2)) * 2:
    store.patient("put", key, "0" * 80_000)
  return store


@pytest.mark.slow
def test_data_survives_kills_pauses_and_changes_of_groups(start_store):
  store = start_with_snapshots(start_store)
  write_all(store, "a")
  store.cli.wait_for(
    "Every group survives 1 failure.", "status", "--check", "--endpoints", store.peer("c1"))
  store.control("kill", "g1n1", "g2n2")
  write_all(store, "b")
  store.control("start", "g1n1", "g2n2")
  assert read_all(store) == {"ab"}
  store.control("stop", "g1n2")
  write_all(store, "c")
  store.control("cont", "g1n2")
  store.control("add-group")
  assert read_all(store) == {"abc"}
  write_all(store, "d")
  store.control("remove-group", 1)
  assert read_all(store) == {"abcd"}
  store.control("down")
  store.control("up", "--detach")
  assert read_all(store) == {"abcd"}
  store.start(groups=1, replicas=1, controllers=1, shards=8)
  assert "8 shards" in store.control("cli", "query")


def test_import_brings_back_what_was_exported(start_store):
  store = start_store()
  cli = store.patient
  write_all(store, "a")
  assert cli("incr", "visits", 3) == "3\n"
  cli.expect(1, "not an integer", "incr", "key0")
  assert cli("expire", "visits", "1h") == "OK\n"
  cli("export", "keys")
  cli("delete", "key7")
  cli("put", "key8", "changed")
  cli("persist", "visits")
  cli.expect(0, f"{len(KEYS) + 1} keys imported", "import", "keys")
  assert read_all(store) == {"a"}
  assert cli("export") == pathlib.Path("keys").read_text()
  cli.expect(65, "line 1: ", "import", given='{"key":"a"}\n')


def test_leases_that_are_too_short_are_refused():
  SERVER.expect(64, "a lease would end after",
                "run", "--data", "none", "--read-lease", "--clock-drift-max", 1000)


def test_folders_and_snapshots_can_be_inspected_while_nodes_run(start_store):
  store = start_with_snapshots(start_store)
  folders = [pathlib.Path(store.data(node)) for node in ("c1", "g1n1", "g1n2", "g2n1")]

  # A node writes a snapshot in the background, and deletes the one before it.
  def has_readable_snapshot():
    for path in (path for folder in folders for path in folder.glob("snap-*[0-9a-f]")):
      verified, shown = (SERVER.attempt("snapshot", verb, path) for verb in ("verify", "inspect"))
      if verified[0] == shown[0] == 0:
        return "its state can be restored" in verified[1] and "configuration" in shown[1]
    return False

  wait_for(has_readable_snapshot, PATIENCE, "no node has a readable snapshot")
  for folder in folders:
    SERVER.expect(0, ": sound", "journal", "verify", folder)
    SERVER.expect(0, "in use by process", "journal", "inspect", folder)
  SERVER.expect(66, "contains no replica", "journal", "verify", folders[1].parent)
  SERVER.expect(66, "No such file", "journal", "inspect", "none")
  SERVER.expect(64, "use inspect or verify", "snapshot", "show", "none")

  store.control("down")
  segment = min(pathlib.Path(shutil.copytree(folders[1], "copy")).glob("wal-*.log"))
  with segment.open("r+b") as file:
    file.seek(200)
    byte = file.read(1)[0]
    file.seek(200)
    file.write(bytes([byte ^ 1]))
  SERVER.expect(65, f"{segment.name}, byte ", "journal", "verify", "copy")
  SERVER.expect(65, "damaged at byte", "snapshot", "verify", segment)


def test_a_node_starts_while_its_killed_process_is_still_exiting(start_store):
  store = start_store(groups=1)
  store.control("kill", "g1n1")
  with subprocess.Popen(["sleep", "2"]) as process:
    begin = pathlib.Path(f"/proc/{process.pid}/stat").read_text().split()[21]
    for name in ("pid", "ending"):
      pathlib.Path(store.folder, "g1n1", name).write_text(f"{process.pid} {begin}\n")
    store.control("start", "g1n1")
  assert re.search("g1n1.*up", store.control("status"))


def test_changes_that_cannot_be_made_are_refused(start_store):
  store = start_store()
  store.patient.expect(1, "it is now 1, not 0", "move", 0, 2, "--expect", 0)
  store.control("kill", "g1n1", "g1n2")
  # These wait for the lost replicas as long as --timeout says.
  cli = store.cli.plus("--timeout", "8s")
  cli.expect(1, "group 1, which has the data of", "leave", 1)
  cli.expect(1, "group 1, which is to get", "move", 63, 1)
  cli.expect(69, "Group 1 has lost its majority", "status", "--check")
  store.control("start", "g1n1", "g1n2")
  store.patient("health")


def test_import_counts_keys_and_not_commands(start_store):
  store = start_store(groups=1, controllers=1)
  # The set is stored before its later members arrive.
  lines = ["DEL set", "SADD set a", *(f"SET k{number} v" for number in range(40)),
           "EXPIRE k1 1000", "SADD set b", "SADD set c"]
  text = "".join(
    f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
    for words in map(str.split, lines))
  store.patient.expect(0, "41 keys imported", "import", given=text)


@pytest.mark.parametrize("number, code", [(signal.SIGTERM, 0), (signal.SIGHUP, 130)])
def test_only_sigterm_is_a_regular_end_of_a_local_cluster(start_store, number, code):
  store = start_store(groups=1, controllers=1)
  process = store.control.start("up", log="up.log")
  wait_for(lambda: "Ctrl-C stops" in pathlib.Path("up.log").read_text(), 60, "it does not attach")
  process.send_signal(number)
  assert process.wait(60) == code
  assert not is_listening(store.port("g1n1"))


def test_redis_clients_learn_that_no_group_has_joined(ports):
  controller, replica, port = (next(ports) for _ in range(3))
  for group, own, more in ((0, controller, ""), (1, replica, f"+{port}")):
    SERVER.start(
      "run", "--create", f"--data=data{group}", "--cluster=shop", f"--group={group}",
      f"--members=127.0.0.1:{own}{more}", f"--self=127.0.0.1:{own}", "--redis-routing=proxy",
      f"--controllers=127.0.0.1:{controller}", log=f"{group}.log")
  wait_for(lambda: is_listening(port), 60, "no Redis port")
  assert b"no group that has joined" in Connection(("127.0.0.1", port)).ask("GET", "a").content
