#!/bin/sh
set -e

if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload >/dev/null || true
fi

# Data, logs, settings and the user who owns them belong to the operator.
if [ "$1" = purge ]; then
  rm -f /etc/systemd/system/*.wants/shardkv.service /etc/systemd/system/*.wants/shardkv@*.service \
    /etc/systemd/system/*.wants/shardkv-proxy.service
  for folder in /var/lib/shardkv /var/log/shardkv /etc/shardkv; do
    if [ -d "$folder" ] && ! rmdir "$folder" 2>/dev/null; then
      echo "shardkv: $folder is not empty and stays." >&2
    fi
  done
fi
