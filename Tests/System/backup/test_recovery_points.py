"""What an operator does with backups: goes back in time, restores a part, compares, uploads."""

import fcntl
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

import pytest

import conda
from namespace import etcd_keys, put_etcd_keys, revision
from processes import LUA, PATIENCE, ROOT, Command, run, wait_for
from resp import request
from sources import LIBRARY, QUICK, Follower, ours, url


@pytest.fixture
def store(start_store):
  return start_store(routing="proxy", controllers=1, groups=1, replicas=1, shards=4)


def restore(store):
  return store.patient.plus("restore", "--progress=state")


def test_the_state_before_a_flush_is_restored(store):
  client = ours(store)
  for day in ("monday", "tuesday"):
    client.set(day, 1)
    store.patient("backup", "week", "--incremental")
    time.sleep(1)
  client.flushall()
  store.patient.expect(0, "most keys have gone", "backup", "week", "--incremental")
  times = re.findall(r"\S+\dZ", store.cli("backup", "list", "week"))
  assert len(times) == 3
  advice = re.search(r"--until (\S+)'", restore(store).expect(0, "most keys have gone", "week"))[1]
  restore(store).expect(1, "name an earlier folder", "week", "--until", "2020-01-01 00:00Z")
  restore(store).expect(64, "+02:00", "week", "--until", times[0][:-1], TZ="EET-2")
  run("tar", "-cf", "week.tar", "week")
  pathlib.Path("week/incremental-0002/manifest.json").write_text("damaged")
  for count, *words in ((1, "week", "--until", times[0]), (2, "week.tar", "--until", times[1]),
                        (2, "week.tar", "--until", advice), (2, "week/incremental-0001/")):
    client.flushall()
    restore(store)(*words)
    assert client.dbsize() == count
  # A lost increment, and an upload that has stopped before the manifests.
  for number, *options in ((1, "--skip-damaged"), (2,)):
    os.remove(f"week/incremental-000{number}/manifest.json")
    client.flushall()
    restore(store).expect(0, "Restoring the one before", "week", *options)
    assert client.keys() == [b"monday"]


def test_one_database_is_restored(store):
  clients = [ours(store, db=number) for number in (0, 1, 10)]
  for client in clients:
    client.mset({"job:1": "old", "other": "old"})
  put_etcd_keys(store, {"/key": b"old"})
  store.patient("backup", "backup")
  put_etcd_keys(store, {"/key": b"new"})
  clients[0].flushall()
  namespace, first = etcd_keys(store), revision(store)
  command = restore(store).plus("backup")
  for words, counts in (("--database 1 --prefix job:", [0, 1, 0]), ("--database 1", [0, 2, 0]),
                        ("--database 0 --overwrite", [2, 2, 0])):
    assert "Warning" not in command.expect(0, "restored in", *words.split())
    assert [client.dbsize() for client in clients] == counts
  assert etcd_keys(store) == namespace
  clients[1].set("other", "new")
  command.expect(0, "2 existing keys kept", "--database", 1)
  command("--database", 1, "--overwrite")
  assert clients[1].get("other") == b"old"
  # A jump of the revision would end the locks and watches of other applications.
  command("--prefix", "job:")
  assert revision(store) == first
  command("--prefix", "")
  assert revision(store) > first + 2**31
  for words in ("--database 16", "--database 1 --database 2", "--database 1 --only-namespace a"):
    command.expect(64, "database", *words.split())


def test_a_filter_that_matches_nothing_is_reported(store):
  ours(store, db=3).set("job:1", 1)
  store.patient("backup", "backup")
  command = restore(store).plus("backup")
  said = command.expect(0, 'no key with the prefix "job:" in database 0', "--prefix", "job:")
  assert "keys with that prefix: 3. Choose one with --database" in said
  assert "have keys: 3." in command.expect(0, "no key in database 2", "--database", 2)
  assert "Choose" not in command.expect(0, "no key with", "--database", 3, "--prefix", "none")
  shards = json.loads(pathlib.Path("backup/manifest.json").read_text())["shards"]
  empty = [shard["keys"] for shard in shards].index(0)
  command.expect(0, f"no key in the shards {empty}", "--only-shards", empty)
  store.patient.expect(0, 'no key with the prefix "job:"', "export", "--prefix", "job:", "keys")
  store.patient.expect(0, "no key in database 2", "export", "--database", 2)


