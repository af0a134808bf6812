#!/bin/sh
set -e

if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
  systemctl stop shardkv.service 'shardkv@*.service' shardkv-proxy.service || true
fi

# Older versions read a machine's settings only if they are named, and would otherwise start without
# its users, 'allow' and TLS.
variables=/etc/shardkv/machine.env
if [ "$1" = upgrade ] && dpkg --compare-versions "$2" lt 0.5 && [ -e /etc/shardkv/shardkv.toml ] &&
  [ -e "$variables" ] && ! grep -q '^[[:space:]]*SHARDKV_CONFIG=' "$variables"; then
  printf '\n%s\n' SHARDKV_CONFIG=/etc/shardkv/shardkv.toml >>"$variables"
  echo "Added SHARDKV_CONFIG to $variables, so that version $2 reads shardkv.toml, too."
fi
