#!/usr/bin/env bash
# Builds programs as every script here uses them: with the same options and in one folder, so that
# nothing is compiled twice.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

PROGRAMS=(shardkv-server shardkv-cli shardkv-proxy shardkv-sim)

usage() {
  cat <<HELP
Usage: scripts/build.sh [--quick] [PROGRAM...]
       scripts/build.sh [--quick] --tests [TARGET...]

Builds the named programs, or all of them, in release in .build/release:
  ${PROGRAMS[*]}

  --quick   without optimization, in .build/debug: built much sooner, but several times slower
  --tests   the named targets of tests, or all programs and all tests

The programs need Swift's libraries, so they run on this machine; scripts/package.sh makes packages for
others.
HELP
}

options=(-c release -debug-info-format none -Xswiftc -enable-testing -Xswiftc -warnings-as-errors)
targets=()

for argument in "$@"; do
  case $argument in
    -h | --help) usage && exit ;;
    --quick) options+=(--scratch-path .build/quick) && export SHARDKV_UNOPTIMIZED=1 ;;
    --tests) options+=(--build-tests) PROGRAMS=() ;;
    -*) usage >&2 && exit 64 ;;
    *) targets+=("$argument") ;;
  esac
done
for target in "${targets[@]}"; do
  if [[ $target != @(*Tests|*-*) ]] || ! grep -qF "\"$target\"" Package.swift; then
    echo "build.sh: '$target' is neither a program nor a target of tests; see --help" >&2
    exit 64
  fi
done
if [[ -n ${SHARDKV_UNOPTIMIZED:-} ]]; then mkdir -p .build && ln -sfn quick/release .build/debug; fi
# One run for several targets keeps all processors busy.
SHARDKV_TARGETS=${targets[*]:-${PROGRAMS[*]}} exec swift build "${options[@]}"
