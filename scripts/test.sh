#!/usr/bin/env bash
# The checks, in named passes: `test.sh` runs the short ones, `test.sh all` the long ones, too.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

SHORT=(format shell build tests sim smoke)
LONG=(python alerts docs seeds redis proxy cost cluster torture)
PARTS=(lint unit scenarios)

usage() {
  cat <<'HELP'
Usage: scripts/test.sh [all | PASS...]

Without a pass it runs these, which take 10 to 20 minutes on two processors with nothing built:

  format     swift format finds nothing to change
  shell      shellcheck over the scripts
  build      every program and every test, warnings are errors: scripts/build.sh --tests
  tests      all of Tests; or one part of it:
  lint         Tests/TidyTests: imports, forbidden constructs, lengths, names, leftovers, links
  unit         all but these and the scenarios
  scenarios    the classic lab scenarios on simulated clusters
  sim        random clusters under faults, SIM_SEEDS seeds (default 20)
  smoke      a real cluster of processes on this machine, once through its life

`all` also runs these. If the short passes have passed for the checked-out commit, it leaves them out.

  python     ruff and mypy over the scripts
  alerts     promtool over the alerts, their tests, the metrics and the dashboard; skipped without promtool
  docs       the commands of the README and the examples of two guides, with what they print
  seeds      40 more random clusters, 60 with transactions over several groups, planted bugs that a few
             seeds must find, the exit codes of shardkv-sim
  redis      random commands to real redis-servers and to ours: replies must be equal, byte by byte; the
             same commands through the proxy in front of a Redis Cluster; skipped without redis-server
  proxy      the HTTP proxy case by case, byte by byte; nginx and HAProxy, if installed, must give the same answers
  cost       instructions for each operation, against bench/cost.json; skipped without valgrind
  cluster    real clusters: replicas that move to other addresses or are restored from copies, lost
             majorities, backups, TLS, logins, packages, containers, queues of jobs,
             transactions, a proxy that is reconfigured under load; an upgrade from the released versions, if SHARDKV_RELEASED
             names their folder
  torture    processes that are killed, lose power and have bad disks, briefly; skips what the machine
             does not allow (root, strace)

The first pass that fails ends the run with its status.
HELP
}

SHARDKV_BIN=$PWD/.build/release
export SHARDKV_BIN

pass_format() {
  swift format lint --strict --recursive --parallel Package.swift Plugins Sources Tests
}

pass_build() { scripts/build.sh --tests; }

# What a pass needs, unless it was built in this run.
need_build() { if [[ -z ${is_built:-} ]]; then pass_build; fi; }

# A filter that matches nothing is a mistake, though swift test calls it a success.
run_tests() {
  need_build
  swift test -c release --skip-build "$@" 2>&1 | tee .build/test.log
  if grep -q 'Test run with 0 tests' .build/test.log; then
    echo "test.sh: 'swift test $*' ran no test" >&2
    return 1
  fi
}

pass_tests() { run_tests; }

pass_lint() { run_tests --filter '^TidyTests\.'; }

pass_unit() { run_tests --skip '^TidyTests\.' --skip '^ScenarioTests\.'; }

pass_scenarios() { run_tests --filter '^ScenarioTests\.'; }

pass_redis() {
  need_build
  Tests/System/redis/redis-oracle.sh --built 5000
  Tests/System/run redis/beside --short
  if command -v redis-server >/dev/null; then Tests/System/run redis/redis-proxy --short; fi
}

pass_proxy() {
  need_build
  local beside=() peer
  for peer in nginx haproxy; do
    # Debian has them there.
    if PATH=$PATH:/usr/sbin command -v "$peer" >/dev/null; then
      beside+=(--beside "$peer")
    else
      echo "SKIPPED: the comparison with $peer, which is not installed"
    fi
  done
  Tests/System/run proxy/proxy-cases "${beside[@]}"
}

pass_sim() {
  need_build
  "$SHARDKV_BIN/shardkv-sim" run --seeds "${SIM_SEEDS:-20}"
}

pass_seeds() {
  need_build
  Tests/System/simulator/sim-test.sh
  "$SHARDKV_BIN/shardkv-sim" run --first 21 --seeds 40
  "$SHARDKV_BIN/shardkv-sim" run --seeds 60 --seconds 20 --focus transactions
}

