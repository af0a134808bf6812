#!/usr/bin/env bash
# Takes a real cluster through its life: start, write, lose a node, grow, shrink, stop, start again.
# What every step must answer is written beside it. Ports are 181gi, away from a user's own cluster.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh
export TMPDIR=${TMPDIR:-/tmp}
trial_begin cluster 18100
export SHARDKV_SNAPSHOT_BYTES=65536
SERVER=$SHARDKV_BIN/shardkv-server
KEYS=50

# Only a cluster that has failed takes so long.
cli() { cluster cli "$@" --timeout 120s; }

finish() {
  local status=$?
  if ((status != 0)); then
    echo "cluster-test.sh: failed; last lines of the nodes' logs:"
    for log in "$SHARDKV_CLUSTER_DIR"/*/log; do
      echo "--- $log"
      tail -n 5 "$log" || true
    done
  fi
  trial_end
}
trap finish EXIT

# prints TEXT COMMAND...: the command ends with 0 and prints just that.
prints() {
  local wanted=$1 got
  shift
  got=$("$@")
  [[ $got == "$wanted" ]] || fail "'$*' printed '$got', expected '$wanted'"
}

# Succeeds if one of the nodes has a snapshot that can be read. A node makes one in the background, and deletes
# the one before it.
look_at_snapshots() {
  local snapshot
  for snapshot in "$SHARDKV_CLUSTER_DIR"/{c1,g1n1,g1n2,g2n1}/data/snap-*[0-9a-f]; do
    if [[ -f $snapshot ]]; then
      expect 0 "its state can be restored" "$SERVER" snapshot verify "$snapshot" &&
        expect 0 "configuration" "$SERVER" snapshot inspect "$snapshot" && return
    fi
  done
  echo "no node has a readable snapshot"
  return 1
}


write_all() { for ((i = 0; i < KEYS; i++)); do cli append "key$i" "$1" >/dev/null; done; }
read_all() { for ((i = 0; i < KEYS; i++)); do prints "$1" cli get "key$i"; done; }

step "start 3 controllers and 2 groups of 3"
cluster up --detach --fresh >/dev/null 2>&1
step "write and read $KEYS keys"
write_all a
read_all a
step "export all keys, lose some and import them again"
prints 3 cli incr visits 3
expect 1 "not an integer" cli incr key0
prints OK cli expire visits 1h
cli export "$SHARDKV_CLUSTER_DIR/keys" 2>/dev/null
cli delete key7 >/dev/null
cli put key8 changed >/dev/null
cli persist visits >/dev/null
expect 0 "$((KEYS + 1)) keys imported" cli import "$SHARDKV_CLUSTER_DIR/keys"
read_all a
cmp "$SHARDKV_CLUSTER_DIR/keys" <(cli export)
expect 65 "line 1: " cli import <<<'{"key":"a"}'
step "show the whole cluster through one controller"
wait_until "Every group survives 1 failure." \
  cli status --check --endpoints "127.0.0.1:$((SHARDKV_PORT_BASE + 1))"
step "check --expect, and refuse leases that are too short"
expect 1 "it is now 1, not 0" cli move 0 2 --expect 0
expect 64 "a lease would end after" "$SERVER" \
  run --data "$SHARDKV_CLUSTER_DIR/none" --read-lease --clock-drift-max 1000
step "inspect folders and snapshots of running nodes"
# More than SHARDKV_SNAPSHOT_BYTES, so that each group makes a snapshot.
for ((i = 0; i < 4; i++)); do cli put "large$i" "$(printf '%080000d' "$i")" >/dev/null; done
wait_until "" look_at_snapshots
for node in c1 g1n1 g1n2 g2n1; do
  data=$SHARDKV_CLUSTER_DIR/$node/data
  expect 0 ": sound" "$SERVER" journal verify "$data"
  expect 0 "in use by process" "$SERVER" journal inspect "$data"
done
expect 66 "contains no replica" "$SERVER" journal verify "$SHARDKV_CLUSTER_DIR/g1n1"
expect 66 "No such file" "$SERVER" journal inspect "$SHARDKV_CLUSTER_DIR/none"
expect 64 "use inspect or verify" "$SERVER" snapshot show "$SHARDKV_CLUSTER_DIR/none"
step "damage copies of a folder"
cp -r "$SHARDKV_CLUSTER_DIR/g1n1/data" "$SHARDKV_CLUSTER_DIR/copy"
segment=$(find "$SHARDKV_CLUSTER_DIR/copy" -name 'wal-*.log' | sort | head -n 1)
printf 'X' | dd of="$segment" bs=1 seek=200 conv=notrunc status=none
expect 65 "$(basename "$segment"), byte " "$SERVER" journal verify "$SHARDKV_CLUSTER_DIR/copy"
expect 65 "damaged at byte" "$SERVER" snapshot verify "$segment"
step "kill a node of each group without warning, write, start them again"
cluster kill g1n1 g2n2
write_all b
cluster start g1n1 g2n2
read_all ab
step "start a node whose killed process is still exiting"
cluster kill g1n1
sleep 2 &
echo "$! $(cut -d ' ' -f 22 "/proc/$!/stat")" | tee "$SHARDKV_CLUSTER_DIR/g1n1/pid" \
  >"$SHARDKV_CLUSTER_DIR/g1n1/ending"
cluster start g1n1
wait $!
[[ $(cluster status) =~ g1n1[^$'\n']*up ]]
step "refuse changes that need a group without a majority"
cluster kill g1n1 g1n2
# These wait for the lost replicas as long as --timeout says.
briefly() { cluster cli "$@" --timeout 8s; }
expect 1 "group 1, which has the data of" briefly leave 1
expect 1 "group 1, which is to get" briefly move 63 1
expect 69 "Group 1 has lost its majority" briefly status --check
cluster start g1n1 g1n2
cli health >/dev/null
step "pause a node, write, resume it"
cluster stop g1n2
write_all c
cluster cont g1n2
step "add a group: shards move to it"
cluster add-group
read_all abc
step "write and remove the first group: its shards move away"
write_all d
cluster remove-group 1
read_all abcd
step "stop everything and start it again"
cluster down 2>/dev/null
cluster up --detach >/dev/null 2>&1
read_all abcd
step "replace the cluster by one with other sizes"
cluster up --detach --fresh --groups 1 --replicas 1 --controllers 1 --shards 8 >/dev/null 2>&1
expect 0 "8 shards" cli query
step "done"