def test_data_of_several_moments_is_named(store):
  ours(store).mset({"a:1": 1, "a:2": 1})
  store.patient("backup", "whole")
  store.patient("backup", "torn", "--shard-by-shard")
  for is_named, words in (
      (True, "backup verify torn"), (False, "backup verify whole"),
      (True, "restore torn --prefix a --progress=state"),
      (False, "restore whole --prefix a --progress=state"),
      (True, "export --prefix a keys"), (True, "export --database 0 keys"), (True, "export"),
      (False, "export keys"), (False, "export keys.rdb")):
    said = store.patient.expect(0, "", *words.split())
    assert ("does not show one moment" in said) == is_named, words


def test_two_exports_do_not_share_a_file(store):
  with open("dump.rdb.partial", "wb") as first:
    fcntl.flock(first, fcntl.LOCK_EX)
    store.patient.expect(1, "another command is writing", "export", "dump.rdb")
  store.patient("export", "dump.rdb")


def test_an_export_to_a_file_shows_one_moment(store):
  client, keys = ours(store), range(200)
  client.mset(dict.fromkeys(keys, 0))
  process, count = store.patient.start("export", "keys.jsonl"), 0
  while process.poll() is None:
    client.mset(dict.fromkeys(keys, count := count + 1))
  lines = pathlib.Path("keys.jsonl").read_text().splitlines()
  assert (process.returncode, len(lines)) == (0, len(keys))
  assert len({json.loads(line)["value"] for line in lines}) == 1


def test_a_command_that_is_too_long_for_an_import_is_not_skipped(store):
  fields = [word for number in range(64) for word in (b"%d" % number, b"x" * (1 << 20))]
  pathlib.Path("long.resp").write_bytes(request(b"HSET", b"key", *fields))
  store.patient.expect(65, "import an RDB file", "import", "long.resp")


def test_an_interrupted_restore_begins_again_after_a_flush(store):
  client = ours(store)
  client.mset(dict.fromkeys(range(500), "v" * 16_000))
  store.patient("backup", "backup")
  client.flushall()
  command = restore(store).plus("backup", "--prefix", "", "--overwrite")
  process = command.start("--rate", "100KiB")
  wait_for(client.dbsize, PATIENCE, "nothing is restored")
  process.send_signal(signal.SIGINT)
  assert process.wait() == 130
  client.flushall()
  command.expect(0, "500 keys restored")
  assert client.dbsize() == 500


@pytest.mark.needs(LUA)
def test_a_comparison_names_what_differs(store):
  client = ours(store)
  client.mset({"missing": 1, "deadline": 1, "same": 1})
  client.rpush("value", *range(20_000))
  client.hset("fields", mapping={"brief": 1, "lasting": 1})
  client.function_load(LIBRARY)
  client.pipeline().hpexpire("fields", 1000, "brief").set("brief", 1, px=1000).execute()
  store.patient("backup", "backup")
  wait_for(lambda: not client.exists("brief"), PATIENCE, "it does not expire")
  compare = store.patient.plus("backup", "verify", "backup", "--compare")
  compare()
  client.pipeline().rename("missing", "extra").expire("deadline", 999).execute()
  client.lmove("value", "value")
  client.function_flush()
  found = json.loads(compare.expect(1, "", "--json"))["comparison"]
  assert found["missingScripts"] == 1 and found["differences"] == [
    {"key": kind, "kind": kind} for kind in ("deadline", "extra", "missing", "value")]
  client.move("same", 5)
  compare.expect(1, '"same" in database 5: only the cluster')
  client.flushall()
  client.function_load(LIBRARY.replace("name=copied", "name=other"))
  restore(store).expect(1, "Function one already exists", "backup")


