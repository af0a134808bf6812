# Sourced by scripts, above all by those that do something to a real cluster of their own.
# shellcheck shell=bash

# Prints the comment at the head of the script.
usage() { awk 'NR > 1 && !/^#/ { exit } NR > 1 { sub(/^# ?/, ""); print }' Tests/System/*/"${0##*/}"; }
if [[ ${1:-} == help || " $* " == *\ @(-h|--help)\ * ]]; then
  usage
  exit
fi

# Ends with 0 and a word about it where a program is missing: need PROGRAM...
need() {
  local program package
  for program in "$@"; do
    if command -v "$program" >/dev/null; then continue; fi
    case $program in
      cc) package=gcc ;;
      promtool) package=prometheus ;;
      redis-cli) package=redis-tools ;;
      *) package=$program ;;
    esac
    echo "SKIPPED: $program is not installed; to install it: apt-get install $package"
    exit 0
  done
}

# Installs packages of PyPI into a virtual environment that lacks a module; ends with 0 and a word about it where
# that fails: need_modules FOLDER MODULE,... PACKAGE...
need_modules() {
  if "$1/bin/python" -c "import $2" 2>/dev/null; then return; fi
  if python3 -m venv "$1" && "$1/bin/pip" install --quiet "${@:3}"; then return; fi
  echo "SKIPPED: ${*:3} cannot be installed into $1"
  exit 0
}

# Makes the image for containers; ends with 0 and a word about it where a library is missing.
make_image() {
  local status=0
  scripts/image.sh --output "$1" || status=$?
  if ((status == 69)); then
    echo "SKIPPED: no image can be made here"
    exit 0
  fi
  return "$status"
}

# Builds the store's programs, unless SHARDKV_BIN names their folder.
need_programs() {
  if [[ -z ${SHARDKV_BIN:-} ]]; then
    scripts/build.sh shardkv-server shardkv-cli >&2
    SHARDKV_BIN=$PWD/.build/release
  fi
  export SHARDKV_BIN
}

# Makes the cluster's folder, named after $1, and its ports from $2 on; both go when the script ends.
trial_begin() {
  need_programs
  SHARDKV_CLUSTER_DIR=$(mktemp -d "${TMPDIR:-/var/tmp}/shardkv-$1.XXXXXX")
  SHARDKV_PORT_BASE=${SHARDKV_PORT_BASE:-$2}
  export SHARDKV_CLUSTER_DIR SHARDKV_PORT_BASE
  trap trial_end EXIT
}

# Invoked by the trap: ends what still runs in the background, then deletes the cluster.
# shellcheck disable=SC2317
trial_end() {
  jobs -p | xargs --no-run-if-empty kill 2>/dev/null || true
  cluster clean >/dev/null 2>&1 || true
  rm -rf "$SHARDKV_CLUSTER_DIR"
}

cluster() { scripts/cluster.sh "$@"; }

# Starts the nodes; further arguments are those of `cluster.sh up`.
trial_up() {
  cluster up --detach --fresh "$@" >/dev/null 2>"$SHARDKV_CLUSTER_DIR/up" || {
    cat "$SHARDKV_CLUSTER_DIR/up"
    exit 69
  }
}

step() { printf '%3d s  %s\n' "$SECONDS" "$*"; }
fail() {
  echo "FAIL: $*"
  exit 1
}

# The command ends with STATUS and says TEXT: expect STATUS TEXT COMMAND...
expect() {
  local wanted=$1 text=$2 status=0 said
  shift 2
  said=$("$@" 2>&1) || status=$?
  if ((status != wanted)) || [[ $said != *"$text"* ]]; then
    fail "'$*' exited with $status and printed '${said:0:2000}', expected $wanted and '$text'"
  fi
}

# Waits until a command ends with 0 and says TEXT: wait_until TEXT COMMAND...
wait_until() {
  local text=$1 said='' _
  shift
  for _ in {1..600}; do
    if said=$("$@" 2>&1) && [[ $said == *"$text"* ]]; then return; fi
    wait_for 0.2
  done
  fail "'$*' does not print '$text': $said"
}

# Waits $1 seconds; nothing is ever written to this pipe.
exec 7<> <(:)
wait_for() { read -rt "$1" -u 7 || true; }
