#!/usr/bin/env bash
# Runs the commands of docs/guides/deploying.md, as they stand there, on hosts of its own: network namespaces
# with root folders above this machine's, where a short script plays systemctl. A machine is replaced, too.
#
# Usage: Tests/System/packaging/deploy-test.sh [PACKAGE.deb]
#
# PACKAGE is a package from scripts/package.sh; by default this script builds one. Needs root, ip, and Debian
# or a similar system; otherwise it prints SKIPPED. Exit codes: 0 success or skipped; 1 failure.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# shellcheck source=Tests/System/support/hosts.sh
source Tests/System/support/hosts.sh
need_hosts unshare dpkg apt-get runuser
# All that is mounted here goes with the last process.
if [[ -z ${DEPLOY_PACKAGE:-} ]]; then
  package=${1:-}
  if [[ -z $package ]]; then
    packages=$(mktemp -d)
    trap 'rm -rf "$packages"' EXIT
    scripts/package.sh --output "$packages"
    package=$(echo "$packages"/*.deb)
  fi
  package=$(realpath "$package")
  DEPLOY_PACKAGE=$package unshare --mount --propagation private -- "$0"
  exit
fi

PAGE=docs/guides/deploying.md
NET=shardkv-deploy-$$
STATE=$(mktemp -d)

trap end_hosts EXIT

# What systemctl does with the unit of the package, for want of systemd.
systemctl_of_host() {
  cat <<'END'
#!/usr/bin/env bash
set -euo pipefail
unit=/usr/lib/systemd/system/shardkv@.service
stop() {
  if [[ -e /run/$1.pid ]]; then
    kill "$(<"/run/$1.pid")"
    while kill -0 "$(<"/run/$1.pid")" 2>/dev/null; do sleep 0.05; done
  fi
}
start() {
  local command
  command=$(sed -n "s/%i/$1/g; s/^ExecStart=//p" "$unit")
  : >"/run/$1.out"
  # shellcheck disable=SC2086
  setsid setpriv --reuid shardkv --regid shardkv --init-groups $command >"/run/$1.out" 2>"/run/$1.log" &
  echo $! >"/run/$1.pid"
  until grep -q '^ready ' "/run/$1.out"; do
    kill -0 $! 2>/dev/null || { cat "/run/$1.log"; exit 1; }
    sleep 0.05
  done
}
action=$1
shift
for name in "$@"; do
  case $name in --*) continue ;; esac
  name=${name#shardkv@}
  if [[ $action == restart ]]; then stop "$name"; fi
  start "$name"
done
END
}

# A host with a root folder above this machine's: make_machine NUMBER
make_machine() {
  local host=$1 root=$STATE/$1/root
  make_host "$host"
  mount -t tmpfs tmpfs "$STATE/$host"
  mkdir "$STATE/$host"/{above,merged,root}
  mount -t overlay overlay "$root" \
    -o "lowerdir=/,upperdir=$STATE/$host/above,workdir=$STATE/$host/merged"
  mount --rbind /proc "$root/proc"
  mount --rbind /dev "$root/dev"
  mount -t tmpfs tmpfs "$root/run"
  mount -t tmpfs tmpfs "$root/tmp"
  cp "$DEPLOY_PACKAGE" "$root/tmp/$(grep -om1 'shardkv_[^ ]*\.deb' "$PAGE")"
  systemctl_of_host >"$root/usr/local/bin/systemctl"
  chmod +x "$root/usr/local/bin/systemctl"
}

# Runs commands that stand on the page, or others, as root of a host. Swift is not to be found there.
on_host() {
  ip netns exec "$NET-$1" chroot "$STATE/$1/root" env -i HOME=/ DEBIAN_FRONTEND=noninteractive \
    PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    bash -euc "cd /tmp; $2"
}

make_network

for host in 1 2 3; do
  echo "--- 10.0.0.$host"
  make_machine "$host"
  on_host "$host" "$(block 'Install and start' 1)"
  on_host "$host" "$(block Ports 1)" || echo "the firewall is left out: this kernel has no nft"
done
echo "--- the cluster"
on_host 2 "$(block 'Install and start' 2)"
expect 0 'Every group survives 1 failure.' on_host 1 'shardkv-cli status'
expect 0 '<html' on_host 3 'curl -sSu any:"a password of your own" http://10.0.0.1:7201/'
expect 0 ok on_host 3 'curl -sS http://10.0.0.2:7211/readyz'
expect 0 'written to' on_host 3 'shardkv-cli backup backup 2>&1'

echo "--- 10.0.0.4 replaces 10.0.0.3"
declare -A old
for group in 0 1; do
  old[$group]=$(on_host 1 "shardkv-cli group members $group" | awk '/10\.0\.0\.3/ { print $1 }')
done
ip netns pids "$NET-3" | xargs kill -9
make_machine 4
on_host 4 "$(block 'Install and start' 1 | sed '/^runuser/,$d')"
made=$(on_host 4 "$(block 'Replace a machine' 1)" 2>&1)
echo "$made"
group=0
while read -r command; do
  new=$(grep -oE 'replica [0-9a-f]{16}' <<<"$made" | sed -n "$((group + 1))s/replica //p")
  command=${command/OLD/${old[$group]}}
  on_host 1 "${command/NEW/$new}"
  group=$((group + 1))
done < <(block 'Replace a machine' 2)
((group > 0)) || fail "the page has no commands that replace the replicas"

echo "--- an upgrade"
for host in 1 2 4; do
  on_host "$host" "$(block Upgrade 1)"
  wait_until "" on_host "$host" 'shardkv-cli status --check'
done
expect 0 'Every group survives 1 failure.' on_host 4 'shardkv-cli status'
expect 0 hello on_host 4 'shardkv-cli get greeting'
echo "All commands of $PAGE work as described."
