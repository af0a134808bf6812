"""Runs a cluster that asks for log-ins, with redis-cli and curl beside shardkv-cli: who may do what
by which port, who is not let in, and what the audit log says of it. Then a cluster that asks for
nothing, which has to say so.

`access-test.py [PORT]` uses ports from PORT on (29800) of this machine, and the programs in
SHARDKV_BIN (.build/release)."""

import json
import os
import shutil
import tempfile

from cluster import Cluster
from processes import PATIENCE, Wrong, end_with, run, wait_for
from trial import read_port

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


def expect(wanted: str, found: str, what: str) -> None:
  if wanted not in found:
    raise Wrong(f"{what}: '{wanted}' is not in\n{found}")


def need(cluster: Cluster, *words: str, **variables: str) -> str:
  """What is not refused; it may take long on a busy machine."""
  done = cluster.ask(*words, seconds=60, **variables)
  if done.returncode:
    raise Wrong(f"{words} ended with {done.returncode}: {done.stderr}")
  return done.stdout + done.stderr


def expect_refusal(cluster: Cluster, reason: str, *words: str) -> None:
  """The user may not do it, and hears so with the same exit code of every command."""
  done = cluster.ask(*words, seconds=60)
  expect(reason, done.stderr, " ".join(words))
  if done.returncode != 64:
    raise Wrong(f"'{' '.join(words)}' ended with {done.returncode}, not 64: {done.stderr}")


def curl(cluster: Cluster, path: str, *words: str) -> str:
  return run("curl", "-sS", *words, f"http://127.0.0.1:{cluster.http + 5}{path}", check=False)


def check_rights(cluster: Cluster) -> None:
  expect_refusal(cluster, "asks for a log-in", "get", "a")
  cluster.expect("wrong user or password", "get", "a", "--user", "ada", SHARDKV_PASSWORD="x")
  group = cluster.members[0]
  cluster.join(*ALL)
  cluster.expect("needs the right to administer", "join", f"1={group}", **BOB)
  need(cluster, "put", "a", "1", **BOB)
  expect("1", need(cluster, "get", "a", *ADA), "get by ada")
  with open("keys.jsonl", "w", encoding="utf-8") as file:
    file.write('{"key":"a","value":"2"}\n')
  for words in (["put", "a", "2"], ["cas", "a", "1", "2"], ["incr", "a"], ["expire", "a", "1s"],
                ["persist", "a"], ["import", "keys.jsonl"], ["health"],
                ["bench", "-z", "1", "--mix", "put=100"]):
    expect_refusal(cluster, "needs the right to write", *words, *ADA)
  for words in (["join", f"1={group}"], ["leave", "1", "--force"], ["weight", "1", "2"],
                ["policy", "weighted"], ["move", "0", "1"], ["balance", "load"],
                ["move-rate", "1MiB"], ["group", "add", "1", f"{1:016x}=127.0.0.1:1"],
                ["group", "remove", "1", group]):
    # For the number of a change, which only writers get, if not for the change itself.
    expect_refusal(cluster, "needs the right to", *words, *ADA)
  expect("Every group survives no failure", need(cluster, "status", *ADA), "status by ada")


def check_redis(cluster: Cluster) -> None:
  if not shutil.which("redis-cli"):
    print("SKIPPED: redis-cli is not here")
    return
  for user, command, wanted in (
    ("ada", "get a", "1"), ("ada", "set a 2", "NOPERM"), ("bob", "set a 2", "OK"),
    ("bob", "flushall", "NOPERM"), ("default", "config resetstat", "OK"),
  ):
    password = SECRETS.get(user, SECRETS["all"])
    found = run("redis-cli", "-p", str(cluster.redis), "--no-auth-warning", "--user", user,
                *command.split(), environment=dict(os.environ, REDISCLI_AUTH=password), check=False)
    expect(wanted, found, f"{command} by {user}")


def check_http(cluster: Cluster) -> None:
  need(cluster, "put", "a", "3", **BOB)
  for user, words, wanted in (
    ("ada", [], "3"), ("ada", ["-X", "DELETE"], "notAllowed"), ("eve", [], "unauthorized"),
    ("bob", ["-X", "PUT", "-d", "4"], ""), ("all", [], "4"),
  ):
    found = curl(cluster, "/v1/kv/a", "-u", f"{user}:{SECRETS.get(user, 'x')}", *words)
    expect(wanted, found, f"{words} by {user}")


def records(cluster: Cluster) -> str:
  """What the nodes have written to their logs and audit logs."""
  audits = []
  for node in cluster.nodes:
    with open(f"{node.name}.audit", encoding="utf-8") as file:
      audits.append(file.read())
  return "".join([*audits, *(node.program.said() for node in cluster.nodes)])


def wait_recorded(cluster: Cluster, *lines: str) -> None:
  wait_for(lambda: all(line in records(cluster) for line in lines), PATIENCE,
           lambda: f"not all of {lines} are recorded:\n{records(cluster)}")


def check_records(cluster: Cluster) -> None:
  wait_recorded(cluster, "refused 127.0.0.1:", "sent a wrong password",
                "join of group 1, asked by 127.0.0.1:", "audit: ")
  shown = curl(cluster, "/config?pretty", "-u", "ada:ada's")
  expect("password-file = ***", shown, "the settings")
  for secret in SECRETS.values():
    if secret in records(cluster) + shown:
      raise Wrong(f"'{secret}' is shown")


def check_addresses(cluster: Cluster) -> None:
  """Nodes go on though their own address is not in the list."""
  for node in cluster.nodes:
    node.write(SETTINGS + 'allow = "10.0.0.0/8"\n')
  wait_for(lambda: "ok" not in curl(cluster, "/livez"), PATIENCE, "no stranger is refused")
  expect("4", need(cluster, "get", "a", *ALL), "a node's own address")
  for node in cluster.nodes:
    node.write(SETTINGS + "connections-per-address = 1\n")
  wait_for(lambda: "ok" in curl(cluster, "/livez"), PATIENCE, "nobody is let in again")
  wait_recorded(cluster, "is not in the list of allowed addresses", "allow is 10.0.0.0/8 by ")


def check_open(port: int) -> None:
  """All addresses of this machine are its own; none is asked from outside."""
  with Cluster(port, "") as cluster:
    if "Anybody" in need(cluster, "status") or "Anybody" in cluster.nodes[0].program.said():
      raise Wrong("ports that only this machine reaches are called open")
    status = json.loads(need(cluster, "status", "--json"))
    if status["groups"][0]["replicas"][0]["openPorts"]:
      raise Wrong("they are in the JSON")


def main() -> None:
  port = read_port(__doc__, 29800)
  for name in [name for name in os.environ if name.startswith("SHARDKV_")]:
    del os.environ[name]
  with tempfile.TemporaryDirectory(prefix="shardkv-access-") as folder:
    os.chdir(folder)
    for name, secret in SECRETS.items():
      with open(f"{name}.secret", "w", encoding="utf-8") as file:
        os.chmod(f"{name}.secret", 0o600)
        file.write(secret + "\n")
    with Cluster(port, SETTINGS) as cluster:
      check_rights(cluster)
      check_redis(cluster)
      check_http(cluster)
      check_records(cluster)
      check_addresses(cluster)
    check_open(port + 50)
    os.chdir("/")
  print("log-ins, rights, addresses and the audit log are as they are to be")


if __name__ == "__main__":
  end_with(main)