pass_smoke() {
  need_build
  Tests/System/cluster/cluster-test.sh
}

pass_docs() {
  need_build
  Tests/System/packaging/docs-test.sh
}

pass_cost() {
  need_build
  bench/run cost
}

pass_cluster() {
  need_build
  # Each has ports of its own, and waits for most of its time.
  local name words status=0
  local programs=(cluster/{move,copy,recover,lost-group,rebuild}-test backup/{backup,restore}_test
    upgrade/{upgrade,mixed}-test packaging/{package,image,pods}-test proxy/proxy-test
    security/{tls,store-tls,access}-test redis/redis-sentinel "redis/jobs 300 1" "redis/transactions transfers 10")
  declare -A running=()
  for name in "${programs[@]}"; do
    read -ra words <<<"$name"
    KEYS=10000 Tests/System/run "${words[@]}" >".build/${words[0]##*/}.log" 2>&1 &
    running[$name]=$!
  done
  for name in "${programs[@]}"; do
    read -ra words <<<"$name"
    wait "${running[$name]}" || status=$?
    echo "--- $name"
    cat ".build/${words[0]##*/}.log"
  done
  return "$status"
}

pass_torture() {
  need_build
  Tests/System/run disk/torture short
}

pass_alerts() { Tests/System/http/metrics-test.sh; }

pass_shell() {
  if ! command -v shellcheck >/dev/null; then
    echo "SKIPPED: shellcheck is not installed; to install it: apt-get install shellcheck"
    return
  fi
  git ls-files -z '*.sh' .ci/run Tests/System/run bench/run | xargs -0 shellcheck --severity=style
}

pass_python() {
  local tools=.build/lint-venv/bin
  if ! "$tools/ruff" --version >/dev/null 2>&1 || ! "$tools/mypy" --version >/dev/null 2>&1; then
    echo "SKIPPED: ruff and mypy are not installed; to install them:" \
      "python3 -m venv .build/lint-venv && $tools/pip install -r Tests/System/requirements.txt"
    return
  fi
  local check=("$tools/ruff" check --no-cache --config Tests/System/pyproject.toml Tests/System bench)
  "${check[@]}"
  # Only ruff is told which files are left out.
  "${check[@]}" --show-files | grep '\.py$' |
    xargs "$tools/mypy" --config-file Tests/System/pyproject.toml --cache-dir .build/mypy-cache
}

# The checked-out commit, if the working tree has no other changes.
commit() { if [[ -z $(git status --porcelain 2>&1) ]]; then git rev-parse HEAD; fi; }

main() {
  local name begin is_built='' all=$SECONDS passes=("$@") times=() tested=.build/tested
  case ${1:-} in
    -h | --help | help)
      usage
      return
      ;;
    '') passes=("${SHORT[@]}") ;;
    all)
      passes=("${SHORT[@]}" "${LONG[@]}")
      if [[ -s $tested && $(<"$tested") == "$(commit)" ]]; then
        echo "The short passes have passed for this commit."
        passes=("${LONG[@]}")
      fi
      ;;
  esac
  for name in "${passes[@]}"; do
    if [[ " ${SHORT[*]} ${LONG[*]} ${PARTS[*]} " != *" $name "* ]]; then
      echo "test.sh: unknown pass '$name'; choose from: all ${SHORT[*]} ${LONG[*]} ${PARTS[*]}" >&2
      return 64
    fi
  done
  for name in "${passes[@]}"; do
    printf '\n=== %s\n' "$name"
    begin=$SECONDS
    # In a shell of its own, so that -e holds inside the pass and its status is known here.
    set +e
    (
      set -e
      "pass_$name"
    )
    status=$?
    set -e
    times+=("$name $((SECONDS - begin)) s")
    if ((status != 0)); then
      printf '\n=== %s FAILED with status %s after %s s\n' "$name" "$status" "$((SECONDS - begin))"
      return "$status"
    fi
    printf '=== %s passed in %s s\n' "$name" "$((SECONDS - begin))"
    if [[ ! $name =~ ^(format|shell|python|alerts)$ ]]; then is_built=1; fi
  done
  if [[ -z ${1:-} ]]; then commit >"$tested"; fi
  printf '\nAll passed in %s s:' "$((SECONDS - all))"
  printf ' %s;' "${times[@]}"
  printf '\n'
}
main "$@"
