"""Runs the commands of the guides on locks, on coming from Redis and on the proxy as they are
written, in a network that has their addresses."""

import os
import pathlib
import re
import sys

import pymongo
import pytest

from hosts import isolated
from pages import blocks, typed
from processes import BIN, PATIENCE, ROOT, SERVER, Command, is_listening, run, wait_for

pytestmark = pytest.mark.needs("unshare", "ip", "redis-cli")

LOCKS, REDIS, PROXY = (f"docs/guides/{name}.md" for name in ("locks", "coming-from-redis", "proxy"))
cli = Command(f"{BIN}/shardkv-cli")


def make_shell(**variables):
  return Command("bash", "-euc", environment={
    **os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "HOME": os.getcwd(), **variables})


def add_addresses(*numbers):
  for number in numbers:
    run("ip", "address", "add", f"10.0.0.{number}", "dev", "lo")


def start_store(*options):
  store = SERVER.start("start", *options, log="store.log")
  cli.wait_for("", "status", "--check")
  return store


def await_port(port):
  wait_for(lambda: is_listening(port), PATIENCE, f"nobody listens on port {port}")


def follow_locks():
  shell = make_shell()
  start_store()
  commands = blocks(LOCKS, "", "Run a command under a lock")[0].splitlines()
  pathlib.Path("report.sh").touch(0o700)
  pathlib.Path("report.sh").write_text("#!/bin/sh\necho reported\n")
  for command in commands:
    assert shell(command) == "reported\n"
  assert "reported" not in shell.expect(1, "", f"shardkv-cli lock nightly -- {commands[1]}")
  cli("put", "stock", 3)
  shell(*blocks(LOCKS, "", "Fence the writes"))
  assert cli("get", "stock") == "2"


def follow_redis():
  shell = make_shell(SHARDKV_SOURCE_PASSWORD="PASSWORD")
  add_addresses(9)
  # The last step starts a Redis on port 6379 of this computer.
  start_store("--redis-listen=127.0.0.1:6380")
  server = Command("redis-server").start(
    "--bind", "10.0.0.9", "--protected-mode", "no", "--save", "", "--repl-diskless-sync-delay", 0,
    log="source.log")
  source = Command("redis-cli", "-e", "-h", "10.0.0.9")
  source.wait_for("OK", "mset", "user:1", "Ada")
  shell(blocks(REDIS, "", "1. Check")[0].replace("redis-cli", "redis-cli -e -h 10.0.0.9"))

  copy = shell.start(typed(REDIS, "2. Copy")[1], log="copy.log")
  Command("cat").wait_for("The copy has caught up", "copy.log")
  source("set", "user:2", "Grace")
  cli.wait_for("Grace", "get", "user:2")
  shell.expect(0, "no difference", *typed(REDIS, "3. Verify"))
  shell.expect(0, "Clients may switch now", *typed(REDIS, "4. Switch"))
  assert copy.wait(PATIENCE) == 0
  source.expect(1, "NOREPLICAS", "set", "late", 1)

  export, show, load = typed(REDIS, "Other files")
  shell.expect(0, "2 keys exported to keys.jsonl", export)
  shell.expect(0, '{"key":"user:1","value":"Ada"}', show)
  for commands in ([load], typed(REDIS, "RDB files")):
    for key in ("user:1", "user:2"):
      cli("delete", key)
    shell.expect(0, "2 keys ", "\n".join(commands))
    assert cli("get", "user:2") == "Grace"

  server.kill()
  server.wait()
  os.remove("dump.rdb")
  export, serve, verify = typed(REDIS, "5. Go back")
  shell(export)
  shell.start(serve, log="successor.log")
  Command("redis-cli", "-e").wait_for("Ada", "get", "user:1")
  make_shell().expect(0, "no difference", verify)


def stop(process):
  process.terminate()
  assert process.wait(PATIENCE) == 0


