"""Compares clients that wait for elements at shardkv and at a redis-server 7.4.

Several connections send the same random commands to both, one command at a time. After each, the
same clients must have got the same answers, and the same ones must still wait."""

import random
import re
import time

import pytest

from processes import LUA
from resp import Address, Connection, Reply, request

PATIENCE_SECONDS = 10
CLIENTS = 5
ROUND_COMMANDS = 100


class Commands:
  """Draws the commands of one round."""

  def __init__(self, source: random.Random, tag: str) -> None:
    self.source, self.count = source, 0
    # Few keys and kinds, or a client would seldom wait for what another one brings.
    self.keys = [f"{tag}{letter}" for letter in "abc"]
    self.kinds = source.choice((["list"], ["zset"], ["stream"], ["list", "zset", "stream"]))
    # The last one mostly has a string, to which nothing can be moved.
    self.destinations = [*self.keys, *[f"{tag}text"] * 2]

  def key(self) -> str:
    return self.source.choice(self.keys)

  def fresh(self) -> int:
    self.count += 1
    return self.count

  def waiting(self) -> str:
    """A command that may wait, without a limit."""
    pick, key = self.source.choice, self.key()
    keys = self.source.sample(self.keys, pick((1, 2)))
    names, count = " ".join(keys), pick(("", "COUNT 1", "COUNT 2"))
    destination = pick(self.destinations)
    moves = (f"BRPOPLPUSH {key} {destination} 0", f"BLMOVE {key} {destination} LEFT RIGHT 0")
    return pick({
      "list": (
        f"BLPOP {names} 0", f"BRPOP {names} 0", f"BLMPOP 0 {len(keys)} {names} LEFT {count}",
        *moves),
      "zset": (
        f"BZPOPMIN {names} 0", f"BZPOPMAX {names} 0", f"BZMPOP 0 {len(keys)} {names} MIN {count}"),
      "stream": (
        f"XREAD {count} BLOCK 0 STREAMS {names} {'$ ' * len(keys)}",
        f"XREADGROUP GROUP {pick('gh')} c {count} BLOCK 0 STREAMS {names} {'> ' * len(keys)}"),
    }[pick(self.kinds)])

  def change(self, key: str) -> str:
    """A command that brings or takes elements."""
    pick = self.source.choice
    numbers = [self.fresh() for _ in range(pick((1, 1, 2, 3)))]
    return pick({
      "list": (f"{pick('LR')}PUSH {key} {' '.join(map(str, numbers))}", f"LPOP {key} 3"),
      "zset": (f"ZADD {key} {' '.join(f'{n} m{n}' for n in numbers)}", f"ZPOPMIN {key} 3"),
      "stream": (
        *[f"XADD {key} {numbers[0]}-1 field value"] * 2,
        f"XGROUP CREATE {key} {pick('gh')} $ MKSTREAM"),
    }[pick(self.kinds)])

  def replacement(self) -> str:
    """A command that deletes or replaces keys, or consumer groups."""
    one, other = self.source.sample(self.keys, 2)
    return self.source.choice((
      f"DEL {one}", f"DEL {one}", f"SET {one} text", f"RENAME {one} {other}",
      f"COPY {one} {other} REPLACE", f"PEXPIREAT {one} 1", f"MOVE {one} 1",
      f"XGROUP DESTROY {one} g", "FLUSHALL", "FLUSHDB",
      *[f"SET {self.destinations[-1]} text"] * 2))

  def others(self) -> list[str]:
    """Commands that never wait, and are sent together."""
    draw, key = self.source.random(), self.key()
    if draw < 0.15:
      return ["MULTI", *(self.change(key) for _ in range(3)), "EXEC"]
    if draw < 0.25:
      words = ",".join(f"'{word}'" for word in self.change(key).split())
      return [f"EVAL return(redis.pcall({words})) 1 {key}"]
    return [self.replacement() if draw < 0.5 else self.change(key)]


