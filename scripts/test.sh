#!/usr/bin/env bash
# The checks, in named passes: `test.sh` runs those that need only Swift, `test.sh all` every one.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

SHORT=(format build tests sim)
LONG=(shell python system)
PARTS=(lint unit scenarios)

usage() {
  cat <<'HELP'
Usage: scripts/test.sh [all | PASS...]

Without a pass it runs these. They need only Swift, and take 10 to 20 minutes on two processors with nothing
built:

  format     swift format finds nothing to change
  build      every program and every test, warnings are errors: scripts/build.sh --tests
  tests      the Swift tests; or one part of them:
  lint         Tests/TidyTests: imports, forbidden constructs, lengths, names, leftovers, links
  unit         all but these and the scenarios
  scenarios    the classic lab scenarios on simulated clusters
  sim        random clusters under faults, SIM_SEEDS seeds (default 20)

`all` also runs these, for another 50 minutes. They install their Python packages into .build, and skip what
needs root or a missing package of Tests/System/debian-packages.txt.

  shell      shellcheck over the scripts
  python     ruff over all Python files, and mypy over the benchmarks
  system     the tests with real processes, in their short forms; Tests/System/run runs single ones

A summary says what ran, failed and was skipped. The exit code is 1 if a pass failed. If CI is set, a skip is a
failure, too, unless .ci/allowed-skips names it.
HELP
}

export SHARDKV_BIN=$PWD/.build/release
# What each pass has printed.
LOGS=.build/test-logs

pass_format() {
  swift format lint --strict --recursive --parallel Package.swift Plugins Sources Tests
}

pass_build() { scripts/build.sh --tests; }

# A filter that matches nothing is a mistake, though swift test calls it a success.
run_tests() {
  swift test -c release --skip-build "$@" 2>&1 |
    awk '{ print } /Test run with 0 tests/ { print "FAILED: no test ran"; code = 1 } END { exit code }'
}

pass_tests() { run_tests; }

pass_lint() { run_tests --filter '^TidyTests\.'; }

pass_unit() { run_tests --skip '^TidyTests\.' --skip '^ScenarioTests\.'; }

pass_scenarios() { run_tests --filter '^ScenarioTests\.'; }

pass_sim() { "$SHARDKV_BIN/shardkv-sim" run --seeds "${SIM_SEEDS:-20}"; }

pass_shell() {
  if ! command -v shellcheck >/dev/null; then
    echo "SKIPPED: needs shellcheck"
    return
  fi
  git ls-files -z '*.sh' .ci/run Tests/System/run bench/run | xargs -0 shellcheck --severity=style
}

pass_python() {
  Tests/System/run --install
  .build/venv/bin/ruff check --no-cache --config Tests/System/pyproject.toml Tests/System bench
  .build/venv/bin/mypy --config-file Tests/System/pyproject.toml --cache-dir .build/mypy-cache bench
}

# Most tests wait for much of their time, so several run at once; fewer of those that check a time limit.
# With more, both processors are overloaded, and servers need seconds for an answer.
pass_system() {
  local status=0 folder=${TMPDIR:-/var/tmp}/shardkv-tests-$UID
  mkdir -p "$folder"
  # These only compute. Beside real clusters they would slow those down, or starve at a lower priority.
  Tests/System/run --basetemp "$folder/simulator" -n 2 simulator || status=1
  Tests/System/run --basetemp "$folder/most" -n 5 -m 'not quiet and not alone' \
    --ignore Tests/System/simulator || status=1
  Tests/System/run --basetemp "$folder/quiet" -n 4 -m quiet || status=1
  # A leader whose disk hangs for a second hands over, which is right but would fail these tests. A disk that
  # other machines share does that at times.
  if (($(df -Pk /dev/shm | awk 'NR == 2 { print $4 }') > 8 << 20)); then
    folder=/dev/shm/shardkv-tests-$UID
    mkdir -p "$folder"
  fi
  echo "The tests that run alone have their files in $folder"
  Tests/System/run --basetemp "$folder/alone" -m alone || status=1
  return "$status"
}

# Lines of the passes' output that match an expression.
printed() { cat "$LOGS"/* | grep -aE "$1" || true; }

# Runs a pass, and adds its lines to the summary.
run_pass() {
  local begin=$SECONDS status result=passed
  printf '\n=== %s\n' "$1"
  # Not in a condition, where -e would not hold inside the pass.
  set +e
  (
    set -e
    "pass_$1"
  ) 2>&1 | tee "$LOGS/$1"
  status=${PIPESTATUS[0]}
  set -e
  if ((status != 0)); then result=FAILED is_failed=1; fi
  summary+=$(printf '\n%-10s %s in %s s\n' "$1" "$result" "$((SECONDS - begin))"
    sed -nE 's/^(\S+ (Test run with .*)|=+ ([0-9]+ [a-z]+.* in .*) =+|(seeds=\S+ \S+).*)$/             \2\3\4/p' "$LOGS/$1")
}

print_summary() {
  local skips unlisted
  printf '\n=== Summary, after %s s%s\n' "$SECONDS" "$summary"
  printed '^(FAILED|ERROR)\b|^✘ Test .* failed after' | sed '/Test run with/d' | cut -c 1-200
  skips=$(printed '^SKIPPED|^➜ (Test|Suite) .* skipped')
  printf 'Skipped:\n%s\n' "${skips:-nothing}"
  unlisted=$(grep -vFf <(grep -v '^#\|^$' .ci/allowed-skips) <<<"$skips" || true)
  if [[ -n ${CI:-} && -n $unlisted ]]; then
    printf 'FAILED: .ci/allowed-skips does not name these:\n%s\n' "$unlisted"
    is_failed=1
  fi
}

passes=("$@") summary='' is_failed=0
case ${1:-} in
  -h | --help | help) usage && exit ;;
  '') passes=("${SHORT[@]}") ;;
  all) passes=("${SHORT[@]}" "${LONG[@]}") ;;
esac
for name in "${passes[@]}"; do
  if [[ " ${SHORT[*]} ${LONG[*]} ${PARTS[*]} " != *" $name "* ]]; then
    echo "test.sh: unknown pass '$name'; choose from: all ${SHORT[*]} ${LONG[*]} ${PARTS[*]}" >&2
    exit 64
  fi
done
rm -rf "$LOGS"
mkdir -p "$LOGS"
for name in "${passes[@]}"; do
  if [[ $name != @(format|shell|python) && ! -e $LOGS/build ]]; then
    run_pass build
    # Tests of the old programs would say nothing.
    if [[ $summary == *"build      FAILED"* ]]; then break; fi
  fi
  if [[ $name != build ]]; then run_pass "$name"; fi
done
print_summary
((is_failed == 0))