def test_the_record_of_a_live_copy_is_not_copied(store, start_redis):
  source = start_redis(*QUICK)
  source.ask("SET", "key", "value")
  Follower(store.patient, url(source)).wait_for()
  store.patient.expect(0, "1 key,", "backup", "backup")
  assert "live-copy" not in store.patient("export")
  line = json.dumps({"key": "\0db16\0live-copy", "value": "from an earlier export"})
  store.patient.expect(0, "0 keys imported", "import", given=line)


def test_the_whole_shards_of_a_damaged_backup_are_restored(store):
  ours(store).mset(dict.fromkeys(range(100), 1))
  store.patient("backup", "backup")
  ours(store).flushall()
  os.remove("backup/shard-0002-0001.skb")
  restore(store).expect(65, "--skip-damaged", "backup")
  restore(store).expect(0, "Leaving out shard 2", "backup", "--skip-damaged")
  lost = json.loads(pathlib.Path("backup/manifest.json").read_text())["shards"][2]["keys"]
  assert ours(store).dbsize() == 100 - lost


def test_one_namespace_is_restored_and_an_unfinished_one_is_named(store):
  put_etcd_keys(store, {f"/key{number}": b"v" * 100_000 for number in range(20)})
  saved = etcd_keys(store)
  ours(store).set("key", "old")
  store.patient("backup", "backup")
  ours(store).set("key", "new")
  put_etcd_keys(store, {"/later": b""})
  restore(store).expect(1, "It has: default", "backup", "--only-namespace", "defaul")
  command = restore(store).plus("backup", "--only-namespace", "default")
  command.expect(1, "add --overwrite")
  process = command.start("--overwrite", "--rate", "1KiB")
  wait_for(lambda: "restore is unfinished" in store.cli.attempt("status")[1], PATIENCE, "no notice")
  process.kill()
  process.wait()
  warning = "only a part of the namespace default"
  store.patient.expect(0, warning, "backup", "part")
  store.patient.expect(0, warning, "backup", "verify", "part")
  command("--overwrite")
  assert ours(store).get("key") == b"new"
  restore(store).expect(0, warning, "part", "--prefix", "", "--overwrite")
  assert etcd_keys(store) == saved


def test_the_recipes_for_s3_work_and_hide_no_failure(store, ports, folder):
  programs, address = conda.install("rclone", "rclone"), f"127.0.0.1:{next(ports)}"
  remote = {"TYPE": "s3", "PROVIDER": "Rclone", "ENDPOINT": f"http://{address}",
            "ACCESS_KEY_ID": "test-id", "SECRET_ACCESS_KEY": "test-secret"}
  environment = {name: value for name, value in store.environment.items()
                 if not name.startswith("AWS_")} | {
    "PATH": f"{programs}:{os.path.dirname(store.cli.words[0])}:{os.environ['PATH']}",
    "XDG_STATE_HOME": str(folder), "SHARDKV_ENDPOINTS": store.peer("c1"),
    **{f"RCLONE_CONFIG_STORE_{name}": value for name, value in remote.items()}}
  shell = Command("bash", "-c", environment=environment)
  os.makedirs("s3/backups")
  subprocess.Popen([f"{programs}/rclone", "serve", "s3", "--auth-key=test-id,test-secret",
                    "--addr", address, "s3"])
  shell.wait_for("backups", "rclone lsd store:")
  upload, download, weekly = re.findall(
    r"(?s)```bash\n(.*?)```", pathlib.Path(ROOT, "docs/guides/backups.md").read_text())
  for day in ("monday", "tuesday"):
    ours(store).set(day, os.urandom(3 << 20))
    shell(weekly)
  # rclone tells the largest stream that fits into the 10,000 parts of an upload.
  shell.expect(0, "maximum file size of 625Gi", upload)
  assert all("--one-moment" in recipe for recipe in (upload, weekly))
  ours(store).flushall()
  shell(download)
  shutil.rmtree("week")
  shell("rclone copy store:backups/week week && shardkv-cli backup verify week --compare")
  whole = pathlib.Path("s3/backups/monday.tar").read_bytes()
  store.kill("g1n1")
  shell.expect(69, "", upload)
  assert pathlib.Path("s3/backups/monday.tar").read_bytes() == whole
