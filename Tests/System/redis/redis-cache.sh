#!/usr/bin/env bash
# A cache that writes more than a group's memory can hold: no write may be refused.
#
# Usage: Tests/System/redis/redis-cache.sh [MEGABYTES [TIMES [POLICY]]]
#
# The group may use 256 MB and deletes keys by the policy allkeys-lru. All pages together have ten times as
# much. Prints which part of the requests finds its page, for pipelines of redis-py with pages of 2 KB and for
# Django's cache with pages of 20 KB, and the same of a redis-server with the same limit and policy. Needs PyPI
# for redis and django in .build/redis-venv; otherwise it prints SKIPPED. Exits with 1 if a write was refused.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh

limit=${1:-256} times=${2:-10} policy=${3:-allkeys-lru}
python=.build/redis-venv/bin/python
need_modules .build/redis-venv django,redis django redis
export PYTHONDONTWRITEBYTECODE=1

# load PORT LIBRARY OPTION...: prints a line of JSON.
load() {
  "$python" Tests/System/redis/cache_hits.py "127.0.0.1:$1" --megabytes $((limit * times)) --library "$2" "${@:3}"
}

# measure NAME PORT
measure() {
  local status=0 result
  result=$(load "$2" raw) || status=1
  step "$1, pipelines: $result"
  result=$(load "$2" django --scale 10) || status=1
  step "$1, Django: $result"
  return "$status"
}

trial_begin cache 26500
export SHARDKV_MEMORY_MAX=${limit}MiB SHARDKV_REDIS_ROUTING=proxy
trial_up --groups 1
cluster cli eviction "$policy"
measure shardkv $((SHARDKV_PORT_BASE + 211)) || fail "a write was refused, or a page was wrong"
cluster clean >/dev/null 2>&1

if command -v redis-server >/dev/null; then
  port=$((SHARDKV_PORT_BASE + 399))
  redis-server --port "$port" --bind 127.0.0.1 --save '' --maxmemory "${limit}mb" --maxmemory-policy "$policy" \
    --dir "$SHARDKV_CLUSTER_DIR" >/dev/null &
  until redis-cli -p "$port" ping >/dev/null 2>&1; do wait_for 0.1; done
  measure redis-server "$port" || fail "a write was refused"
fi
