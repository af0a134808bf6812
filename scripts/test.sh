#!/usr/bin/env bash
# The checks, in named passes: `test.sh` runs those that need only Swift, `test.sh all` every one.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

SHORT=(format build tests sim)
LONG=(shell python system random)
PARTS=(lint unit scenarios)
# The Swift tests of the pass `random`.
LONGEST='\.(KeyValue|KeyValueSnapshot|Topology|Fuzz|Reconfiguration|Administrator|Job|Balancing|StateAgreement)Scenarios'
LONGEST+='|\.(MachineRun|MachineSimulation|PlacementSequence|BruteForce|HostileFolder)Tests|ShardCtrlerTests\.LoadTests'
LONGEST+='|noCountIsLostAndNoLockHeldTwice'

usage() {
  cat <<'HELP'
Usage: scripts/test.sh [all | PASS... | TARGET...]
       scripts/test.sh --quick TARGET...

Without a pass it runs these, which need only Swift:

  format     swift format finds nothing to change
  build      every program and every test, warnings are errors: scripts/build.sh --tests
  tests      the Swift tests, except those of `random`; or:
  lint         Tests/TidyTests: imports, forbidden constructs, lengths, names, leftovers, links
  unit         all but these and the scenarios
  scenarios    the classic lab scenarios on simulated clusters, also the long ones
  sim        random clusters under faults, SIM_SEEDS seeds (default 4, with `all` 20)

`all` also runs these. They install their Python packages into .build, and skip what needs root or a missing
package of Tests/System/debian-packages.txt.

  shell      shellcheck over the scripts
  python     ruff over all Python files, and mypy over the benchmarks
  system     the tests with real processes, in their short forms; Tests/System/run runs single ones
  random     the longest random runs of the Swift tests; with `all` they begin beside `system`

A TARGET, such as RaftTests or KVWireTests, runs all tests of one module. It builds only what it needs, and so do
`lint`, `scenarios` and `sim`. With --quick it is built without optimization: much sooner, but long tests are slow.

It shows progress and failures; the whole output is in .build/test-logs. The last line is the verdict, and the exit
code is 1 if a pass failed. If CI is set, a skip is a failure, too, unless .ci/allowed-skips names it.
HELP
}

export SHARDKV_BIN=$PWD/.build/release
# What each pass has printed.
LOGS=.build/test-logs

pass_format() {
  swift format lint --strict --recursive --parallel Package.swift Plugins Sources Tests
}

pass_build() { scripts/build.sh "${quick[@]}" --tests "${targets[@]}"; }

# Fails if no test matches, or if the program ends before its last test.
run_tests() {
  local status=0 log=$LOGS/.swift
  NO_COLOR=1 "$SHARDKV_BIN/shardkvPackageTests.xctest" --testing-library swift-testing "$@" 2>&1 |
    tee "$log" || status=$?
  if grep -aq ' Test run with ' "$log"; then return "$status"; fi
  printf '\nERROR: the tests ended early with code %s; see %s. %s\n' "$status" "$LOGS" \
    "$(grep -am 1 'Fatal error' "$log")"
  return 1
}

pass_tests() { run_tests --skip "$LONGEST"; }

pass_random() {
  if [[ -z $early ]]; then
    run_tests --filter "$LONGEST"
    return
  fi
  tail --pid "$early" -s 0.2 -f /dev/null
  cat "$LOGS/.random"
  grep -aq '^✔ Test run with ' "$LOGS/.random" && [[ $(tail -n 1 "$LOGS/.random") == 'exit code 0' ]]
}

# These tests only compute, so they can use the processor time that the pass `system` leaves.
start_random() {
  # Between sessions, Linux heeds only the niceness of their autogroups: see sched(7).
  # shellcheck disable=SC2016
  NO_COLOR=1 setsid nice -n 19 bash -c 'if [[ -e /proc/self/autogroup ]]; then echo 19 >/proc/self/autogroup; fi; "$@"; echo "exit code $?"' - \
    "$SHARDKV_BIN/shardkvPackageTests.xctest" --testing-library swift-testing --filter "$LONGEST" >"$LOGS/.random" 2>&1 &
  early=$!
}

pass_lint() { run_tests --filter '^TidyTests\.'; }

pass_unit() { run_tests --skip "^(TidyTests|ScenarioTests)\.|$LONGEST"; }

pass_scenarios() { run_tests --filter '^ScenarioTests\.'; }

pass_sim() { "$SHARDKV_BIN/shardkv-sim" run --seeds "${SIM_SEEDS:-4}"; }

pass_shell() {
  if ! command -v shellcheck >/dev/null; then
    echo "SKIPPED: needs shellcheck"
    return
  fi
  git ls-files -z '*.sh' .ci/run Tests/System/run{,-all} bench/run | xargs -0 shellcheck --severity=style
}

pass_python() {
  Tests/System/run --install
  .build/venv/bin/ruff check --no-cache --config Tests/System/pyproject.toml Tests/System bench
  .build/venv/bin/mypy --config-file Tests/System/pyproject.toml --cache-dir .build/mypy-cache bench
}

pass_system() { Tests/System/run-all; }

