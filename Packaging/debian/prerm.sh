#!/bin/sh
set -e

if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
  systemctl stop shardkv.service 'shardkv@*.service' shardkv-proxy.service || true
fi
