#!/usr/bin/env bash
# What systemctl does with the units of the package, on the machines of installed.py, which have no systemd.
set -euo pipefail
stop() {
  if [[ -e /run/$1.pid ]]; then
    kill "$(<"/run/$1.pid")"
    while kill -0 "$(<"/run/$1.pid")" 2>/dev/null; do sleep 0.05; done
    rm "/run/$1.pid"
  fi
}
start() {
  local command variables lines log=/var/log/units/$1.log unit=/usr/lib/systemd/system/shardkv@.service
  if [[ $1 == shardkv ]]; then unit=${unit/@/}; fi
  if [[ ! -e $unit ]]; then unit=/usr/local${unit#/usr}; fi
  command=$(sed -n "s/%i/$1/g; s/^ExecStart=//p" "$unit")
  variables=$(sed -n 's/^EnvironmentFile=//p' "$unit" | xargs -r cat)
  echo "systemctl: $1 starts" >>"$log"
  lines=$(wc -l <"$log")
  rm -f "/run/$1.pid"
  (
    # shellcheck disable=SC2086
    setsid env $variables setpriv --reuid shardkv --regid shardkv --init-groups $command &
    echo $! >"/run/$1.pid"
    wait $! || status=$?
    echo "systemctl: $1 has ended with ${status:-0}"
  ) >>"$log" 2>&1 &
  until [[ -s /run/$1.pid ]] && grep -q '^ready \| supervises ' < <(tail -n "+$lines" "$log"); do
    kill -0 $! 2>/dev/null || { tail -n "+$lines" "$log"; exit 1; }
    sleep 0.05
  done
}
action=$1
shift
for name in "$@"; do
  case $name in --*) continue ;; esac
  name=${name#shardkv@}
  if [[ $action != @(enable|start) ]]; then stop "$name"; fi
  if [[ $action != @(disable|stop) ]]; then start "$name"; fi
done
