"""The nodes of shardkv that a comparison asks, and the tags of the keys that each of them takes."""

import dataclasses

from resp import Address, Connection
from store import slot
from stories import TAGS


@dataclasses.dataclass
class Node:
  address: Address
  tags: list[bytes]
  # Whether it only answers reads, and sends all other requests to this leader.
  leader: Address | None = None


@dataclasses.dataclass
class Layout:
  nodes: list[Node]
  # Whether clients have to know where keys are.
  redirects: bool
  # Whether more than one group has data.
  is_split: bool

  @property
  def writers(self) -> list[Node]:
    return [node for node in self.nodes if node.leader is None]


def layout(addresses: list[Address]) -> Layout:
  """Of the cluster with these nodes. With routing redirect, one of them is enough."""
  first = Connection(addresses[0], 10)
  try:
    if b"cluster_enabled:1" in first.ask("INFO", "cluster").content:
      return of_slots(first)
    is_split = first.ask("SWAPDB", 0, 0).kind == "-"
    # Keys without a tag are in slots of their own. With several groups they are the hard case.
    tags = [*TAGS, b""] + [b""] * (6 if is_split else 0)
    return Layout([Node(address, tags) for address in addresses], False, is_split)
  finally:
    first.close()


def of_slots(connection: Connection) -> Layout:
  nodes: dict[Address, Node] = {}
  leaders = set()
  for low, high, *servers in ([part.content for part in row.content]
                              for row in connection.ask("CLUSTER", "SLOTS").content):
    tags = [tag for tag in TAGS if low <= slot(tag) <= high]
    places = [(server[0].content.decode(), server[1].content) for server in servers]
    leaders.add(places[0])
    for place in places:
      node = nodes.setdefault(place, Node(place, [], None if place == places[0] else places[0]))
      node.tags += tags
  return Layout([node for node in nodes.values() if node.tags], True, len(leaders) > 1)
