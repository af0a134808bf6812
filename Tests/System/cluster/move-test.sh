#!/usr/bin/env bash
# Replicas of a real group come to other addresses: one by itself, with copies of its folder beside it, then
# all at once. It has a cluster of its own on ports 206gi and deletes it afterwards; exit code 1: a replica
# did not come back, or a copy was let in.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh
trial_begin move 20600
moved=() before=()

at() { echo "127.0.0.1:$((SHARDKV_PORT_BASE + $1))"; }
# Becomes the replica of a folder, so that its process is the one that was started: run_at FOLDER ARGUMENT...
run_at() {
  local folder=$SHARDKV_CLUSTER_DIR/$1
  shift
  exec "${before[@]}" "$SHARDKV_BIN/shardkv-server" run --data "$folder" --controllers "$(at 1),$(at 2),$(at 3)" "$@" \
    >>"$SHARDKV_CLUSTER_DIR/moved.log" 2>&1
}
# Waits until the group has a voter there that lacks nothing.
wait_member() {
  local _
  for _ in {1..600}; do
    if cluster cli group members 1 2>/dev/null | grep -Eq "$(at "$1") +(voter|leader) +0 *$"; then
      return
    fi
    wait_for 0.1
  done
  fail "the group does not know $(at "$1"); $(tail -3 "$SHARDKV_CLUSTER_DIR/moved.log")"
}
# A leader binds each folder to its replica as soon as it has heard of it, by entries of their own: waits until
# it has heard of all, and there is no new one.
wait_bound() {
  local port change last='' _
  for port in 11 12 13; do wait_member "$port"; done
  for _ in {1..600}; do
    cluster cli put before moving --timeout 60s >/dev/null
    change=$(cluster cli group members 1 --json | grep -o '"membershipIndex":[^,]*,"settled":true') || change=
    if [[ -n $change && $change == "$last" ]]; then return; fi
    last=$change
  done
  fail "the members of the group keep changing"
}
# A copy of the folder must end with 78, since the group knows the replica elsewhere.
expect_dismissed() {
  local before=(timeout 120)
  expect 78 "" run_at copy --advertise "$(at "$1")+$((SHARDKV_PORT_BASE + 198))"
}

trial_up --groups 1
wait_bound
cp -r "$SHARDKV_CLUSTER_DIR/g1n3/data" "$SHARDKV_CLUSTER_DIR/copy"
expect_dismissed 98
echo "a copy next to the original was refused"

cluster kill g1n3 >/dev/null
run_at g1n3/data --advertise "$(at 99)" &
moved+=($!)
wait_member 99
echo "a replica came back at another address"
expect_dismissed 97
echo "the old folder was refused"

kill "${moved[0]}"
wait "${moved[0]}" || true
cluster kill g1n1 g1n2 >/dev/null
ids=$("$SHARDKV_BIN/shardkv-server" journal inspect "$SHARDKV_CLUSTER_DIR/g1n1/data" |
  sed -n 's/^Members *//p')
members=
port=71
for member in $ids; do
  members+="${members:+,}${member%%=*}=$(at "$port")"
  port=$((port + 1))
done
for node in g1n1 g1n2 g1n3; do
  # A process that was killed may take a moment to let go of its folder.
  wait_until "" "$SHARDKV_BIN/shardkv-server" move --data "$SHARDKV_CLUSTER_DIR/$node/data" --members "$members"
done
for node in g1n1 g1n2 g1n3; do
  run_at "$node/data" &
  moved+=($!)
done
for port in 71 72 73; do wait_member "$port"; done
[[ $(cluster cli get before --timeout 60s) == moving ]] || fail "the old data is missing"
cluster cli put after moving --timeout 60s >/dev/null
echo "all replicas came back at other addresses"
