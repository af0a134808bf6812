#!/usr/bin/env bash
# Released and new nodes carry out the same random commands in one group: their states must agree.
#
# Usage: Tests/System/upgrade/mixed-test.sh [COMMANDS [FOLDER]]
#
# Starts a group of released nodes, upgrades one of them and later another one, and sends COMMANDS random Redis
# commands (default 100000) meanwhile. Each replica leads in turn. Then all replicas must have the same state.
# FOLDER (default SHARDKV_RELEASED) has a folder with programs.tar.xz for each released version, or is one.
# The exit code is 1 if the states differ.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
# shellcheck source=Tests/System/support/released.sh
source Tests/System/support/released.sh

commands=${1:-100000} released=${2:-${SHARDKV_RELEASED:-}}
each_released "$released" "$0" "$commands"
need curl python3
export SHARDKV_REDIS_ROUTING=proxy
trial_begin mixed 21600
unpack_released "$released"

# How many comparisons found the state of g1n1 to be that of its group.
comparisons() {
  curl -fsS "http://127.0.0.1:$((SHARDKV_PORT_BASE + 111))/metrics" |
    awk '/^shardkv_raft_state_comparisons_total.*"equal"/ { print $2 }'
}

# Replicas compare their states every 20 s. One that differs from two others says so in its log, as these do.
expect_agreement() {
  local before try
  before=$(comparisons)
  # The second comparison from now on begins after all commands.
  for try in {1..500}; do
    if (($(comparisons) > before + 1)); then break; fi
    ((try < 500)) || fail "the replicas do not agree on a state"
    wait_for 0.2
  done
  if grep -E 'differ|rebuil' "$SHARDKV_CLUSTER_DIR"/*/log; then fail "the states differ"; fi
  echo "The states agree while $1."
}

SHARDKV_BIN=$old trial_up --groups 1
addresses=()
for port in 211 212 213; do addresses+=("127.0.0.1:$((SHARDKV_PORT_BASE + port))"); done
turns=30
for ((turn = 0; turn < turns; turn++)); do
  if ((turn == 0)); then SHARDKV_BIN=$new cluster restart g1n1 >/dev/null; fi
  if ((turn == turns / 2)); then
    expect_agreement "one of three nodes is upgraded"
    SHARDKV_BIN=$new cluster restart g1n2 >/dev/null
  fi
  replica=$((11 + turn % 3))
  until new_cli group transfer 1 "127.0.0.1:$((SHARDKV_PORT_BASE + replica))" >/dev/null 2>&1; do wait_for 0.2; done
  Tests/System/run upgrade/redis-random --commands $((commands / turns + 1)) --seed "$turn" "${addresses[@]}" >>"$SHARDKV_CLUSTER_DIR/counts"
done

expect_agreement "two of three nodes are upgraded"
awk '{ answered += $1; refused += $2 } END { print answered " commands were answered, " refused " with an error" }' \
  "$SHARDKV_CLUSTER_DIR/counts"
echo PASS