# Lines of the passes' output that match an expression.
printed() { cat "$LOGS"/* | grep -aE "$1" || true; }

# Replaces the lines about steps that went well by one line every 15 seconds. Not in awk, which may wait
# for a full buffer.
show_progress() {
  local line progress started=0 shown=$SECONDS
  while IFS= read -r line || [[ -n $line ]]; do
    case $line in
      '✔ Test run '*) echo "$line" && continue ;;
      '◇ Test '*)
        # The arguments of a case may have several lines.
        while [[ $line != *' started.' ]] && IFS= read -r line; do :; done
        # Not those that have passed, which Swift Testing reports near the end.
        progress="$((++started)) tests and cases started"
        ;;
      '['[0-9]*/[0-9]*'] '* | 'seed '*': fine'*) progress=$line ;;
      '◇ '* | '✔ '* | '➜ '* | '↳ Testing Library'* | '↳ Target Platform'* | 'seeds='*) continue ;;
      *) printf '%s\n' "$line" && continue ;;
    esac
    if ((SECONDS >= shown + 15)); then echo "$progress" && shown=$SECONDS; fi
  done
}

# Runs a pass, and adds its lines to the summary.
run_pass() {
  local begin=$SECONDS status result=passed
  printf '\n=== %s\n' "$1"
  # Not in a condition, where -e would not hold inside the pass.
  set +e
  (
    set -e
    if [[ $1 == *Tests ]]; then run_tests --filter "^$1\."; else "pass_$1"; fi
  ) 2>&1 | tee "$LOGS/$1" | show_progress
  status=${PIPESTATUS[0]}
  set -e
  if ((status != 0)); then result=FAILED failed+=("$1"); fi
  summary+=$(printf '\n%-10s %s in %s s' "$1" "$result" "$((SECONDS - begin))")
}

# How many tests of Swift and of pytest have ended with this word.
count() {
  {
    printed "^[^ ]+ Test .* $1( after|:|\.)" | grep -avcE '^[^ ]+ Test (run|case|.* recorded an issue) ' || true
    printed '^=+ [0-9]+ .* in [0-9].* =+$' | grep -oE "[0-9]+ ${2:-$1}" || true
  } | awk '{ sum += $1 } END { print sum }'
}

print_summary() {
  local skips unlisted counts
  printf '\n=== Summary, after %s s%s\n' "$SECONDS" "$summary"
  skips=$(printed '^SKIPPED|^➜ Test .* skipped')
  if [[ -n $skips ]]; then
    echo Skipped:
    sed -E 's/^➜ .* skipped: "(.*)"$/\1/; s/^SKIPPED(:| .* - Skipped:) //' <<<"$skips" | sort | uniq -c
  fi
  unlisted=$(grep -vFf <(grep -v '^#\|^$' .ci/allowed-skips) <<<"$skips" || true)
  if [[ -n ${CI:-} && -n $unlisted ]]; then
    printf '.ci/allowed-skips does not name these:\n%s\n' "$unlisted"
    failed+=(skips)
  fi
  printed '^(FAILED|ERROR)\b|^✘ Test .* failed after' | sed '/Test run with/d' | cut -c 1-200
  counts="$(count passed) passed, $(count failed '(failed|error)') failed, $(count skipped) skipped"
  if ((${#failed[@]})); then echo "FAILED (${failed[*]}): $counts"; else echo "PASSED: $counts"; fi
}

# A signal to this script alone would leave its pass running.
stop_children() {
  local child
  for child in $(pgrep -P "$1" 2>/dev/null); do
    stop_children "$child"
    kill "$child" 2>/dev/null || true
  done
}
trap 'stop_children $$' EXIT

quick=()
if [[ ${1:-} == --quick ]]; then
  quick=(--quick) SHARDKV_BIN=$PWD/.build/debug
  shift
  for name in "${@:-}"; do
    if [[ $name != *Tests ]]; then echo "test.sh: --quick takes only targets, such as RaftTests" >&2 && exit 64; fi
  done
fi
passes=("$@") summary='' failed=() targets=() needs_all='' early=''
case $* in
  -h | --help | help) usage && exit ;;
  '') passes=("${SHORT[@]}") ;;
  all) passes=("${SHORT[@]}" "${LONG[@]}") SIM_SEEDS=${SIM_SEEDS:-20} ;;
esac
modules=$(find Tests -mindepth 1 -maxdepth 2 -type d -name '*Tests' -printf '%f\n' | sort | xargs)
for name in "${passes[@]}"; do
  if [[ " ${SHORT[*]} ${LONG[*]} ${PARTS[*]} $modules " != *" $name "* ]]; then
    echo "test.sh: unknown pass '$name'; use 'all' alone, or choose from: ${SHORT[*]} ${LONG[*]} ${PARTS[*]} $modules" >&2
    exit 64
  fi
  case $name in
    format | shell | python) ;;
    lint) targets+=(TidyTests) ;;
    scenarios) targets+=(ScenarioTests) ;;
    sim) targets+=(shardkv-sim) ;;
    *Tests) targets+=("$name") ;;
    *) needs_all=1 ;;
  esac
done
if [[ -n $needs_all ]]; then targets=(); fi
rm -rf "$LOGS"
mkdir -p "$LOGS"
for name in "${passes[@]}"; do
  if [[ $name != @(format|shell|python) && ! -e $LOGS/build ]]; then
    run_pass build
    # Tests of the old programs would say nothing.
    if [[ " ${failed[*]} " == *" build "* ]]; then break; fi
  fi
  if [[ $name == system && $* == all ]]; then start_random; fi
  if [[ $name != build ]]; then run_pass "$name"; fi
done
print_summary
((${#failed[@]} == 0))
