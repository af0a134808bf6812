#!/usr/bin/env bash
# Random bytes for parsers, under the address sanitizer.
#
# Usage: Tests/System/simulator/fuzz.sh redis|files [INPUTS [SEED]]
#
# Builds the fuzzer in release with the address sanitizer and runs INPUTS inputs (default 10000000) with SEED
# (default 1). Stops at the first finding and prints it (exit code 3); a single allocation of more than 1 MiB
# is a finding, too. A trap ends the run with its signal.
#
#   redis   resp-fuzz: requests and replies of the Redis protocol with random changes, and random bytes. A
#           parser gets each input whole, in random pieces and byte by byte, as from an unknown client, from a
#           known one, and with very low limits. The results, errors and remaining bytes must be equal, and
#           allocations must be limited by the size of the input
#   files   file-fuzz: one input of eight is a data folder with damaged, missing, moved and foreign
#           files, half of them with corrected checksums. Recovery must return only data that was written,
#           and the same data after its repairs, and the folder must accept another entry and run in a node;
#           'journal inspect' must find what recovery finds. The other inputs are entries, chunks, snapshots,
#           memberships, work and results of other nodes, and values in the form of Redis' DUMP and RDB files:
#           whatever is accepted must be the same after it was written and read again, and clients must be able
#           to read and change it. Allocations must be limited by the size of the input
#
# SHARDKV_FUZZ_BUILD is the folder of the build (default .build-asan).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh

case ${1:-} in
  redis) product=resp-fuzz ;;
  files) product=file-fuzz ;;
  *)
    usage >&2
    exit 64
    ;;
esac

build=(swift build -c release --sanitize=address --product "$product"
  --scratch-path "${SHARDKV_FUZZ_BUILD:-.build-asan}")
"${build[@]}"
# What was freed is kept for a while, to see its use; much of it would only be slow, and so would be
# to note who allocated each byte. Swift keeps some values for ever, which is no leak.
options=abort_on_error=1:detect_leaks=0:max_allocation_size_mb=1:quarantine_size_mb=16
options+=:malloc_context_size=1:detect_stack_use_after_return=0
ASAN_OPTIONS=${ASAN_OPTIONS:-$options} \
  exec "$("${build[@]}" --show-bin-path)/$product" run --inputs "${2:-10000000}" --seed "${3:-1}"
