#!/usr/bin/env bash
# Builds the programs of released versions, for the tests of rolling upgrades.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

RELEASES=(Tests/System/upgrade/released/*)
RELEASES=("${RELEASES[@]##*/}")
PROGRAMS=(shardkv-server shardkv-cli)

usage() {
  cat <<HELP
Usage: scripts/build-released.sh [COMMIT...]

Builds shardkv-server and shardkv-cli of these released commits, or of all, in .build/released/COMMIT, unless
they are there. That takes some minutes for each, and needs a clone with its history. The commits are:
  ${RELEASES[*]}

Environment
  SHARDKV_RELEASED   a folder with prebuilt programs: COMMIT/programs.tar.xz is unpacked instead, if it exists
HELP
}

# build COMMIT FOLDER
build() {
  local program sources=$work/sources
  if ! git cat-file -e "$1^{commit}" 2>/dev/null; then
    echo "build-released.sh: this clone lacks the commit $1: run 'git fetch --unshallow'" >&2
    exit 69
  fi
  echo "Building the programs of $1"
  # A clone, because the programs get their commit from git.
  git clone --quiet --shared --no-checkout . "$sources"
  git -C "$sources" checkout --quiet --detach "$1"
  for program in "${PROGRAMS[@]}"; do
    # With Swift's libraries inside, they still run after the toolchain is replaced.
    env -u SHARDKV_TARGETS swift build --package-path "$sources" -c release -debug-info-format none \
      --static-swift-stdlib --product "$program"
    cp "$sources/.build/release/$program" "$2"
  done
  rm -rf "$sources"
}

for commit in "$@"; do
  if [[ $commit == @(-h|--help) ]]; then usage && exit; fi
  if [[ " ${RELEASES[*]} " != *" $commit "* ]]; then usage >&2 && exit 64; fi
done
if (($# == 0)); then set -- "${RELEASES[@]}"; fi

mkdir -p .build/released
# Tests that run at the same time may need the same release.
exec 9>.build/released.lock
flock 9
work=$(mktemp -d .build/released-XXXXXX)
trap 'rm -rf "$work"' EXIT
for commit in "$@"; do
  if [[ -d .build/released/$commit ]]; then continue; fi
  mkdir "$work/$commit"
  if [[ -n ${SHARDKV_RELEASED:-} && -f $SHARDKV_RELEASED/$commit/programs.tar.xz ]]; then
    tar -xJf "$SHARDKV_RELEASED/$commit/programs.tar.xz" -C "$work/$commit"
  else
    build "$commit" "$work/$commit"
  fi
  mv "$work/$commit" .build/released/
done