def balance_http(shell):
  pathlib.Path("index.html").write_text("a page")
  for port in (9001, 9002):
    Command(sys.executable).start("-m", "http.server", port, log="backends.log")
    await_port(port)
  start, request, status = typed(PROXY, "Balance HTTP servers")
  proxy = shell.start(start)
  Command("curl").wait_for("a page", "-sf", "http://127.0.0.1:8080/")
  assert shell(request) == "a page"
  shell.expect(0, "127.0.0.1:9002", status)
  table = pathlib.Path(ROOT, PROXY).read_text()
  commands = re.findall(r"`(shardkv-proxy \w+ BACKEND[^`]*)`", table)
  assert len(commands) == 3
  for command in commands:
    shell(command.replace("BACKEND N", "BACKEND 2").replace("BACKEND", "127.0.0.1:9002"))
  stop(proxy)


def balance_redis(shell):
  hosts = ("10.0.0.1", "10.0.0.2")
  for host, slots in zip(hosts, ((0, 8191), (8192, 16383)), strict=True):
    Command("redis-server").start(
      "--bind", host, "--protected-mode", "no", "--cluster-enabled", "yes", "--cluster-config-file",
      f"{host}.conf", "--cluster-announce-ip", host, log="redis.log")
    Command("redis-cli", "-h", host).wait_for("OK", "cluster", "addslotsrange", *slots)
  run("redis-cli", "-h", hosts[0], "cluster", "meet", hosts[1], "6379")
  for host in hosts:
    Command("redis-cli", "-h", host).wait_for("cluster_state:ok", "cluster", "info")
  start, write = typed(PROXY, "Put a Redis Cluster behind one address")
  proxy = shell.start(start)
  shell.wait_for("OK", write)
  assert [run("redis-cli", "-h", host, "dbsize") for host in hosts] == ["1\n", "1\n"]
  stop(proxy)


def balance_mongodb(shell):
  """Debian has no mongosh, so the driver for Python takes its URL."""
  for host in ("10.0.0.1", "10.0.0.2"):
    Command(sys.executable, "-m", "secantus").start(
      "--host", host, "--port", 27017, "--storage-path", host, "--cache-size", "64M",
      log="mongodb.log")
    with pymongo.MongoClient(host, serverSelectionTimeoutMS=PATIENCE * 1000) as client:
      client.test.things.insert_one({"_id": 1})
  start, connect = typed(PROXY, "Balance MongoDB routers")
  proxy = shell.start(start)
  await_port(27018)
  with pymongo.MongoClient(connect.split("'")[1]) as client:
    assert client.test.things.find_one() == {"_id": 1}
  stop(proxy)


def use_settings(shell):
  generate, check, start = typed(PROXY, "Use a settings file")
  shell(generate)
  assert "[[backends]]" in pathlib.Path("proxy.toml").read_text()
  run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "proxy.key", "-out",
      "proxy.pem", "-subj", "/CN=example.org")
  [settings] = blocks(PROXY, "toml")
  pathlib.Path("proxy.toml").write_text(settings.replace("/etc/shardkv", os.getcwd()))
  for name in ("healthz", "api"):
    pathlib.Path(name).write_text(name)
  shell(check)
  proxy = shell.start(start)
  curl = Command("curl", "-sf", "--cacert", "proxy.pem", "--resolve", "example.org:8443:127.0.0.1")
  curl.wait_for("a page", "https://example.org:8443/")
  curl.wait_for("api", "https://example.org:8443/api")
  stop(proxy)


def follow_proxy():
  add_addresses(1, 2, 3, 4, 9)
  for section in (balance_http, balance_redis, balance_mongodb, use_settings):
    section(make_shell())


def test_the_guide_on_locks():
  isolated(follow_locks)


@pytest.mark.needs("redis-server")
def test_the_guide_on_coming_from_redis():
  isolated(follow_redis)


@pytest.mark.needs("redis-server", "curl", "openssl")
def test_the_guide_on_the_proxy():
  isolated(follow_proxy)
