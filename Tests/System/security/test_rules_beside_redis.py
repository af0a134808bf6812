"""Random users with random rules, from a file that a real redis-server has saved, send random
commands to it and to every node of two groups. Both must refuse the same, for the same reason,
except as docs/reference/rules.md lists."""

import collections
import os
import pathlib
import random
import time

import pytest

import conda
from commands import KEYED, Commands
from processes import LUA, PATIENCE, SERVER
from resp import OK, Connection, request
from tenants import PASSWORD, Tenants, log_in, save, user

KEYS = ("*", "{a}*", "{b}*", "{[ab]}*", "*0", "*[12]", "{?}[SLH]*", "{a}[^Z]?", "{b}S1", r"\{c*")
CHANNELS = ("news", "news.*", "n?ws", "*.eu", "[a-m]*")
NAMES = ("news", "news.eu", "jobs", "news.*", "*")
# These need all keys here, or both permissions for their stream.
STRICTER = {
  b"flushall", b"flushdb", b"swapdb", b"randomkey", b"monitor", b"sync", b"slowlog|get",
  b"cluster|getkeysinslot", b"function|load", b"function|delete", b"function|flush",
  b"function|restore", b"xreadgroup", b"xclaim", b"xautoclaim"}
CALL = """local reply = redis.pcall(unpack(ARGV))
return type(reply) == 'table' and reply.err and reply"""


def selector(chooser, commands, categories):
  rules = chooser.choice(([], ["+@all"], ["allcommands"], ["+@read", "+@write", "+@scripting"]))
  for _ in range(chooser.randrange(6)):
    name = chooser.choice(chooser.choice((commands, categories)))
    rules.append(chooser.choice("+-") + chooser.choice((name, name.upper())))
  if chooser.random() < 0.1:
    rules += ["-select", "+select|0"]
  for pattern in chooser.choices(KEYS, k=chooser.randrange(5)):
    access = chooser.choice(("", "", "%R", "%W") + ("%RW",) * (pattern != "*"))
    rules.append(f"{access}~{pattern}")
    if pattern == "*":
      break
  return rules + chooser.choice((["&*"], [f"&{one}" for one in chooser.sample(CHANNELS, 2)], []))


def refusal(reply):
  """The text if the rules have refused the request, without the code of the error."""
  is_refused = reply.kind == "-" and b"permissions" in reply.content
  return reply.content.split(b" ", 1)[1].split(b"in script: ")[-1] if is_refused else None


def is_stricter(command, words, ours, reply):
  """Whether the manual lists this refusal, to which Redis has another reply."""
  is_invalid = reply.kind == "-" and reply.content.startswith(b"ERR") and b"store" in command
  lacks_source = words[-2] in (b"pfmerge", b"PFMERGE")
  reads_score = command == b"zadd" and (b"incr" in words or b"INCR" in words)
  return (command in STRICTER or b"option of SORT" in ours or is_invalid or lacks_source
          or reads_score)


def answers(connection, requests):
  connection.send(b"".join(request(*words) for words in requests))
  return [connection.receive(time.monotonic() + PATIENCE)[0] for _ in requests]


def arities(connection):
  """Of all commands and subcommands."""
  rows = connection.ask("COMMAND").content
  rows = [one for row in rows for one in row.content[9].content or [row]]
  return {row.content[0].content: row.content[1].content for row in rows}


def draw(commands, known, name):
  """The name of a command, and a request with it."""
  chooser = commands.random
  form = chooser.random()
  if form < 0.15:
    command = chooser.choice(sorted(known))
    words = command.split(b"|")
    # 1 is also a valid number of keys.
    pool = NAMES if b"subscribe" in command else ("0", "1") if command == b"select" else ("1",)
    words += chooser.choices(pool, k=abs(known[command]) - len(words))
    return command, ["ACL", "DRYRUN", name, *words]
  if form < 0.2:
    words = [chooser.choice((b"PUBLISH", b"SPUBLISH")), chooser.choice(NAMES), "hello"]
  else:
    words = commands.spread(commands.request(*KEYED), [b"{a}", b"{b}", b"{c}"])
  return words[0].lower(), ["EVAL", CALL, 0, *words] if chooser.random() < 0.2 else words


