"""Runs the Swift suite `AgainstCluster`: namespaces, leases and locks of `KVClient`."""

import re

from processes import ROOT, Command


def test_namespaces_leases_and_locks(test_programs, start_store):
  store = start_store(controllers=1, replicas=1, etcd_history_max="1MiB")
  said = Command("env", "-C", ROOT, f"{test_programs}/shardkvPackageTests.xctest").expect(
    0, "", "--testing-library", "swift-testing", "--filter", r"^KVClientTests\.AgainstCluster",
    SHARDKV_ENDPOINTS=store.peer("c1"), SHARDKV_CLUSTER_DIR=store.folder)
  assert re.search(r"Test run with [1-9]\d* tests .* passed", said) and "skipped" not in said
