#!/usr/bin/env bash
# What shardkv-sim ends with, and where it says why: SHARDKV_BIN names the folder of the programs.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh
export SHARDKV_BIN=${SHARDKV_BIN:-$PWD/.build/release}
sim=$SHARDKV_BIN/shardkv-sim
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

expect 0 "failures=0 replayed=2 " "$sim" run --seeds 3 --seconds 8 --verify-replays 2
expect 0 "failures=0 replayed=0 " "$sim" run --seeds 1 --seconds 8 --verify-replays 0
expect 0 "seeds=1 failures=0" "$sim" run --minutes 5 --seeds 1 --seconds 8
expect 0 "failures=0" "$sim" run --minutes 0.01 --seconds 8
# The canary must be found by the first seed: whoever does not see it sees nothing.
expect 3 "bug canary: found by seed 1" "$sim" run --seeds 1 --bug canary
Tests/System/simulator/planted-bugs.sh --seeds 200 vote-not-durable match-from-sent read-before-own-term changes-unfenced \
  removed-leader-goes-on swaps-deadlock versions-reset || fail "some bugs are no longer found at once"
Tests/System/simulator/planted-bugs.sh --seeds 200 --seconds 8 withdrawals-ignored level-assumed departures-unnoticed ||
  fail "some bugs around transactions are no longer found at once"
expect 1 "1 not found" Tests/System/simulator/planted-bugs.sh --seeds 1 old-votes-counted
expect 4 "killed after 0.001 s" "$sim" run --seeds 1 --seed-timeout 1ms
expect 0 "seed 5: fine" "$sim" replay 5 --seconds 8
expect 0 "stale-read" "$sim" bugs
expect 64 "expected a whole number" "$sim" run --seeds many
expect 64 "is not a number above 0" "$sim" run --minutes -1
expect 64 "expected a duration" "$sim" run --seed-timeout soon
expect 64 "is not a seed" "$sim" replay x
expect 64 "stale-read" "$sim" run --bug no-such-bug
expect 64 "" "$sim" no-such-command

# history ARGUMENTS...: writes a history to $folder/history.
history() { awk "$@" -f Tests/System/simulator/make-history.awk >"$folder/history"; }

# Some times the steps that a search takes now: it must not try more orders, however quick the machine is.
history -v operations=50000 -v clients=32 -v keys=100 -v unknown=2 -v mix=5,2,2,1,1
expect 0 linearizable "$sim" check --steps 6000 "$folder/history"
history -v operations=50000 -v clients=32 -v keys=100 -v unknown=2 -v versions=1
expect 0 linearizable "$sim" check --steps 6000 "$folder/history"
history -v operations=4000 -v clients=50 -v keys=1 -v unknown=2
expect 0 linearizable "$sim" check --steps 10000000 "$folder/history"
history -v operations=20000 -v clients=32 -v keys=100 -v mix=1,0,9,0,0 -v bytes=200
expect 0 linearizable "$sim" check --steps 6000 "$folder/history"
expect 0 '"verdict":"linearizable"' "$sim" check --json - <"$folder/history"
history -v operations=5000 -v clients=32 -v keys=20 -v unknown=2 -v wrong=1
expect 3 "have no order" "$sim" check "$folder/history"
expect 3 '"counterexample":[{"client"' "$sim" check --json "$folder/history"
expect 4 "undecided after 5 steps" "$sim" check --steps 5 "$folder/history"
echo '{"client":1,"op":"get","key":"k","call":2,"return":1,"result":"ok","output":null}' >>"$folder/history"
expect 64 'line 5001: the field "return" is before "call"' "$sim" check "$folder/history"
expect 64 "cannot read $folder/none" "$sim" check "$folder/none"
expect 64 "" "$sim" check
: >"$folder/history"
expect 64 "there is nothing to check" "$sim" check "$folder/history"
echo "sim-test.sh: all good"
