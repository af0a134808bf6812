#!/usr/bin/env bash
# Runs the commands of the README as they stand there, and compares what they print. Then it runs the examples of
# the guides for Redis clients and for Swift against the same cluster.
#
# Uses the README's ports, in a network namespace of its own if it can make one. Needs redis-cli, curl, haproxy,
# and PyPI for redis in .build/redis-venv; otherwise it prints SKIPPED. Exits with 1 if a page is wrong.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh
need_modules .build/redis-venv redis redis
PATH=$PWD/.build/redis-venv/bin:$PATH exec Tests/System/run packaging/docs
