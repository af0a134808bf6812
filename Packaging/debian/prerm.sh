#!/bin/sh
set -e

if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
  systemctl stop shardkv.service 'shardkv@*.service' shardkv-proxy.service || true
fi

# Older versions read a machine's settings only if they are named, and would otherwise start without
# its users, 'allow' and TLS. After a removal, any version may be installed next.
variables=/etc/shardkv/machine.env
if [ "$1" = remove ] || { [ "$1" = upgrade ] && dpkg --compare-versions "$2" lt 0.5; }; then
  if [ -e /etc/shardkv/shardkv.toml ] && [ -e "$variables" ] &&
    ! grep -q '^[[:space:]]*SHARDKV_CONFIG=' "$variables"; then
    printf '\n%s\n' SHARDKV_CONFIG=/etc/shardkv/shardkv.toml >>"$variables"
    echo "Added SHARDKV_CONFIG to $variables, so that older versions read shardkv.toml, too."
  fi
fi
