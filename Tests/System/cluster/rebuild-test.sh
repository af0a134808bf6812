#!/usr/bin/env bash
# All controllers of a real cluster are lost for good while clients write. New ones that are made like the first
# ones are refused; those of docs/guides/disaster-recovery.md learn from the groups, every key is there, and shards move again.
# The cluster has two groups of three replicas and KEYS keys (default 100000), on ports from SHARDKV_PORT_BASE
# (22800) on, and is deleted afterwards. Exit code 1: something was not so.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

keys=${KEYS:-100000}
port=${SHARDKV_PORT_BASE:-22800}
# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh
need_programs
programs=$SHARDKV_BIN
for name in $(env | grep -o '^SHARDKV_[A-Z_]*'); do unset "$name"; done
folder=$(mktemp -d "${TMPDIR:-/var/tmp}/shardkv-rebuild.XXXXXX")
declare -A running=()
end() {
  kill -9 "${running[@]}" 2>/dev/null || true
  wait 2>/dev/null || true
  rm -rf "$folder"
}
trap end EXIT

# The addresses of a party: members GROUP
members() {
  local first=$((port + 10 * $1))
  echo "127.0.0.1:$((first + 1)),127.0.0.1:$((first + 2)),127.0.0.1:$((first + 3))"
}
export SHARDKV_ENDPOINTS SHARDKV_TIMEOUT=20s
SHARDKV_ENDPOINTS=$(members 0)
cli() { "$programs/shardkv-cli" "$@"; }

# Makes the folders of a party and starts its nodes: begin GROUP OPTION...
begin() {
  local group=$1 number name
  shift
  for number in 1 2 3; do
    name=g${group}n$number
    "$programs/shardkv-server" init --data "$folder/$name" --cluster shop --group "$group" \
      --members "$(members "$group")" --self "127.0.0.1:$((port + 10 * group + number))" "$@" 2>>"$folder/made"
    "$programs/shardkv-server" run --data "$folder/$name" --controllers "$SHARDKV_ENDPOINTS" \
      >"$folder/$name.out" 2>>"$folder/$name.log" </dev/null &
    running[$name]=$!
  done
}
# Kills the controllers and removes their folders.
lose_controllers() {
  for name in g0n1 g0n2 g0n3; do
    kill -9 "${running[$name]}"
    wait "${running[$name]}" 2>/dev/null || true
    unset "running[$name]"
    rm -rf "${folder:?}/$name"
  done
}
# How many of the keys hold what was written.
intact() { cli export 2>/dev/null | grep -cE '^\{"key":"k([0-9]+)","value":"v\1"\}$'; }

begin 0
begin 1
begin 2
# A group can join once its leader has registered.
for group in 1 2; do
  wait_until "" cli join "$group=$(members "$group")" --wait
done
seq "$keys" | sed 's/.*/{"key":"k&","value":"v&"}/' | cli import >/dev/null 2>&1 || fail "the import"
step "$keys keys in two groups"
"$programs/shardkv-cli" bench -c 8 -z 600 --mix append=100 --verify --timeout 20s >"$folder/result" 2>&1 &
running[bench]=$!
sleep 2

lose_controllers
step "all controllers are lost"
begin 0
for try in {1..100}; do
  status=0
  said=$(cli join "1=$(members 1)" 2>&1) || status=$?
  if [[ $said == *"'shardkv-server init --rebuild'"* ]]; then break; fi
  ((status != 0)) || fail "new controllers accept unknown groups"
  ((try < 100)) || fail "no advice is printed: $said"
  sleep 0.2
done
if cli status --check >/dev/null 2>&1; then fail "'status --check' is content with controllers that decide nothing"; fi
step "new controllers make no decisions and print: ${said#*: }"

lose_controllers
begin 0 --rebuild
wait_until "" cli status --check
step "rebuilt controllers know the groups: $(cli status | sed -n 1p)"
cli weight 1 3 --wait >/dev/null 2>&1 || fail "the weight"
cli policy weighted --wait >/dev/null || fail "shards do not move"
there=$(intact)
((there == keys)) || fail "only $there of $keys keys are unchanged"
kill -INT "${running[bench]}"
wait "${running[bench]}" || true
unset "running[bench]"
cat "$folder/result"
grep -q '^Failed *0 errors, 0 with unknown outcome' "$folder/result" || fail "operations failed"
grep -q '^Verified.*: 0 lost, 0 doubled, 0 reordered' "$folder/result" || fail "writes were lost"
step "all $keys keys exist after the moves, and no client had an error"