def progress(connection: Connection) -> tuple[int, int]:
  """How far a server has applied its log, and how many clients it says are waiting."""
  text = connection.ask("INFO", "clients", "replication").content
  return tuple(int(re.findall(rb"%s:(\d+)" % name, text)[0])
               for name in (b"master_repl_offset", b"blocked_clients"))


class Server:
  """The connections of one round to one of the two servers. `leader`: the node that the one of the
  waiting clients follows."""

  def __init__(self, of_waiters: Address, of_others: Address, leader: Address | None) -> None:
    self.clients = [Connection(of_waiters) for _ in range(CLIENTS)]
    self.other = Connection(of_others, PATIENCE_SECONDS)
    self.observer = Connection(of_waiters, PATIENCE_SECONDS)
    self.leader = Connection(leader, PATIENCE_SECONDS) if leader else self.observer

  def close(self) -> None:
    for connection in (*self.clients, self.other, self.observer, self.leader):
      connection.close()

  def answers(self, waiting: set[int], due: set[int]) -> dict[int, Reply]:
    """The answers of those who waited. Returns when those that are due have come, and the server
    counts all other clients as waiting. It must have applied all entries, because a follower that
    lags wakes clients in vain, which may then be overtaken."""
    found: dict[int, Reply] = {}
    end = time.monotonic() + PATIENCE_SECONDS
    while True:
      for place in sorted(waiting - set(found)):
        if (answer := self.clients[place].receive(0)) is not None:
          found[place] = answer[0]
      # In this order, so that nothing counts that is older than the answers.
      newest = 0 if self.leader is self.observer else progress(self.leader)[0]
      applied, blocked = progress(self.observer)
      is_settled = due <= set(found) and blocked == len(waiting) - len(found) and applied >= newest
      if is_settled or time.monotonic() > end:
        return found
      time.sleep(0.001)


def play(commands: Commands, ours: Server, redis: Server, is_apart: bool) -> int:
  """Plays one round, and prints its commands. Returns how many waits have ended."""
  waiting: dict[int, str] = {}
  ended = 0
  for server in (ours, redis):
    server.other.ask("FLUSHALL")
    server.answers(set(), set())
  for _ in range(ROUND_COMMANDS):
    before = set(waiting)
    place, wait = commands.source.randrange(2 * CLIENTS), commands.waiting()
    taken = {word for line in waiting.values() for word in line.split()} & set(commands.keys)
    if place < CLIENTS and place not in waiting and not (is_apart and taken & set(wait.split())):
      waiting[place] = wait
      print(f"client {place}: {waiting[place]}")
      for server in (ours, redis):
        server.clients[place].send(request(*waiting[place].split()))
    else:
      for line in commands.others():
        print(line)
        here, there = (server.other.ask(*line.split()) for server in (ours, redis))
        assert here == there
    expected = redis.answers(set(waiting), set())
    found = ours.answers(set(waiting), set(expected))
    for place in sorted({*expected, *found}):
      pair = [answers.get(place) for answers in (expected, found)]
      command = waiting.pop(place)
      assert pair[0] == pair[1], f"{command} gets {pair[0]} at Redis, but {pair[1]}"
      print(f"  client {place} gets {pair[0]}")
      ended += place in before
  return ended


@pytest.mark.needs(LUA)
@pytest.mark.shapes(routing="proxy")
def test_the_same_clients_wait_as_at_redis(shape, start_redis, size, seed, capsys):
  address, ended = start_redis().address, 0
  follows = shape.asked == "follower" and not shape.may_be_other
  leader = shape.store.redis_address(shape.leader) if follows else None
  for number in range(size(1000, 50_000) // ROUND_COMMANDS):
    source = random.Random(f"{seed} {shape.asked} {number}")
    ours = Server(shape.address, source.choice(shape.addresses), leader)
    redis = Server(address, address, None)
    # Clients that wait for keys of another group are served in any order, so no two share a key.
    ended += play(Commands(source, shape.tag), ours, redis, is_apart=shape.may_be_other)
    ours.close()
    redis.close()
    # Only the round that fails is shown.
    capsys.readouterr()
  assert ended > 0
