"""Sends random commands on all types, valid and not, to the Redis ports of a cluster in turn. Their
answers do not matter: mixed-test.sh compares the states of the replicas afterwards."""

import argparse
import time

from commands import KEYED
from resp import Address, Connection, address
from resp import request as encoded
from stories import TAGS, Link, Stories

PATIENCE_SECONDS = 20
# Also those whose results nobody can compare: all replicas must draw the same.
NAMES = (*KEYED * 3, "times", "rough", "pops", "draws", "lookups", "blocking", "databases")


class Sender:
  """One connection, which continues at the next address when its server closes it."""

  def __init__(self, stories: Stories, addresses: list[Address], place: int) -> None:
    self.stories, self.addresses, self.place = stories, addresses, place
    self.answered = self.refused = 0
    self.connect()

  def connect(self) -> None:
    self.place = (self.place + 1) % len(self.addresses)
    self.wire, self.link = Connection(self.addresses[self.place]), Link(TAGS)

  def send(self) -> None:
    stories = self.stories
    stories.commands.tag = stories.random.choice(TAGS)
    draw = stories.random.random()
    if draw < 0.3:
      requests = stories.transaction(self.link)
    else:
      names = ("great",) if draw < 0.31 else NAMES
      requests = [stories.commands.request(*names) for _ in range(6 if draw < 0.31 else 200)]
    for request in requests:
      self.link.note(request)
    self.wire.send(b"".join(encoded(*request) for request in requests))
    for request in requests:
      reply = self.wire.receive(time.monotonic() + PATIENCE_SECONDS)
      if reply is None:
        self.wire.close()
        self.connect()
        return
      if request[0].upper() == b"DUMP" and reply[0].kind == "$":
        stories.commands.note(request, reply[0].content)
      self.answered += 1
      self.refused += reply[0].kind == "-"


def main() -> None:
  parser = argparse.ArgumentParser(description=__doc__)
  parser.add_argument("--commands", type=int, default=1000, help="how many must be answered")
  parser.add_argument("--seed", default="1", help="for the choice of commands")
  parser.add_argument("addresses", nargs="+", type=address, metavar="HOST:PORT")
  options = parser.parse_args()
  stories = Stories(options.seed, epoch=2_000_000_000, one_slot=False)
  senders = [Sender(stories, options.addresses, place) for place in range(3)]
  while sum(sender.answered for sender in senders) < options.commands:
    stories.random.choice(senders).send()
  print(sum(sender.answered for sender in senders), sum(sender.refused for sender in senders))


if __name__ == "__main__":
  main()
