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
# The units have Type=notify: a start ends when the service says that it is ready.
await_ready='
import socket, sys
notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
notices.bind("\0" + sys.argv[1])
print("listening", flush=True)
while b"READY=1" not in notices.recv(4096):
  pass
print("ready")
'
start() {
  local command variables lines notices listener log=/var/log/units/$1.log unit=/usr/lib/systemd/system/shardkv@.service
  if [[ $1 == shardkv ]]; then unit=${unit/@/}; fi
  if [[ ! -e $unit ]]; then unit=/usr/local${unit#/usr}; fi
  command=$(sed -n "s/%i/$1/g; s/^ExecStart=//p" "$unit")
  variables=$(sed -n 's/^EnvironmentFile=//p' "$unit" | xargs -r cat)
  echo "systemctl: $1 starts" >>"$log"
  lines=$(wc -l <"$log")
  rm -f "/run/$1.pid"
  exec {notices}< <(exec /usr/bin/python3 -Ic "$await_ready" "notices-$1" 2>>"$log")
  listener=$!
  read -r -u "$notices"
  (
    # shellcheck disable=SC2086
    setsid env -i "PATH=$PATH" "NOTIFY_SOCKET=@notices-$1" $variables \
      setpriv --reuid shardkv --regid shardkv --init-groups $command &
    echo $! >"/run/$1.pid"
    wait $! || status=$?
    echo "systemctl: $1 has ended with ${status:-0}"
  ) >>"$log" 2>&1 {notices}<&- &
  until [[ -s /run/$1.pid ]] && read -r -t 0 -u "$notices"; do
    kill -0 $! 2>/dev/null || { kill "$listener"; tail -n "+$lines" "$log"; exit 1; }
    sleep 0.05
  done
  read -r -u "$notices"
}
action=$1
shift
for name in "$@"; do
  case $name in --*) continue ;; esac
  name=${name#shardkv@}
  if [[ $action != @(enable|start) ]]; then stop "$name"; fi
  if [[ $action != @(disable|stop) ]]; then start "$name"; fi
done
