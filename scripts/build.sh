#!/usr/bin/env bash
# Builds programs as every script here uses them: with the same options and in one folder, so that
# nothing is compiled twice.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

PROGRAMS=(shardkv-server shardkv-cli shardkv-proxy shardkv-sim)

usage() {
  cat <<HELP
Usage: scripts/build.sh [--tests] [PROGRAM...]

Builds the named programs, or all of them, in release in .build/release:
  ${PROGRAMS[*]}

  --tests   all programs and all tests, which are then run with swift test -c release --skip-build

The programs need Swift's libraries, so they run on this machine; scripts/package.sh makes packages for
others.
HELP
}

OPTIONS=(-c release -debug-info-format none -Xswiftc -enable-testing -Xswiftc -warnings-as-errors)

for argument in "$@"; do
  case $argument in
    -h | --help) usage && exit ;;
    --tests) exec swift build "${OPTIONS[@]}" --build-tests ;;
    -*) usage >&2 && exit 64 ;;
  esac
done
if (($#)); then PROGRAMS=("$@"); fi
# One run for several programs keeps all processors busy.
export SHARDKV_TARGETS=${PROGRAMS[*]}
exec swift build "${OPTIONS[@]}"
