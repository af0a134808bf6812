"""Sources for live copies: their data, their writers, and the command that follows them."""

import contextlib
import functools
import json
import os
import pathlib
import random
import time

import pytest
import redis

import conda
from load import Load
from processes import PATIENCE, wait_for
from redis_servers import Server

SERVERS = pytest.mark.parametrize(
  "package", [conda.REDIS_8, conda.VALKEY_9], ids=["redis", "valkey"])
# A server waits 5 s for further replicas before it sends its keys, unless it is told not to.
QUICK = ("--repl-diskless-sync-delay", 0, "--repl-backlog-size", "64mb")
FILL = """
for n = tonumber(ARGV[1]), tonumber(ARGV[2]) - 1 do
  local key, kind = 'key:' .. n, n % 20
  if kind == 0 then redis.call('RPUSH', key, n, 'b', '')
  elseif kind == 1 then redis.call('SADD', key, n, 'member')
  elseif kind == 2 then redis.call('ZADD', key, n / 7, 'a', '-inf', 'b')
  elseif kind == 3 then redis.call('HSET', key, 'a', n, 'b', 'text')
  elseif kind == 4 then
    redis.call('HSET', key, 'a', n, 'b', 'text')
    redis.call('HEXPIRE', key, 100000 + n, 'FIELDS', 1, 'b')
  elseif kind == 5 then
    redis.call('XADD', key, '*', 'field', n)
    redis.call('XGROUP', 'CREATE', key, 'group', 0)
    redis.call('XREADGROUP', 'GROUP', 'group', 'reader', 'STREAMS', key, '>')
  elseif kind == 6 then redis.call('SET', key, n, 'EX', 100000 + n)
  else redis.call('SET', key, 'value ' .. n) end
end"""
LARGE = """
for n = tonumber(ARGV[1]), tonumber(ARGV[2]) - 1 do
  local text = 'element ' .. n
  redis.call('RPUSH', 'large:list', text)
  redis.call('SADD', 'large:set', text)
  redis.call('ZADD', 'large:zset', n % 1000, text)
  redis.call('HSET', 'large:hash', text, n)
  if n % 3 == 0 then redis.call('HEXPIRE', 'large:hash', 100000 + n, 'FIELDS', 1, text) end
  redis.call('XADD', 'large:stream', '*', 'field', text)
end"""
LIBRARY = "#!lua name=copied\nredis.register_function('one', function() return 1 end)"
BUMP = "redis.call('INCR', KEYS[1]) return redis.call('APPEND', KEYS[2], 'x')"


def client(server, **options):
  return redis.Redis(*server.address, retry=None, socket_timeout=PATIENCE, **options)


def url(server):
  return f"redis://{server.endpoint}"


def ours(store, **options):
  return redis.Redis(*store.redis_address("g1n1"), retry=None, socket_timeout=PATIENCE, **options)


def verify(store, address, code=0):
  return json.loads(store.cli.expect(code, "", "import", address, "--verify", "--json").split(
    "\n")[-2])


def load_file(path, package, folder, ports):
  """A server that starts with this file."""
  port = next(ports)
  os.makedirs(folder / f"redis-{port}")
  os.rename(path, folder / f"redis-{port}/dump.rdb")
  server = Server(folder, port, program=conda.server(package))
  wait_for(lambda: server.ask("PING").content == b"PONG", PATIENCE, "it does not load the file")
  return server


def fill(server, keys, elements=0):
  """Small keys of all types, large ones with so many elements, a second database and a function."""
  source = client(server)
  for script, count in ((FILL, keys), (LARGE, elements)):
    for start in range(0, count, 20_000):
      source.eval(script, 0, start, min(count, start + 20_000))
  if elements:
    source.xgroup_create("large:stream", "group", 0)
    for reader in ("ann", "bob"):
      source.xreadgroup("group", reader, {"large:stream": ">"}, count=min(elements // 3, 30_000))
  source.function_load(LIBRARY, replace=True)
  client(server, db=3).set("elsewhere", "three")


def write(source, chance, tag, pause):
  """Changes whose result shows if one is lost or repeated, and sessions that live only as long as
  their deadlines are extended. All keys begin with `tag`."""
  def key(name):
    return f"{tag}{name}:{chance.randrange(40)}"

  session, fields, stream = key("session"), key("fields"), key("stream")
  batch = source.pipeline(transaction=chance.random() < 0.3)
  batch.incr(key("count")).rpush(key("list"), chance.random()).lmove(key("list"), key("list"))
  batch.hincrby(session, "visits").pexpire(session, 300).expire(session, 1000)
  batch.hincrbyfloat(fields, "sum", 0.25).hset(fields, "brief", 1).hpexpire(fields, 200, "brief")
  batch.hpexpire(fields, 300, "sum").hexpire(fields, 1000, "sum").set(key("brief"), 1, px=100)
  batch.eval(BUMP, 2, key("count"), key("text")).pfadd(key("visitors"), chance.random())
  batch.sadd(key("set"), chance.randrange(99)).spop(key("set")).rename(key("set"), key("set"))
  batch.zincrby(key("zset"), 0.1, chance.randrange(9)).zunionstore(key("union"), [key("zset")])
  batch.xadd(stream, {"n": 1}, maxlen=200).xgroup_create(stream, "group", 0)
  batch.xreadgroup("group", f"reader{chance.randrange(3)}", {stream: ">"})
  batch.xautoclaim(stream, "group", "cleaner", 500, count=3)
  # The source fails over, and refuses writes after the cut-over.
  with contextlib.suppress(redis.RedisError):
    batch.execute(raise_on_error=False)
  time.sleep(pause)


def writers(*clients, tag="", pause=0.1):
  """Writes through each client until the `with` block ends. With the usual pause between batches,
  in seconds, a copy keeps up even if other tests leave it little of the machine."""
  return Load(*(functools.partial(write, one, random.Random(number), tag, pause)
                for number, one in enumerate(clients)))


class Follower:
  """`import URL --follow` in the background."""

  def __init__(self, cli, url, *options):
    self.command = cli.plus("import", url, "--follow", "--progress=state", *options)
    self.log = pathlib.Path("follow.log")
    self.start()

  def start(self):
    self.log.touch()
    self.skipped = self.log.stat().st_size
    self.process = self.command.start(log=str(self.log))

  def restart(self):
    self.process.kill()
    self.process.wait()
    self.start()

  def said(self):
    """Since the latest start."""
    return self.log.read_bytes()[self.skipped:].decode()

  def wait_for(self, text="has caught up", seconds=PATIENCE):
    wait_for(lambda: text in self.said() or self.process.poll() is not None, seconds, f"no {text}")
    assert text in self.said()

  def expect_end(self, code, text):
    assert (self.process.wait(PATIENCE), text in self.said()) == (code, True), self.said()
