#!/usr/bin/env bash
# Makes the image, and starts it with the commands for Docker in docs/guides/containers.md, but as a pod is run: with a
# read-only root folder and without capabilities. A second container must find the data of the first one. The
# image may trust only Mozilla's certificate authorities.
#
# Usage: Tests/System/packaging/image-test.sh [IMAGE.tar]
#
# IMAGE.tar is from scripts/image.sh; by default this script makes one. Starting it needs root, podman, runc and
# redis-cli, and a machine on which they may start containers; otherwise it prints SKIPPED. Exit codes: 0 success
# or skipped; 1 failure.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
# shellcheck source=Tests/System/support/hosts.sh
source Tests/System/support/hosts.sh

work=$(mktemp -d "${TMPDIR:-/var/tmp}/shardkv-image.XXXXXX")
trap 'rm -rf "$work"' EXIT
image=$(realpath "${1:-$work/image.tar}")
if (($# == 0)); then make_image "$image"; fi

# Prints each certificate of the standard input as one line.
certificates() { awk '/-BEGIN/ { text = "" } { text = text $0 } /-END/ { print text }' | sort -u; }
tar -xOf "$image" layer.tar | tar -xO ./etc/ssl/certs/ca-certificates.crt | certificates >"$work/trusted"
awk 1 /usr/share/ca-certificates/mozilla/*.crt | certificates >"$work/mozilla"
trusted=$(wc -l <"$work/trusted")
strangers=$(comm -23 "$work/trusted" "$work/mozilla" | wc -l)
((trusted > 0 && strangers == 0)) || fail "$strangers of the image's $trusted authorities are not Mozilla's"
step "the image trusts $trusted authorities, all of them Mozilla's"

need_hosts unshare podman runc redis-cli
# All that runs there, is mounted or connected goes with the trial.
unshare --net --mount --pid --fork --kill-child --mount-proc -- Tests/System/run packaging/image "$image" "$work"
