"""RDB files of today's Redis and Valkey come in, and go out again."""

import gzip
import pathlib

import pytest

import conda
from processes import Command
from sources import QUICK, SERVERS, client, fill, load_file, ours, url, verify


@pytest.fixture
def store(start_store):
  return start_store(routing="proxy", controllers=1, replicas=1)


@SERVERS
def test_files_of_todays_servers_are_imported(store, start_redis, package):
  source = start_redis(package=package)
  fill(source, 100, elements=10_000)
  source.ask("SAVE")
  store.cli("import", f"{source.folder}/dump.rdb", "--progress=state")
  assert verify(store, url(source))["compared"] == 106
  for key in ("key:4", "key:5"):
    assert ours(store).restore(key, 0, client(source).dump(key), replace=True)
  # Both kinds of files of lines, and a backup, have the deadlines of fields, too.
  for form in ("jsonl", "resp", "backup"):
    store.cli(*(["backup"] if form == "backup" else ["export", "--format", form]), form)
    ours(store).flushall()
    store.cli("restore" if form == "backup" else "import", form, "--progress=state")
    assert verify(store, url(source))["compared"] == 106
  # As `redis-cli --rdb -` writes it.
  pathlib.Path("marked.rdb").write_bytes(
    pathlib.Path(source.folder, "dump.rdb").read_bytes() + b"0f" * 20)
  store.cli("import", "marked.rdb", "--progress=state")
  pathlib.Path("next.rdb").write_bytes(b"REDIS0016\xff")
  assert "damaged" not in store.cli.expect(65, "too new", "import", "next.rdb")


def test_a_file_that_is_given_in_the_wrong_way_says_what_to_do(store):
  store.cli("export", "dump.rdb")
  store.cli.expect(65, "use 'shardkv-cli import'", "restore", "dump.rdb")
  store.cli.expect(65, "cannot be read from a pipe", "import", given="REDIS0012")
  pathlib.Path("dump.rdb.gz").write_bytes(gzip.compress(pathlib.Path("dump.rdb").read_bytes()))
  store.cli.expect(65, "unpack it", "import", "dump.rdb.gz")


@SERVERS
def test_the_rdb_option_of_the_servers_own_cli_saves_all_keys(
    store, start_redis, package, folder, ports):
  source = start_redis(*QUICK, package=package)
  fill(source, 1_000, elements=30_000)
  store.cli("import", url(source), "--progress=state")
  cli = conda.server(package).removesuffix("server") + "cli"
  Command(cli, "-p", store.redis_address("g2n1")[1], "--rdb", "copy.rdb")()
  back = load_file("copy.rdb", conda.REDIS_8, folder, ports)
  assert verify(store, url(back))["compared"] == 1_006
  if package == conda.REDIS_8:
    assert back.ask("DEBUG", "DIGEST") == source.ask("DEBUG", "DIGEST")


def test_a_file_without_deadlines_of_fields_suits_every_server(store, folder, ports):
  copy = ours(store)
  copy.pipeline().set("a", 1, ex=1000).hset("h", "f", 1).xadd("x", {"a": 1}).execute()
  for package in (conda.REDIS_7, conda.REDIS_8, conda.VALKEY_9):
    store.cli("export", "dump.rdb")
    assert verify(store, url(load_file("dump.rdb", package, folder, ports)))["compared"] == 3


def test_redis_loads_a_field_with_a_deadline_that_only_valkey_allows(
    store, start_redis, folder, ports):
  valkey = client(start_redis(package=conda.VALKEY_9))
  valkey.pipeline().hset("h", "f", 1).hexpireat("h", 9_000_000_000_000, "f").execute()
  ours(store).restore("h", 0, valkey.dump("h"))
  store.cli("export", "dump.rdb")
  back = client(load_file("dump.rdb", conda.REDIS_8, folder, ports))
  assert back.hpexpiretime("h", "f") == [2**48 - 1]
