#!/usr/bin/env bash
# The majority of a real group is lost for good, then that of the controllers: one command each, and clients
# are served again. Wrong uses are refused, new replicas join, and old folders that turn up are sent away.
# It has a cluster of its own on ports 294gi and deletes it afterwards; exit code 1: something was not so.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh
trial_begin recover 29400
server=$SHARDKV_BIN/shardkv-server

data() { echo "$SHARDKV_CLUSTER_DIR/$1/data"; }
# Only a cluster that has failed takes so long.
cli() { cluster cli "$@" --timeout 120s; }
# recover NODE ARGUMENT...
recover() { "$server" recover --data "$(data "$1")" "${@:2}" </dev/null; }
# Kills all nodes of a party and takes the folders of all but the first away: lose NODE NODE NODE
lose() {
  cluster kill "$@" >/dev/null
  for node in "${@:2}"; do mv "$(data "$node")" "$SHARDKV_CLUSTER_DIR/$node.old"; done
}
# Recovers a party and says how long its clients waited: recovered NAME NODE COMMAND...
recovered() {
  local name=$1 node=$2 began=$EPOCHREALTIME milliseconds
  shift 2
  expect 0 "and the only replica there" recover "$node" --yes
  cluster start "$node" >/dev/null 2>&1
  until cluster cli "$@" --timeout 1s >/dev/null 2>&1; do
    ((${EPOCHREALTIME/./} - ${began/./} < 120000000)) || fail "$name: '$*' is not done after 120 s"
  done
  milliseconds=$(((${EPOCHREALTIME/./} - ${began/./}) / 1000))
  echo "$name: served again $milliseconds ms after the command"
}
# A new replica takes the place where a node was: join GROUP NODE PORT
join() {
  local group=$1 node=$2 port=$((SHARDKV_PORT_BASE + $3)) id ids
  id=$("$server" id)
  ids=$("$server" journal inspect "$SHARDKV_CLUSTER_DIR/$node.old" --json |
    sed -n 's/.*"cluster":"\([0-9a-f]*\)".*"groupIdentity":"\([0-9a-f]*\)".*/\1 \2/p')
  "$server" init --data "$(data "$node")" --cluster-id "${ids% *}" --group "$group" --group-id "${ids#* }" \
    --replica-id "$id" --join "127.0.0.1:$port" 2>/dev/null
  cluster start "$node" >/dev/null 2>&1
  cluster cli group add "$group" "$id=127.0.0.1:$port" >/dev/null 2>&1 || fail "$node does not join"
}
# The folder of before turns up again where it was, and must end with 78: expect_dismissed NODE
expect_dismissed() {
  expect 78 "" timeout 120 "$server" run --data "$SHARDKV_CLUSTER_DIR/$1.old" \
    --controllers "$(cluster env | sed -n 's/.*ENDPOINTS=//p' | tr -d "\"'")"
}

trial_up --groups 1
for key in 1 2 3 4 5; do cli put "key$key" "value$key" >/dev/null; done
expect 78 "in use by another process" recover g1n1 --yes
cluster kill g1n1 >/dev/null
expect 78 "a majority of group 1 still exists" recover g1n1 --yes
expect 78 "contains no replica" recover nowhere --yes
cluster start g1n1 >/dev/null 2>&1
echo "a healthy group and a wrong folder are refused"

lose g1n1 g1n2 g1n3
cluster start g1n1 >/dev/null 2>&1
wait_until "shardkv-server recover" cluster cli status
cluster kill g1n1 >/dev/null
expect 64 "Lost: what was acknowledged" recover g1n1
recovered "group 1" g1n1 put after loss
for key in 1 2 3 4 5; do
  [[ $(cli get "key$key") == "value$key" ]] || fail "key$key has changed"
done
cluster kill g1n1 >/dev/null
expect 78 "so no recovery is needed: start it" recover g1n1 --yes
cluster start g1n1 >/dev/null 2>&1
expect_dismissed g1n2
echo "a second recovery and a folder that was given up are refused"
join 1 g1n2 12
join 1 g1n3 13
cluster kill g1n1 >/dev/null
[[ $(cli get after) == loss ]] || fail "the new replicas lack data"
cluster start g1n1 >/dev/null 2>&1
echo "new replicas joined, and work without the first"

lose c1 c2 c3
recovered "the controllers" c1 weight 1 3
expect_dismissed c2
join 0 c2 2
join 0 c3 3
wait_until "" cluster cli status --check
[[ $(cli get key3) == value3 ]] || fail "key3 has changed"
echo "the cluster is healthy again"
