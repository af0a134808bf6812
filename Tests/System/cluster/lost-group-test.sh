#!/usr/bin/env bash
# One of two groups loses all its replicas, and the commands of docs/guides/disaster-recovery.md, as they stand there, bring the
# whole cluster back. Each machine is a network namespace of its own, so that the group can also only be cut off.
#
# Usage: Tests/System/cluster/lost-group-test.sh
#
# Runs three controllers and two groups of three on hosts 10.0.0.1 to 10.0.0.6, while a client writes to group 1. The
# commands for a lost group must be refused while group 2 is only cut off from some of the controllers. Then all its
# folders are deleted, and the same commands must bring back the whole cluster with the data of the last backup. If the
# group is created again as it was created first, its replicas must stop.
#
# Needs root, ip and script; otherwise it prints SKIPPED. Exit codes: 0 success or skipped; 1 failure.
# Environment: SHARDKV_BIN (folder of built programs), TMPDIR (/var/tmp).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# shellcheck source=Tests/System/support/hosts.sh
source Tests/System/support/hosts.sh
need_hosts script
need_programs
PAGE=$PWD/docs/guides/disaster-recovery.md
NET=shardkv-lost-$$
STATE=$(mktemp -d "${TMPDIR:-/var/tmp}/shardkv-lost-group.XXXXXX")
for name in $(env | grep -o '^SHARDKV_[A-Z_]*'); do [[ $name == SHARDKV_BIN ]] || unset "$name"; done
export SHARDKV_ENDPOINTS=10.0.0.1:7101,10.0.0.2:7101,10.0.0.3:7101 SHARDKV_TIMEOUT=20s XDG_STATE_HOME=$STATE

trap 'end_hosts; rm -rf "$STATE"' EXIT

# The Nth block of commands for a lost group, with the folder of the backups among this test's own.
commands() { block 'All replicas of a group are lost' "$1" | sed "s|/backups/|$STATE/backups/|g"; }

# Runs commands in the folder of a host: on_host HOST COMMANDS
on_host() { ip netns exec "$NET-$1" env -C "$STATE/$1" PATH="$SHARDKV_BIN:$PATH" bash -euc "$2"; }
# Starts what runs until the end of the host.
start() { on_host "$1" "$2" >>"$STATE/$1/out" 2>>"$STATE/$1/log" </dev/null & }
# The same at a terminal, where somebody types the number of the group.
at_terminal() {
  local status=0
  echo 2 | on_host "$1" "$(printf 'script -qec %q /dev/null' "$2")" >"$STATE/said" 2>&1 || status=$?
  tr -d '\r' <"$STATE/said"
  return "$status"
}
cli() { on_host 1 "$(printf '%q ' shardkv-cli "$@")"; }
members() { echo "10.0.0.$1:$4,10.0.0.$2:$4,10.0.0.$3:$4"; }

make_network
for host in {1..9}; do make_host "$host"; done
mkdir "$STATE/backups"
for host in 1 2 3; do
  on_host "$host" "shardkv-server init --data c --cluster shop --group 0 --members $(members 1 2 3 7101) 2>/dev/null"
  on_host "$host" "shardkv-server init --data g1 --cluster shop --group 1 --members $(members 1 2 3 7111) 2>/dev/null"
  start "$host" "shardkv-server run --data c"
  start "$host" "shardkv-server run --data g1 --controllers $SHARDKV_ENDPOINTS"
done
create_group_2() {
  for host in 4 5 6; do
    on_host "$host" "shardkv-server init --data g2 --cluster shop --group 2 --members $(members 4 5 6 7111) 2>/dev/null"
  done
}
run_group_2() {
  for host in 4 5 6; do start "$host" "shardkv-server run --data g2 --controllers $SHARDKV_ENDPOINTS"; done
}
# Waits until no replica of group 2 runs: wait_until_stopped WHAT
wait_until_stopped() {
  local _ host
  for _ in {1..100}; do
    wait_for 0.2
    for host in 4 5 6; do
      if [[ -n $(ip netns pids "$NET-$host") ]]; then continue 2; fi
    done
    return
  done
  fail "$1 still runs: $(tail -n 2 "$STATE/$host/log")"
}
create_group_2
run_group_2
wait_until "" cli join "1=$(members 1 2 3 7111)" --wait
wait_until "" cli join "2=$(members 4 5 6 7111)" --wait
seq 5000 | sed 's/.*/{"key":"k&","value":"v&"}/' | cli import - >/dev/null 2>&1
cli backup "$STATE/backups/monday" 2>/dev/null
step "5000 keys in two groups"

