#!/usr/bin/env bash
# Random requests for real redis-servers and for the values of RedisCommands: replies must be equal.
#
# Usage: Tests/System/redis/redis-oracle.sh [--built] [COMMANDS [SEED]]
#
# Starts two redis-servers 7.0 on free ports, a plain one and one that is a whole cluster, with their own
# folders and wall clocks. Sends COMMANDS random commands (default 100000) with each of RESP2 and RESP3, as many
# sums of fractions, a tenth as many patterns, and half as many requests about connections (transactions,
# greetings, settings) to each server, asks for all properties of all commands, and compares the replies byte
# for byte. Needs redis-server, python3 and cc.
#
# It tests a release build made by scripts/build.sh --tests; with --built it uses the existing build.
# SHARDKV_ORACLE_CONFIGURATION=debug tests a debug build.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh

configuration=${SHARDKV_ORACLE_CONFIGURATION:-release}
tests=(swift test -c "$configuration" --filter '^RedisCommandsTests\.')
is_built=''
if [[ ${1:-} == --built ]]; then
  is_built=1
  shift
fi
need redis-server redis-cli cc
if [[ $configuration == release && -z $is_built ]]; then
  scripts/build.sh --tests
  is_built=1
fi
if [[ -n $is_built ]]; then tests+=(--skip-build); fi

folder=$(mktemp -d "${TMPDIR:-/tmp}/shardkv-oracle.XXXXXX")
trap 'rm -rf "$folder"' EXIT

# The wall clock of the servers is a number in a file that the test writes; until then it is the machine's.
cat >"$folder/clock.c" <<'C'
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>

static volatile uint64_t *microseconds;

__attribute__((constructor)) static void attach(void) {
  int file = open(getenv("SHARDKV_CLOCK_FILE"), O_RDONLY);
  void *page = mmap(0, 8, PROT_READ, MAP_SHARED, file, 0);
  if (page == MAP_FAILED) abort();
  microseconds = page;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone) {
  (void)zone;
  now->tv_sec = *microseconds ? *microseconds / 1000000 : time(NULL);
  now->tv_usec = *microseconds % 1000000;
  return 0;
}
C
cc -O2 -shared -fPIC -o "$folder/clock.so" "$folder/clock.c"
head -c 8 /dev/zero >"$folder/clock"

export SHARDKV_CLOCK_FILE=$folder/clock SHARDKV_ORACLE_COMMANDS=${1:-100000} SHARDKV_ORACLE_SEED=${2:-1}
# Each server's address comes behind all others.
# shellcheck disable=SC2016
LD_PRELOAD=$folder/clock.so Tests/System/run redis/with_redis Tests/System/run redis/with_redis --lone-cluster \
  env -u LD_PRELOAD bash -c 'plain=${*: -2:1} cluster=${*: -1}
    SHARDKV_REDIS_PORT=${plain##*:} SHARDKV_REDIS_CLUSTER_PORT=${cluster##*:} "${@:1:$#-2}"' tests "${tests[@]}"
