# Sourced by the scripts that run released programs beside the new ones.
# shellcheck shell=bash

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh

# If a folder has one for each released version, calls the script with each and ends; ends, too, if there is
# nothing: each_released FOLDER SCRIPT ARGUMENT...
each_released() {
  local released=$1 version
  shift
  if [[ -f $released/programs.tar.xz ]]; then return; fi
  if ! compgen -G "$released/*/programs.tar.xz" >/dev/null; then
    echo "SKIPPED: no released programs; set SHARDKV_RELEASED to their folder"
    exit
  fi
  for version in "$released"/*/programs.tar.xz; do
    echo "=== with ${version%/*}"
    "$@" "${version%/*}"
  done
  exit
}

# Sets `old` and `new` to the folders of released and new programs: unpack_released FOLDER
unpack_released() {
  new=$SHARDKV_BIN old=$SHARDKV_CLUSTER_DIR-programs
  # The released programs cannot start a cluster by themselves.
  export SHARDKV_LOCAL_BIN=$new
  trap 'trial_end; rm -rf "$old"' EXIT
  mkdir -p "$old"
  tar -xJf "$1/programs.tar.xz" -C "$old"
}
new_cli() { SHARDKV_BIN=$new cluster cli "$@"; }
