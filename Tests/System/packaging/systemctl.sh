#!/usr/bin/env bash
# What systemctl does with the units of the package, for test_deploy.py, whose hosts have no systemd.
set -euo pipefail
stop() {
  if [[ -e /run/$1.pid ]]; then
    kill "$(<"/run/$1.pid")"
    while kill -0 "$(<"/run/$1.pid")" 2>/dev/null; do sleep 0.05; done
    rm "/run/$1.pid"
  fi
}
start() {
  local command variables unit=/usr/lib/systemd/system/shardkv@.service
  if [[ $1 == shardkv ]]; then unit=${unit/@/}; fi
  command=$(sed -n "s/%i/$1/g; s/^ExecStart=//p" "$unit")
  variables=$(sed -n 's/^EnvironmentFile=//p' "$unit" | xargs -r cat)
  : >"/run/$1.out"
  : >"/run/$1.log"
  # shellcheck disable=SC2086
  setsid env $variables setpriv --reuid shardkv --regid shardkv --init-groups $command \
    >"/run/$1.out" 2>"/run/$1.log" &
  echo $! >"/run/$1.pid"
  until grep -q '^ready \| supervises ' "/run/$1.out" "/run/$1.log"; do
    kill -0 $! 2>/dev/null || { cat "/run/$1.log"; exit 1; }
    sleep 0.05
  done
}
action=$1
shift
for name in "$@"; do
  case $name in --*) continue ;; esac
  name=${name#shardkv@}
  if [[ $action != enable ]]; then stop "$name"; fi
  if [[ $action != disable ]]; then start "$name"; fi
done
