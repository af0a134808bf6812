"""A cluster that asks for logins: who may do what at which port, who is not let in, and what the
audit log says of it."""

import json
import pathlib

import pytest

from by_hand import Cluster
from processes import PATIENCE, Command, wait_for
from tls import curl

SECRETS = {"all": "the one password", "nodes": "among nodes", "ada": "ada's", "bob": "bob's"}
SETTINGS = """
[[users]]
name = "ada"
password-file = "ada.secret"
[[users]]
name = "bob"
right = "write"
password-file = "bob.secret"
[redis]
password-file = "all.secret"
[log]
audit-log = "{name}.audit"
[access]
node-password-file = "nodes.secret"
require-login = true
"""
ADA = ("--user", "ada", "--password-file", "ada.secret")
BOB = {"SHARDKV_USER": "bob", "SHARDKV_PASSWORD": SECRETS["bob"]}
ALL = ("--password-file", "all.secret")


@pytest.fixture
def cluster(ports):
  """The key `a` has the value 1. No test may get a password into a log."""
  for name, secret in SECRETS.items():
    file = pathlib.Path(f"{name}.secret")
    file.touch(0o600)
    file.write_text(f"{secret}\n")
  with Cluster(ports, SETTINGS) as cluster:
    cluster.join(*ALL)
    cluster.patient("put", "a", 1, **BOB)
    yield cluster
  assert not [secret for secret in SECRETS.values() if secret in records(cluster)]


def fetch(cluster, path, *words):
  return curl(*words, f"http://127.0.0.1:{cluster.nodes[1].http}{path}", check=False)


def records(cluster):
  """What the nodes have written to their logs and audit logs."""
  return "".join(
    pathlib.Path(f"{node.name}.audit").read_text() + node.program.said() for node in cluster.nodes)


def wait_recorded(cluster, *lines):
  wait_for(lambda: all(line in records(cluster) for line in lines), PATIENCE,
           f"not all of {lines} are recorded")


@pytest.mark.needs("redis-cli")
def test_only_administrators_watch_commands_or_make_a_node_send_all_keys(cluster):
  cli = Command("timeout", PATIENCE, "redis-cli", "-p", cluster.nodes[1].redis, "--no-auth-warning")
  for words in (("monitor",), ("--rdb", "dump.rdb")):
    assert "NOPERM" in cli.attempt("--user", "bob", "--pass", SECRETS["bob"], *words)[1]
  cluster.patient("export", "read.rdb", *ADA)
  cli("--pass", SECRETS["all"], "--rdb", "dump.rdb")
  assert pathlib.Path("dump.rdb").read_bytes().startswith(b"REDIS")


def test_a_live_copy_needs_the_right_to_administer_and_leaves_nothing_without_it(
    cluster, start_redis):
  url = f"redis://{start_redis('--repl-diskless-sync-delay', 0).endpoint}"
  cluster.patient("delete", "a", **BOB)
  cluster.patient.expect(64, "needs the right to administer", "import", url, "--progress=.", **BOB)
  cluster.patient.expect(1, "no unfinished copy", "import", "--abandon", *ALL)


def test_each_native_command_needs_its_right(cluster):
  cli, group = cluster.patient, cluster.members(1)
  cli.expect(64, "asks for a log-in", "get", "a")
  cli.expect(64, "asks for a log-in", "eviction", "allkeys-lru")
  assert cli("get", "a", check=False) == "", "a refusal belongs on standard error"
  cluster.cli.wait_for("needs the right to administer", "join", f"1={group}", succeeds=False, **BOB)
  assert cli("get", "a", *ADA) == "1"
  assert "Every group survives no failure" in cli("status", *ADA)
  pathlib.Path("keys.jsonl").write_text('{"key":"a","value":"2"}\n')
  for words in ("put a 2", "cas a 1 2", "incr a", "expire a 1s", "persist a", "import keys.jsonl",
                "health", "bench -z 1 --mix put=100"):
    cli.expect(64, "needs the right to write", *words.split(), *ADA)
  for words in (f"join 1={group}", "leave 1 --force", "weight 1 2", "policy weighted", "move 0 1",
                "balance load", "move-rate 1MiB", f"group add 1 {1:016x}=127.0.0.1:1",
                f"group remove 1 {group}"):
    # For the number of a change, which only writers get, if not for the change itself.
    cli.expect(64, "needs the right to", *words.split(), *ADA)


@pytest.mark.needs("redis-cli")
def test_rights_at_the_redis_port(cluster):
  redis = Command("redis-cli", "-p", cluster.nodes[1].redis, "--no-auth-warning", "--user")
  for user, command, wanted in (
    ("ada", "get a", "1"), ("ada", "set a 2", "NOPERM"), ("bob", "set a 2", "OK"),
    ("bob", "flushall", "NOPERM"), ("default", "config resetstat", "OK"),
  ):
    password = SECRETS.get(user, SECRETS["all"])
    assert redis(user, *command.split(), REDISCLI_AUTH=password, check=False).startswith(wanted)


@pytest.mark.needs("curl")
def test_rights_at_the_http_port(cluster):
  for user, words, wanted in (
    ("ada", [], "1"), ("ada", ["-X", "DELETE"], "notAllowed"), ("eve", [], "unauthorized"),
    ("bob", ["-X", "PUT", "-d", "four"], ""), ("all", [], "four"),
  ):
    assert wanted in fetch(cluster, "/v1/kv/a", "-u", f"{user}:{SECRETS.get(user, 'x')}", *words)


@pytest.mark.needs("curl")
def test_changes_and_refusals_are_recorded_without_secrets(cluster):
  cluster.cli.wait_for(
    "wrong user or password", "get", "a", "--user", "ada", succeeds=False, SHARDKV_PASSWORD="x")
  assert "unauthorized" in fetch(cluster, "/v1/kv/a", "-u", "ada:wrong")
  wait_recorded(cluster, "refused 127.0.0.1:", "sent a wrong password",
                "join of group 1, asked by 127.0.0.1:", "audit: ")
  shown = fetch(cluster, "/config?pretty", "-u", "ada:ada's")
  assert "password-file = ***" in shown
  assert not [secret for secret in SECRETS.values() if secret in shown]


@pytest.mark.needs("curl")
def test_nodes_go_on_though_their_address_is_not_allowed(cluster):
  for node in cluster.nodes:
    node.write(SETTINGS + 'allow = "10.0.0.0/8"\n')
  wait_for(lambda: "ok" not in fetch(cluster, "/livez"), PATIENCE, "no stranger is refused")
  assert cluster.patient("get", "a", *ALL) == "1"
  for node in cluster.nodes:
    node.write(SETTINGS + "connections-per-address = 1\n# end of settings\n")
  wait_for(lambda: "ok" in fetch(cluster, "/livez"), PATIENCE, "nobody is let in again")
  wait_recorded(cluster, "is not in the list of allowed addresses", "allow is 10.0.0.0/8 by ")


def test_ports_that_only_this_machine_reaches_are_not_called_open(ports):
  with Cluster(ports) as cluster:
    assert "Anybody" not in cluster.patient.expect(0, "", "status")
    assert "Anybody" not in cluster.nodes[0].program.said()
    status = json.loads(cluster.patient("status", "--json"))
    assert not status["groups"][0]["replicas"][0]["openPorts"]
