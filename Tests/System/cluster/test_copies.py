"""Folders are restored from copies: no write may be gone unless the cluster says so."""

import os
import shutil

from processes import run

ALL = ("g1n1", "g1n2", "g1n3")


def copy(store, *nodes):
  for node in nodes:
    run("cp", "-a", store.data(node), node)


def restart_from_copies(store, *nodes):
  """Kills all replicas, and starts only these."""
  store.control("kill", *ALL)
  for node in nodes:
    shutil.rmtree(store.data(node))
    os.rename(node, store.data(node))
  store.control("start", *nodes, check=False)


def test_two_old_folders_wait_for_the_third_replica(start_store):
  store = start_store(groups=1)
  store.patient("put", "one", "before")
  copy(store, "g1n1", "g1n2")
  for number in range(20):
    store.patient("put", f"two{number}", "after")
  restart_from_copies(store, "g1n1", "g1n2")
  store.cli.wait_for("can elect a leader only if every replica answers", "status")
  assert store.cli.attempt("--timeout", "3s", "put", "three", "never")[0] != 0
  store.control("start", "g1n3", check=False)
  for number in range(20):
    store.cli.wait_for("after", "get", f"two{number}")


def test_a_group_that_continues_from_copies_reports_it(start_store):
  store = start_store(groups=1)
  store.patient("put", "one", "before")
  copy(store, *ALL)
  store.patient("put", "two", "lost")
  restart_from_copies(store, *ALL)
  store.cli.wait_for("before", "get", "one")
  assert store.patient.attempt("get", "two")[0] == 1
  for command in ("status", "history"):
    store.cli.wait_for("Group 1 continued from copies of its folders", command)
  store.cli.wait_for('"beganFromCopies":{"upTo":', "status", "--json")
  assert "continues from copies" in store.logs()
