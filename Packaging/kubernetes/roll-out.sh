#!/usr/bin/env bash
# Kubernetes' own rolling update ignores pods that are down, and the disruption budget. Evictions do not.
set -euo pipefail

usage() {
  cat <<'HELP'
Usage: roll-out.sh [OPTION...]

Replaces the pods of shardkv whose StatefulSet has changed, one by one, and ends when all pods are new
and ready. A pod that is ready is only replaced while all others of its group are ready. It can be
interrupted, and continues at the next call. Options such as --namespace and --context go to kubectl.
HELP
}

case ${1:-} in -h | --help) usage && exit ;; esac
KUBECTL=(kubectl "$@")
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
    say "waiting until the disruption budget allows replacing $2; if its group has no majority, delete the pods that fail"
  elif [[ $problem != *Conflict* && $problem != *NotFound* ]]; then
    echo "$problem" >&2
    exit 1
  fi
}

# Takes one step for a StatefulSet, and sets `is_done`.
advance() {
  local state namespace group replicas generation observed newest
  state=$("${KUBECTL[@]}" get statefulset "$1" --output "jsonpath={.metadata.namespace},\
{.spec.selector.matchLabels.group},{.spec.replicas},{.metadata.generation},{.status.observedGeneration},\
{.status.updateRevision}")
  IFS=, read -r namespace group replicas generation observed newest <<<"$state"
  if ((replicas == 0)); then
    echo "roll-out.sh: $1 is scaled to 0 replicas: scale it up, or delete it" >&2
    exit 1
  fi
  if [[ $generation != "$observed" ]]; then return; fi

  local pods name uid revision is_ready deleted ready=0 down='' old_ready=() old_down=()
  pods=$("${KUBECTL[@]}" get pods --selector "app=shardkv,group=$group" --output "jsonpath={range .items[*]}$POD{end}")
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
    say "waiting for${down:- the pods of $1}"
  elif ((${#old_ready[@]})); then
    evict "$namespace" "${old_ready[@]}"
  else
    is_done=true
  fi
}

sets=$("${KUBECTL[@]}" get statefulsets --selector app=shardkv --output 'jsonpath={.items[*].metadata.name}')
if [[ -z $sets ]]; then
  echo "roll-out.sh: this namespace has no StatefulSet with the label app=shardkv" >&2
  exit 1
fi
for set in $sets; do
  is_done=false
  advance "$set"
  until $is_done; do
    sleep 1
    advance "$set"
  done
  echo "$set is up to date and ready"
done
