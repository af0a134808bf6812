#!/usr/bin/env bash
# A cluster of released nodes is upgraded one by one, put back, upgraded again and confirmed, while clients
# append; each replica leads while the group is mixed. `upgrade-test.sh [FOLDER]`: FOLDER (default
# SHARDKV_RELEASED) has a folder for each released version, or is one: with programs.tar.xz, with
# cluster.tar.xz, a folder that they made, and perhaps with backup.tar.xz, a backup and an export of its keys.
# It has a cluster of its own on ports 212gi and deletes it afterwards; the exit code is 1 if an operation
# failed, a write was lost, a replica was rebuilt, or a folder or backup has not all that it had.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

released=${1:-${SHARDKV_RELEASED:-}}
# shellcheck source=Tests/System/support/released.sh
source Tests/System/support/released.sh
each_released "$released" "$0"
trial_begin upgrade 21200
unpack_released "$released"

# Restarts nodes with the programs of a folder: run_with FOLDER NODE...
run_with() {
  local programs=$1
  shift
  SHARDKV_BIN=$programs cluster restart "$@"
}

nodes=(g1n1 g1n2 g1n3 c1 c2 c3)
SHARDKV_BIN=$old trial_up --groups 1
eval "$(cluster env)"
"$new/shardkv-cli" bench -c 16 -z 7200 --mix append=100 --verify --timeout 120s \
  >"$SHARDKV_CLUSTER_DIR/result" &
bench=$!
step "released nodes serve; upgrade g1n1, and let each replica lead"
run_with "$new" g1n1
for replica in 11 12 13; do
  new_cli group transfer 1 "127.0.0.1:$((SHARDKV_PORT_BASE + replica))" >/dev/null
  wait_for 0.5
done
# Where the released version knows the same features there is nothing that must not be done.
level() { new_cli upgrade --json | grep -o "\"$1\":[0-9]*" | cut -d: -f2 | sort -n | head -1; }
is_newer=
if (($(level newest) > $(level knownLevel))); then is_newer=1; fi
if [[ -n $is_newer ]] && new_cli upgrade --confirm >/dev/null 2>&1; then
  fail "a partly upgraded group counts as upgraded"
fi
step "upgrade the others"
run_with "$new" "${nodes[@]:1}"
step "return all nodes to the released version"
run_with "$old" "${nodes[@]}"
step "upgrade all again, and confirm"
run_with "$new" "${nodes[@]}"
new_cli upgrade --confirm | tail -1
if [[ -n $is_newer ]]; then
  step "a node of the released version is refused now"
  cluster kill g1n3 >/dev/null
  SHARDKV_BIN=$old cluster start g1n3 >/dev/null 2>&1 || true
  for try in {1..600}; do
    if [[ ! $(cluster status) =~ g1n3[^$'\n']*up ]]; then break; fi
    ((try < 600)) || fail "the released program runs in a group that uses newer features"
    wait_for 0.2
  done
  SHARDKV_BIN=$new cluster start g1n3 >/dev/null
fi
wait_for 1
# The bench reads everything back when it is asked to stop.
kill -INT "$bench"
wait "$bench" || true
cat "$SHARDKV_CLUSTER_DIR/result"
grep -q '^Failed *0 errors, 0 with unknown outcome' "$SHARDKV_CLUSTER_DIR/result" ||
  fail "operations failed"
grep -q '^Verified.*: 0 lost, 0 doubled, 0 reordered' "$SHARDKV_CLUSTER_DIR/result" || fail "writes were lost"
if grep -l 'rebuil' "$SHARDKV_CLUSTER_DIR"/*/log; then fail "a replica was rebuilt"; fi

step "read a folder of the released version"
cluster clean >/dev/null 2>&1
mkdir -p "$SHARDKV_CLUSTER_DIR"
tar -xJf "$released/cluster.tar.xz" -C "$SHARDKV_CLUSTER_DIR"
# Its nodes have their addresses from then.
export SHARDKV_PORT_BASE=26000
SHARDKV_BIN=$new cluster up --detach >/dev/null
salt=$(new_cli export 2>/dev/null | sed -n 's/.*"key":"\([a-z]*\):plain:0".*/\1/p')
for ((i = 0; i < 400; i += 8)); do
  [[ $(new_cli get "$salt:plain:$i") == "$salt-$i" ]] || fail "$salt:plain:$i has changed"
done
if python3 -c 'import redis' 2>/dev/null; then
  # From standard input: as files, they would import the types.py beside them instead of that of Python.
  python3 - 26211 "$salt" <"$released/check.py"
  if ! ldconfig -p | grep -q 'liblua5\.1\.so\.0'; then
    echo "SKIPPED: scripts and functions need Lua; to install it: apt-get install liblua5.1-0"
  elif [[ -f $released/types.py ]]; then
    python3 - check 26211 "$salt" <"$released/types.py"
  fi
  if [[ -f $released/level5.py ]]; then python3 - check 26211 "$salt" <"$released/level5.py"; fi
else
  echo "SKIPPED: check.py needs redis-py; to install it: apt-get install python3-redis"
fi

if [[ -f $released/backup.tar.xz ]]; then
  step "restore a backup of the released version"
  tar -xJf "$released/backup.tar.xz" -C "$old"
  "$new/shardkv-cli" backup verify "$old/backup"
  SHARDKV_BIN=$new cluster up --detach --fresh --groups 1 >/dev/null
  new_cli restore "$old/backup" --progress "$old" >/dev/null 2>&1 || fail "the backup is not restored"
  sort "$old/export.jsonl" | cmp - <(new_cli export 2>/dev/null | sort) || fail "the backup differs from the export"
fi
echo PASS
