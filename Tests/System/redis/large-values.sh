#!/usr/bin/env bash
# Large values, commands and answers on a real cluster of two groups, while 50 other clients read and write
# small values. Prints how long these wait.
#
# Usage: Tests/System/redis/large-values.sh [values | libraries | memory | collections]...
#
#   values       a value of 16 MiB and a transaction of 64 MiB are written and read at every kind of node, moved,
#                backed up, restored, exported and imported; also transactions with such values over two groups
#   libraries    BullMQ's addBulk, Django's cache with pages of 5 MB, LRANGE and KEYS with millions of elements
#   memory       ten clients write 16 MiB each for half a minute, to nodes that may use 1 GiB
#   collections  collections of 1,000,000 elements are moved, written to a snapshot and deleted
#
# Without a name it runs all of them, which takes several minutes. Needs PyPI for redis, django and bullmq in
# .build/large-venv; otherwise it prints SKIPPED. Exits with 1 if an answer is wrong, a request fails, a node ends
# or a group elects a leader. Waiting times are only shown.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh

parts=("$@")
if ((${#parts[@]} == 0)); then parts=(values libraries memory collections); fi
need_modules .build/large-venv bullmq,django,hiredis,redis bullmq django hiredis redis
export PYTHONDONTWRITEBYTECODE=1 SHARDKV_REDIS_ROUTING=proxy

trial_begin large 27700
for part in "${parts[@]}"; do
  if [[ $part == memory ]]; then export SHARDKV_MEMORY_MAX=1GiB; else unset SHARDKV_MEMORY_MAX; fi
  trial_up --controllers 1
  echo "=== $part"
  .build/large-venv/bin/python Tests/System/redis/large_values.py "$part" || {
    # The reason for an election is only in the logs, which are deleted at the end.
    tail -n 15 "$SHARDKV_CLUSTER_DIR"/g*/log
    exit 1
  }
done
