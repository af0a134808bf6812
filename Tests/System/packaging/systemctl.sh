#!/usr/bin/env bash
# What systemctl does with the unit of the package, for test_deploy.py, whose hosts have no systemd.
set -euo pipefail
unit=/usr/lib/systemd/system/shardkv@.service
stop() {
  if [[ -e /run/$1.pid ]]; then
    kill "$(<"/run/$1.pid")"
    while kill -0 "$(<"/run/$1.pid")" 2>/dev/null; do sleep 0.05; done
  fi
}
start() {
  local command
  command=$(sed -n "s/%i/$1/g; s/^ExecStart=//p" "$unit")
  : >"/run/$1.out"
  # shellcheck disable=SC2086
  setsid setpriv --reuid shardkv --regid shardkv --init-groups $command >"/run/$1.out" 2>"/run/$1.log" &
  echo $! >"/run/$1.pid"
  until grep -q '^ready ' "/run/$1.out"; do
    kill -0 $! 2>/dev/null || { cat "/run/$1.log"; exit 1; }
    sleep 0.05
  done
}
action=$1
shift
for name in "$@"; do
  case $name in --*) continue ;; esac
  name=${name#shardkv@}
  if [[ $action == restart ]]; then stop "$name"; fi
  start "$name"
done
