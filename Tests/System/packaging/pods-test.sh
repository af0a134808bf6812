#!/usr/bin/env bash
# Runs the pods of Packaging/kubernetes in network namespaces, with a name server that knows only those that run.
# While clients append, every pod is restarted with a new address, all are killed at once, and one loses
# its volume: nothing acknowledged may be lost, and the cluster must be healthy again by itself.
#
# Usage: Tests/System/packaging/pods-test.sh [IMAGE.tar]
#
# IMAGE.tar is from scripts/image.sh; by default this script makes one. Needs root, ip, and PyPI for two packages
# in .build/kubernetes-venv; otherwise it prints SKIPPED. Exit codes: 0 success or skipped; 1 failure.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
# shellcheck source=Tests/System/support/hosts.sh
source Tests/System/support/hosts.sh
need_hosts unshare python3

venv=.build/kubernetes-venv
need_modules "$venv" kubernetes_validate,yaml kubernetes-validate==1.37.0 PyYAML==6.0.5
"$venv/bin/kubernetes-validate" --strict --quiet Packaging/kubernetes/*.yaml

work=$(mktemp -d "${TMPDIR:-/var/tmp}/shardkv-pods.XXXXXX")
trap 'rm -rf "$work"' EXIT
image=${1:-$work/image.tar}
if (($# == 0)); then make_image "$image"; fi
# All that runs there, is mounted or connected goes with the trial.
PATH=$PWD/$venv/bin:$PATH unshare --net --mount --pid --fork --kill-child --mount-proc -- \
  Tests/System/run packaging/pods "$image" "$work"
