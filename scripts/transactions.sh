#!/usr/bin/env bash
# Transactions over several groups on a real cluster, with a Redis client that knows nothing of groups.
#
# Usage: scripts/transactions.sh transfers [SECONDS] | rates
#
#   transfers  clients move money between accounts by EXEC, WATCH and scripts, and tokens between lists by BLMOVE,
#              for 60 seconds. Meanwhile a third group joins, and leaders are killed. The sum must be right at
#              every moment. When all nodes are back, the locks from before must end within 2 s
#   rates      requests a second and their latencies, with the keys in two groups and in one
#
# Needs PyPI for redis in .build/transactions-venv; otherwise it prints SKIPPED. Exits with 1 if a check fails.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib/trial.sh
source scripts/lib/trial.sh

if [[ ${1:-} != @(transfers|rates) ]]; then
  usage >&2
  exit 64
fi
need_modules .build/transactions-venv hiredis,redis hiredis redis
export PYTHONDONTWRITEBYTECODE=1 SHARDKV_REDIS_ROUTING=proxy

trial_begin transactions 24200
trial_up --controllers 1
.build/transactions-venv/bin/python "scripts/redis/transaction_$1.py" "${@:2}"
