"""Replicas come back at other addresses: one by itself, then all at once. Copies are refused."""

import re

from processes import PATIENCE, SERVER, run, wait_for


def wait_member(store, address):
  """Waits until the group has a voter there that lacks nothing."""
  row = re.compile(rf"(?m){address} +(voter|leader) +0 *$")
  wait_for(lambda: row.search(store.cli("group", "members", 1, check=False)), PATIENCE,
           f"the group does not know {address}", 0.1)


def wait_bound(store):
  """A leader binds each folder to its replica by an entry of its own. Waits for the last one."""
  for node in store.nodes(1):
    wait_member(store, store.peer(node))
  changes = [None]

  def is_steady():
    store.patient("put", "before", "moving")
    said = store.cli("group", "members", 1, "--json", check=False)
    changes.append(re.findall(r'"membershipIndex":[^,]*,"settled":true', said))
    return changes[-1] and changes[-1] == changes[-2]

  wait_for(is_steady, PATIENCE, "the members of the group keep changing")


def test_replicas_move_and_copies_are_refused(start_store, ports):
  store = start_store(groups=1)
  server = SERVER.plus("run", "--controllers", store.environment["SHARDKV_ENDPOINTS"], "--data")

  def address():
    return f"127.0.0.1:{next(ports)}"

  wait_bound(store)
  run("cp", "-r", store.data("g1n3"), "copy")
  server.expect(78, "", "copy", "--advertise", f"{address()}+{next(ports)}")

  store.control("kill", "g1n3")
  new = address()
  moved = server.start(store.data("g1n3"), "--advertise", new, log="moved.log")
  wait_member(store, new)
  server.expect(78, "", "copy", "--advertise", f"{address()}+{next(ports)}")

  moved.terminate()
  moved.wait()
  store.control("kill", "g1n1", "g1n2")
  known = re.search("(?m)^Members.*", SERVER("journal", "inspect", store.data("g1n1")))[0]
  members = {name: address() for name in re.findall(r"(\w+)=", known)}
  assert len(members) == 3
  for node in store.nodes(1):
    # A process that was killed may take a moment to let go of its folder.
    SERVER.wait_for("", "move", "--data", store.data(node), "--members",
                    ",".join(map("=".join, members.items())))
  for node in store.nodes(1):
    server.start(store.data(node), log="moved.log")
  for new in members.values():
    wait_member(store, new)
  assert store.patient("get", "before") == "moving"
  store.patient("put", "after", "moving")
