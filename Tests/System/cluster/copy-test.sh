#!/usr/bin/env bash
# Folders of a real group are put back from copies: those of two replicas, which must not begin without the
# third, then all. It has a cluster of its own on ports 290gi and deletes it afterwards; exit code 1: a write
# is gone, and nobody says so.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh
trial_begin copy 29000

# Copies folders while their replicas write: copy NODE...
copy() {
  local node
  for node in "$@"; do
    rm -rf "$SHARDKV_CLUSTER_DIR/$node/copy"
    cp -a "$SHARDKV_CLUSTER_DIR/$node/data" "$SHARDKV_CLUSTER_DIR/$node/copy"
  done
}
# put_back NODE...
put_back() {
  local node
  for node in "$@"; do
    rm -rf "$SHARDKV_CLUSTER_DIR/$node/data"
    mv "$SHARDKV_CLUSTER_DIR/$node/copy" "$SHARDKV_CLUSTER_DIR/$node/data"
  done
}
all=(g1n1 g1n2 g1n3)

trial_up --groups 1
cluster cli put one before --timeout 60s >/dev/null
copy g1n1 g1n2
for number in {1..20}; do cluster cli put "two$number" after --timeout 60s >/dev/null; done
cluster kill "${all[@]}" >/dev/null
put_back g1n1 g1n2
cluster start g1n1 g1n2 >/dev/null 2>&1 || true
wait_until "can elect a leader only if every replica answers" cluster cli status
if cluster cli --timeout 3s put three never >/dev/null 2>&1; then fail "two old folders elected a leader without the third"; fi
echo "two replicas with old folders wait for the third"
cluster start g1n3 >/dev/null 2>&1 || true
for number in {1..20}; do wait_until after cluster cli get "two$number"; done
echo "the third replica had the newer writes"

copy "${all[@]}"
cluster cli put four lost --timeout 60s >/dev/null
cluster kill "${all[@]}" >/dev/null
put_back "${all[@]}"
cluster start "${all[@]}" >/dev/null 2>&1 || true
wait_until after cluster cli get two20
if cluster cli get four >/dev/null 2>&1; then fail "the copies have what came after them"; fi
wait_until "Group 1 continued from copies of its folders" cluster cli status
wait_until "Group 1 continued from copies of its folders" cluster cli history
wait_until '"beganFromCopies":{"upTo":' cluster cli status --json
grep -qF "continues from copies" "$SHARDKV_CLUSTER_DIR"/g1n?/log* || fail "no log reports it"
echo "a group that continued from copies reports it"
