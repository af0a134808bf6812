"""A majority is lost for good: one command, and clients are served again. New replicas join, and
old folders that turn up are refused."""

import os
import re

from processes import SERVER


def recover(store, node, code, text, *options):
  SERVER.expect(code, text, "recover", "--data", store.data(node), *options)


def lose_majority(store, group):
  """Kills the group, and takes away the folders of all but its first node."""
  store.control("kill", *store.nodes(group))
  for node in store.nodes(group)[1:]:
    os.rename(store.data(node), f"{node}.old")


def replace_lost(store, group):
  SERVER.expect(78, "", "run", "--data", f"{store.nodes(group)[1]}.old", "--controllers",
                store.environment["SHARDKV_ENDPOINTS"])
  for node in store.nodes(group)[1:]:
    new = SERVER("id").strip()
    said = SERVER("journal", "inspect", f"{node}.old", "--json")
    old = dict(re.findall(r'"(\w+)":"(\w+)"', said))
    SERVER("init", "--data", store.data(node), "--cluster-id", old["cluster"], "--group", group,
           "--group-id", old["groupIdentity"], "--replica-id", new, "--join", store.peer(node))
    store.control("start", node)
    store.patient("group", "add", group, f"{new}={store.peer(node)}")


def test_a_group_and_then_the_controllers_recover(start_store):
  store = start_store(groups=1)
  values = {f"key{number}": f"value{number}" for number in range(5)}
  for pair in values.items():
    store.patient("put", *pair)
  # At a start, only the end of such a log is read into memory.
  for _ in range(8):
    store.patient.expect(0, "", "put", "long", "-", given="v" * 1_000_000)
  recover(store, "g1n1", 78, "in use by another process", "--yes")
  store.control("kill", "g1n1")
  recover(store, "g1n1", 78, "a majority of group 1 still exists", "--yes")
  recover(store, "nowhere", 78, "contains no replica", "--yes")
  store.control("start", "g1n1")

  lose_majority(store, 1)
  store.control("start", "g1n1")
  store.cli.wait_for("shardkv-server recover", "status")
  store.control("kill", "g1n1")
  recover(store, "g1n1", 64, "Lost: what was acknowledged")
  recover(store, "g1n1", 0, "and the only replica there", "--yes")
  store.control("start", "g1n1")
  store.cli.wait_for("", "put", "after", "loss", "--timeout", "1s")
  assert store.connect().ask("HSET", "needs", "level", "4").content == 1
  assert {key: store.patient("get", key) for key in values} == values
  store.control("kill", "g1n1")
  recover(store, "g1n1", 78, "so no recovery is needed: start it", "--yes")
  store.control("start", "g1n1")
  replace_lost(store, 1)
  store.control("kill", "g1n1")
  assert store.patient("get", "after") == "loss"
  store.control("start", "g1n1")

  lose_majority(store, 0)
  recover(store, "c1", 0, "and the only replica there", "--yes")
  store.control("start", "c1")
  store.cli.wait_for("", "weight", 1, 3, "--timeout", "1s")
  replace_lost(store, 0)
  store.cli.wait_for("", "status", "--check")
  assert {key: store.patient("get", key) for key in values} == values
