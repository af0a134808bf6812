#!/usr/bin/env bash
# How long a group is without writes after a failure of the network: `cut-test.sh [SECONDS]` (default 30)
# runs a group of three replicas in network namespaces of its own and drops the packets between them for
# so long: all, then one direction of each pair, then those between the group and everybody else. The
# first write after the repair may take WITHIN (default 2) seconds. Then a replica is killed and no name
# server answers any more, which must not hold up the others, whom a client goes on writing to.
# It needs root, ip and nft; without them it says SKIPPED. PROGRAMS is the folder of the programs to try,
# WAYS chooses among `all one-way clients names`.
# Exit codes: 0 all is well, or skipped; 1 writes came too late.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

CUT=${1:-30}
WITHIN=${WITHIN:-2}
WAYS=${WAYS:-all one-way clients names}
# shellcheck source=Tests/System/support/hosts.sh
source Tests/System/support/hosts.sh
need_hosts nft
SHARDKV_BIN=${PROGRAMS:-${SHARDKV_BIN:-}}
need_programs
NET=shardkv-cut-$$
STATE=$(mktemp -d)
trap 'end_hosts; rm -rf "$STATE" "/etc/netns/$NET"-*; rmdir /etc/netns 2>/dev/null || true' EXIT
trap 'exit 130' INT TERM

inside() { ip netns exec "$NET-$1" "${@:2}"; }
now_ms() { echo "$((${EPOCHREALTIME/[.,]/} / 1000))"; }
cli() { inside 4 "$SHARDKV_BIN/shardkv-cli" "$@"; }

# Starts a node: start HOST ADDRESS INIT-ARGUMENT...
start() {
  local folder=$STATE/$1/data
  inside "$1" "$SHARDKV_BIN/shardkv-server" init --data "$folder" --cluster cut --self "$2" "${@:3}" 2>/dev/null
  inside "$1" "$SHARDKV_BIN/shardkv-server" run --data "$folder" --controllers "$SHARDKV_ENDPOINTS" \
    >>"$STATE/$1/log" 2>&1 &
  disown
}

# Hosts 1 to 3 have a replica each, host 4 the controller and the clients; 10.0.0.53 is a name server that says
# nothing.
make_cluster() {
  local i names=('' one two three) members=one:7111,two:7111,three:7111
  export SHARDKV_ENDPOINTS=10.0.0.4:7101
  make_network
  for i in 1 2 3 4; do
    make_host "$i"
    mkdir -p "/etc/netns/$NET-$i"
    echo 'nameserver 10.0.0.53' >"/etc/netns/$NET-$i/resolv.conf"
    printf '10.0.0.%s\n' '1 one' '2 two' '3 three' >"/etc/netns/$NET-$i/hosts"
  done
  ip -n "$NET-4" address add 10.0.0.53/24 dev eth0
  inside 4 nft add table inet silent
  inside 4 nft add chain inet silent in '{ type filter hook input priority 0; }'
  inside 4 nft add rule inet silent in ip daddr 10.0.0.53 drop
  start 4 10.0.0.4:7101 --group 0 --members 10.0.0.4:7101
  for i in 1 2 3; do start "$i" "${names[i]}:7111" --group 1 --members "$members"; done
  wait_until "" cli join "1=$members"
  cli put key value --timeout 20s >/dev/null
}

# Namespace $1 gets no more packets from the addresses that follow.
deafen() {
  local name=$1 other
  shift
  inside "$name" nft add table inet cut
  inside "$name" nft add chain inet cut in '{ type filter hook input priority 0; }'
  for other in "$@"; do inside "$name" nft add rule inet cut in ip saddr "10.0.0.$other" drop; done
}

cut() {
  local way=$1 i begin took fresh failed=0
  case $way in
    all) for i in 1 2 3; do deafen "$i" 1 2 3; done ;;
    one-way) for i in 1 2 3; do deafen "$i" $((i % 3 + 1)); done ;;
    clients) for i in 1 2 3; do deafen "$i" 4; done ;;
  esac
  sleep "$((CUT - 1))"
  # One client has asked before the repair, and one asks after it.
  cli put waiting "$way" --timeout 300s >/dev/null &
  local waiting=$!
  sleep 1
  for i in 1 2 3; do inside "$i" nft delete table inet cut; done
  begin=$(now_ms)
  cli put key "$way" --timeout 300s >/dev/null || failed=1
  fresh=$(($(now_ms) - begin))
  wait "$waiting" || failed=1
  took=$(($(now_ms) - begin))
  echo "$way: $CUT s without packets, first new write $fresh ms after the repair, waiting write after $took ms"
  ((failed == 0 && fresh <= WITHIN * 1000 && took <= WITHIN * 1000)) || late=1
}

# A client writes while a replica is killed and names cannot be resolved any more.
lose_names() {
  local i answered
  cli bench -c 1 -z 20 --rate 50 --mix put=100 --timeout 20s >"$STATE/bench" 2>&1 &
  local bench=$!
  sleep 5
  for i in 1 2 3 4; do : >"/etc/netns/$NET-$i/hosts"; done
  ip netns pids "$NET-3" | xargs kill -9
  wait "$bench" || true
  answered=$(sed -n 's/^Completed *\([0-9,]*\) requests.*/\1/p' "$STATE/bench" | tr -d ,)
  echo "names: one replica down, no name server: ${answered:-0} of 1000 writes in 20 s"
  sed -n '/^Longest/p' "$STATE/bench"
  grep -h 'resolve' "$STATE"/*/log | sort | uniq -c || true
  ((${answered:-0} >= 850)) || late=1
}

late=0
make_cluster
for way in $WAYS; do
  if [[ $way == names ]]; then lose_names; else cut "$way"; fi
done
((late == 0)) || fail "writes came later than $WITHIN s after the repair, or too few"
echo PASS