@pytest.mark.needs(LUA)
def test_the_same_commands_are_refused(ports, start_redis, size, seed):
  chooser, file = random.Random(seed), pathlib.Path("users.acl").resolve()
  file.touch()
  redis = start_redis("--aclfile", file)
  admin = Connection(redis.address, PATIENCE)
  known = arities(admin)
  names = sorted({part.decode() for name in known for part in (name, name.split(b"|")[0])})
  categories = [f"@{one.content.decode()}" for one in admin.ask("ACL", "CAT").content]
  users = [f"user{number}" for number in range(size(30, 1000))]
  for name in users:
    rules = selector(chooser, names, categories)
    rules += [f"({' '.join(selector(chooser, names, categories))})"
              for _ in range(chooser.choice((0, 0, 1, 2)))]
    assert admin.ask("ACL", "SETUSER", name, "on", f">{PASSWORD}", *rules) == OK, rules
  assert admin.ask("ACL", "SAVE") == OK
  os.chmod(file, 0o600)

  counts, commands = collections.Counter(), Commands(str(seed), int(time.time()))
  with Tenants(ports, 'acl-file = "users.acl"\n', groups=2, replicas=3) as cluster:
    root = cluster.redis("root")
    known = {name: arity for name, arity in arities(root).items() if name in known}
    for number, name in enumerate(users):
      shown = [one.ask("ACL", "GETUSER", name).content[4:] for one in (root, admin)]
      is_unlimited = [one.content for one in shown[0][1::2]] == [b"+@all", b"~*", b"&*", []]
      assert is_unlimited or shown[0] == shown[1]
      drawn = [draw(commands, known, name) for _ in range(100)]
      clients = cluster.redis(name, number % 6), log_in(redis.address, name)
      for is_dry, pair in ((False, clients), (True, (root, admin))):
        batch = [one for one in drawn if (one[1][0] == "ACL") == is_dry]
        replies = (answers(side, [words for _, words in batch]) for side in pair)
        for (command, words), *both in zip(batch, *replies, strict=True):
          ours, theirs = (
            (None if one == OK else one.content) if is_dry else refusal(one) for one in both)
          is_listed = ours and is_stricter(command, words, ours, both[1])
          assert ours == theirs or is_listed, (words, both, shown[0])
          counts["listed" if ours != theirs else "refused" if ours else "allowed"] += 1
      for client in clients:
        client.close()
  print(dict(counts))
  assert min(counts["refused"], counts["allowed"]) > counts.total() / 5 > 5 * counts["listed"]


def test_databases_are_limited_as_in_valkey(ports, start_redis):
  rules = "~* +@all db=1,2 (%R~* +@read +select db=3)"
  valkey = start_redis(package=conda.VALKEY_9)
  assert valkey.ask("ACL", "SETUSER", "app", "on", f">{PASSWORD}", *rules.split()) == OK
  lines = """PING; GET a; DBSIZE; SELECT 4; SELECT 1; SET a 1; COPY a b DB 2; COPY a b DB 0;
    MOVE a 3; MOVE a 2; SWAPDB 1 2; SWAPDB 1 3; FLUSHALL; FLUSHDB; KEYS *; SELECT 3; GET a;
    SET a 1; FLUSHDB; MULTI; SELECT 1; SET a 1; SELECT 0; DISCARD"""
  with Tenants(ports, user("app", rules=rules)) as cluster:
    ours, theirs = (
      [(line, refusal(side.ask(*line.split())) is None) for line in lines.split(";")]
      for side in (cluster.redis("app"), log_in(valkey.address, "app")))
  assert ours == theirs


@pytest.mark.parametrize("package", [conda.REDIS_8, conda.VALKEY_9])
def test_a_file_can_name_all_commands_and_categories_of_newer_servers(start_redis, package):
  server = start_redis(package=package)
  names = [one.content.decode() for one in server.ask("COMMAND", "LIST").content]
  names += [f"@{one.content.decode()}" for one in server.ask("ACL", "CAT").content]
  assert len(names) > 400
  save("users.acl", f"user app on >{PASSWORD} -{' -'.join(names)}\n")
  code, said = SERVER.attempt("run", "--data", "none", "--acl-file", "users.acl", "--test")
  assert code == 0, said