# A key of group 1 is written all the time.
for number in {1..100}; do
  if cli where "busy$number" | grep -qE '^group +1\b'; then break; fi
done
write_all_the_time() {
  local count=0
  while [[ ! -e $STATE/enough ]]; do
    count=$((count + 1))
    shardkv-cli put "busy$number" "$count" --timeout 1s >/dev/null 2>>"$STATE/failures" || echo "write $count" >>"$STATE/failures"
    echo "$count" >"$STATE/written"
  done
}
export STATE number
start 2 "$(declare -f write_all_the_time); write_all_the_time"

give_up=$(commands 2 | grep 'give-up-data')
# Two of three controllers and one replica of group 1 on the third machine are all that is left to ask.
for host in 4 5 6; do ip -n "$NET-$host" route add blackhole 10.0.0.1; ip -n "$NET-$host" route add blackhole 10.0.0.2; done
wait_for 3
if at_terminal 1 "$give_up"; then fail "a group that is only cut off was given up"; fi
grep -q 'of group 2 answers 10.0.0.3:' "$STATE/said" || fail "the refusal does not name who reaches the group"
for host in 4 5 6; do ip -n "$NET-$host" route del blackhole 10.0.0.1; ip -n "$NET-$host" route del blackhole 10.0.0.2; done
wait_until "" cli status --check
step "the command is refused while group 2 is only cut off"

for host in 4 5 6; do
  ip netns pids "$NET-$host" | xargs kill -9
  mv "$STATE/$host/g2" "$STATE/$host/old"
done
cli put "busy$number" last >/dev/null
on_host 1 "$(commands 1)"
step "group 2 is lost, and the rest is saved"

# Automation may give the first commands again: the empty group must not pass for the old one.
create_group_2
run_group_2
wait_until_stopped "a replica that was created again"
cat "$STATE"/[456]/log >"$STATE/last"
grep -q 'group 2 was created again' "$STATE/last" || fail "the new replicas do not say why they stop"
if cli status --check --timeout 2s >/dev/null 2>&1; then fail "the cluster calls itself healthy without the data of group 2"; fi
rm -r "$STATE"/[456]/g2
step "group 2 is created again, and refused"

at_terminal 1 "$give_up" || fail "the data of group 2 is not given up"
shards=$(sed -n "s/.*--only-shards \([0-9,-]*\).*/\1/p" "$STATE/said")
on_host 1 "$(commands 2 | sed "/give-up-data/d; s/--only-shards [0-9,-]*/--only-shards $shards/")"
keys=$(cli export 2>/dev/null | grep -cE '^\{"key":"k([0-9]+)","value":"v\1"\}$')
[[ $keys == 5000 ]] || fail "only $keys of 5000 keys are back"
step "all 5000 keys are back"

# The folders turn up after all.
for host in 4 5 6; do mv "$STATE/$host/old" "$STATE/$host/g2"; done
run_group_2
wait_until_stopped "an old replica"
for host in 4 5 6; do [[ -d $STATE/$host/g2 ]] || fail "the old folder on host $host is gone"; done
step "the old replicas turned up, and stopped"
for host in 7 8 9; do start "$host" "$(commands 3)"; done
wait_until "" on_host 1 "$(commands 4)"
wait_until "" cli status --check
touch "$STATE/enough"
keys=$(cli export 2>/dev/null | grep -cE '^\{"key":"k([0-9]+)","value":"v\1"\}$')
[[ $keys == 5000 ]] || fail "only $keys of 5000 keys are there after the moves"
if [[ -s $STATE/failures ]]; then fail "group 1 was not served all the time: $(cat "$STATE/failures")"; fi
written=$(<"$STATE/written")
((written > 0)) || fail "nothing was written to group 1 meanwhile"
step "a new group has joined, and group 1 served all of $written writes"
echo "All commands for a lost group work as described."
