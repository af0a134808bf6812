"""Released and new nodes in one group carry out random commands: their states must agree."""

import re
import time

import pytest

from bulk import NAME, pour
from commands import KEYED
from processes import PATIENCE, wait_for
from resp import Connection
from resp import request as encoded
from stories import TAGS, Link, Stories

TURNS = 30
# Also those whose results nobody can compare: all replicas must draw the same.
NAMES = (*KEYED * 3, "times", "rough", "pops", "draws", "lookups", "blocking", "databases")


class Sender:
  """One connection, which continues at the next address when its server closes it."""

  def __init__(self, stories, addresses, place, flushes):
    self.flushes = flushes
    self.stories, self.addresses, self.place, self.answered = stories, addresses, place, 0
    self.connect()

  def connect(self):
    self.place = (self.place + 1) % len(self.addresses)
    self.wire, self.link = Connection(self.addresses[self.place]), Link(TAGS)

  def send(self, tag):
    stories = self.stories
    stories.commands.tag = tag
    draw = stories.random.random()
    if draw < 0.3:
      requests = stories.transaction(self.link)
    else:
      names = ("great",) if draw < 0.31 else NAMES
      requests = [stories.commands.request(*names) for _ in range(6 if draw < 0.31 else 200)]
    requests = [one for one in requests if not one[0].upper().startswith(b"FLUSH") or self.flushes]
    for request in requests:
      self.link.note(request)
    self.wire.send(b"".join(encoded(*request) for request in requests))
    for request in requests:
      reply = self.wire.receive(time.monotonic() + PATIENCE)
      if reply is None:
        assert self.wire.is_closed, f"no answer to {request}"
        self.wire.close()
        self.connect()
        return
      if request[0].upper() == b"DUMP" and reply[0].kind == "$":
        stories.commands.note(request, reply[0].content)
      self.answered += 1


def send_commands(store, count, seed, flushes):
  """Only the last state of a key is compared, so each thousand commands have keys of their own."""
  stories = Stories(seed, epoch=2_000_000_000, one_slot=False)
  addresses = [store.redis_address(node) for node in store.nodes(1)]
  senders = [Sender(stories, addresses, place, flushes) for place in range(3)]
  while (answered := sum(sender.answered for sender in senders)) < count:
    stories.random.choice(senders).send(f"{{{seed} {answered // 1000}}}".encode())


def expect_agreement(store):
  """Until the upgrade is confirmed, replicas compare their whole states every 20 s, however large
  these are. The second comparison begins after all commands."""

  def comparisons():
    return store.metric("g1n1", 'shardkv_raft_state_comparisons_total.*"equal"')

  before = comparisons()
  wait_for(lambda: comparisons() > before + 1, PATIENCE, "the replicas do not agree", 0.5)
  assert not re.findall(".*(?:differ|rebuil).*", store.logs())


@pytest.mark.slow
def test_released_and_new_replicas_have_the_same_state(start_store, old_programs, size, seed):
  store = start_store(groups=1, controllers=1, routing="proxy", programs=old_programs)
  for upgraded in ("g1n1", "g1n2"):
    store.control("restart", upgraded)
    for turn in range(TURNS // 2):
      store.cli.wait_for("", "group", "transfer", 1, store.peer(f"g1n{turn % 3 + 1}"))
      # A later FLUSHALL would remove the differences before they are seen.
      send_commands(store, size(100_000, 1_000_000) // TURNS, f"{seed} {upgraded} {turn}",
                    flushes=turn == 0 and upgraded == "g1n1")
    expect_agreement(store)


@pytest.mark.slow
def test_released_and_new_replicas_agree_while_keys_expire(start_store, old_programs):
  """Thousands of keys expire in the moments before each comparison, and an entry removes only some
  of them. So the states are equal only if the replicas remove them in the same order."""
  store = start_store(groups=1, controllers=1, routing="proxy", programs=old_programs)
  store.control("restart", "g1n1")
  store.wait_fresh_leader(1)
  first = int(time.time()) // 20 * 20_000
  for number in range(40):
    deadline = first + 20_000 * (1 + number % 4) - number % 3
    pour(store.redis_address("g1n1"), 2_000, "SET", f"{{{number % 5}}}{NAME}", 1, "PXAT", deadline,
         seed=number)
  expect_agreement(store)
