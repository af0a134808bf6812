#!/usr/bin/env bash
# Transactions over several groups on a real cluster, with a Redis client that knows nothing of groups.
#
# Usage: Tests/System/redis/transactions.sh transfers [SECONDS] | steps | upgrade [FOLDER] | rates
#
#   transfers  clients move money between accounts by EXEC, WATCH and scripts, and tokens between lists by BLMOVE,
#              for 60 seconds. Meanwhile a third group joins, and leaders are killed. The sum must be right at
#              every moment. When all nodes are back, the locks from before must end within 2 s
#   steps      the same checks for single transfers, which are held at each of their steps while leaders are killed
#   upgrade    released nodes are upgraded group by group. If they lack transactions, clients must be told to
#              upgrade until all groups are confirmed. No transaction may be applied in part. FOLDER is as for
#              upgrade-test.sh
#   rates      requests a second and their latencies, with the keys in two groups and in one, and those of etcd
#              if it is installed as for 'bench/run peers'
#
# Needs PyPI for redis in .build/transactions-venv; otherwise it prints SKIPPED. Exits with 1 if a check fails.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
# shellcheck source=Tests/System/support/released.sh
source Tests/System/support/released.sh

part=${1:-} released=${2:-${SHARDKV_RELEASED:-}}
if [[ $part != @(transfers|steps|upgrade|rates) ]]; then
  usage >&2
  exit 64
fi
if [[ $part == upgrade ]]; then each_released "$released" "$0" upgrade; fi
need_modules .build/transactions-venv hiredis,redis hiredis redis
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=Tests/System/support:Tests/System/redis SHARDKV_REDIS_ROUTING=proxy

trial_begin transactions 24200
if [[ $part == upgrade ]]; then
  unpack_released "$released"
  SHARDKV_BIN=$old trial_up --controllers 1
  eval "$(cluster env)"
else
  trial_up --controllers 1
fi
folder=Tests/System/redis
if [[ $part == rates ]]; then folder=bench; fi
.build/transactions-venv/bin/python "$folder/transaction_$part.py" "${@:2}"
