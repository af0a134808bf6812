#!/usr/bin/env bash
# Kubernetes' own rolling update ignores pods that are down, and the disruption budget. Evictions do not.
set -euo pipefail

usage() {
  cat <<'HELP'
Usage: roll-out.sh [OPTION...]

Replaces the pods of the StatefulSet shardkv after a change, one by one, and ends when all pods are new
and ready. A pod that is ready is only replaced while all others are ready, and no group needs it. The
script can be interrupted, and continues at the next call.
Options such as --namespace and --context go to kubectl.
HELP
}

case ${1:-} in -h | --help) usage && exit ;; esac
KUBECTL=(kubectl "$@")
SET='{.metadata.namespace},{.spec.replicas},{.metadata.generation},{.status.observedGeneration},{.status.updateRevision}'
POD='{.metadata.name},{.metadata.uid},{.metadata.labels.controller-revision-hash},'
POD+='{.status.conditions[?(@.type=="Ready")].status},{.metadata.deletionTimestamp}{"\n"}'
said=''

# Prints a line unless it is the same as the last one.
say() {
  if [[ $1 != "$said" ]]; then echo "$1"; fi
  said=$1
}

# evict NAMESPACE POD UID
evict() {
  local problem eviction='{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'$2'"},
    "deleteOptions": {"preconditions": {"uid": "'$3'"}}}'
  if problem=$("${KUBECTL[@]}" create --raw "/api/v1/namespaces/$1/pods/$2/eviction" -f - <<<"$eviction" 2>&1); then
    echo "replacing $2"
  elif [[ $problem == *TooManyRequests* ]]; then
    say "waiting until the disruption budget allows replacing $2; if several pods fail, delete them"
  elif [[ $problem != *Conflict* && $problem != *NotFound* ]]; then
    echo "$problem" >&2
    exit 1
  fi
}

# may_stop POD: whether each group has a majority without it that stores and has caught up.
may_stop() {
  local answer
  if answer=$("${KUBECTL[@]}" exec "$1" -- shardkv-cli machines check "$1.shardkv-pods" 2>&1); then return; fi
  # Version 0.4 lacks the command, so the readiness of the others has to do.
  if [[ $("${KUBECTL[@]}" exec "$1" -- shardkv-cli --version 2>&1) == *" 0.4."* ]]; then return; fi
  say "waiting until $1 may be stopped: $answer"
  return 1
}

# Takes one step, or ends the script.
advance() {
  local state namespace replicas generation observed newest
  state=$("${KUBECTL[@]}" get statefulset shardkv --output "jsonpath=$SET")
  IFS=, read -r namespace replicas generation observed newest <<<"$state"
  if ((replicas < 3)); then
    echo "roll-out.sh: shardkv is scaled to $replicas, but needs 3 pods: kubectl scale statefulset shardkv --replicas=3" >&2
    exit 1
  fi
  if [[ $generation != "$observed" ]]; then return; fi

  local pods name uid revision is_ready deleted ready=0 down='' old_ready=() old_down=()
  pods=$("${KUBECTL[@]}" get pods --selector app.kubernetes.io/name=shardkv --output "jsonpath={range .items[*]}$POD{end}")
  while IFS=, read -r name uid revision is_ready deleted; do
    if [[ $is_ready == True && -z $deleted ]]; then
      ready=$((ready + 1))
      if [[ $revision != "$newest" ]]; then old_ready=("$name" "$uid"); fi
    elif [[ -n $name ]]; then
      down+=" $name"
      if [[ $revision != "$newest" && -z $deleted ]]; then old_down=("$name" "$uid"); fi
    fi
  done <<<"$pods"

  # A pod that is down comes first, because the change may be its repair.
  if ((${#old_down[@]})); then
    evict "$namespace" "${old_down[@]}"
  elif ((ready < replicas)); then
    say "waiting for${down:- new pods}"
  elif ((${#old_ready[@]})); then
    if may_stop "${old_ready[0]}"; then evict "$namespace" "${old_ready[@]}"; fi
  else
    echo "shardkv is up to date and ready"
    exit
  fi
}

while true; do
  advance
  sleep 1
done
