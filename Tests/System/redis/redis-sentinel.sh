#!/usr/bin/env bash
# redis-py finds the leader of a group as it finds a master with Redis Sentinel, and the new leader after the
# first one was killed; with both kinds of routing.
#
# Usage: Tests/System/redis/redis-sentinel.sh
#
# Needs PyPI for redis in .build/redis-venv; otherwise it prints SKIPPED. Exits with 1 if something failed.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh

python=.build/redis-venv/bin/python
need_modules .build/redis-venv redis redis
export PYTHONDONTWRITEBYTECODE=1

trial_begin sentinel 26900
base=$((SHARDKV_PORT_BASE + 210))
for routing in proxy redirect; do
  export SHARDKV_REDIS_ROUTING=$routing SHARDKV_REDIS_MASTER_NAME=shop
  trial_up --groups 1
  log=$SHARDKV_CLUSTER_DIR/$routing
  "$python" Tests/System/redis/sentinel_clients.py \
    "127.0.0.1:$((base + 1)),127.0.0.1:$((base + 2)),127.0.0.1:$((base + 3))" shop --wait-for-switch >"$log" &
  client=$!
  wait_until 'kill it now' cat "$log"
  port=$(sed -nE 's/^master .*:([0-9]+): kill it now$/\1/p' "$log")
  cluster kill "g1n$((port - base))"
  wait "$client" || fail "$(cat "$log")"
  step "$routing:"
  cat "$log"
done
