# Sourced by the scripts that run the commands of a page on hosts of their own: network namespaces with the
# addresses 10.0.0.1 and so on. NET begins their names, and STATE has a folder for each.
# shellcheck shell=bash

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh

# Ends with 0 and a word about it if no hosts can be made, or if a program is missing.
need_hosts() {
  if [[ $(id -u) != 0 ]]; then
    echo "SKIPPED: this test needs root, to create its own hosts"
    exit 0
  fi
  need ip "$@"
}

# Makes the network between them.
make_network() {
  ip netns add "$NET"
  ip -n "$NET" link add hosts type bridge
  ip -n "$NET" link set hosts up
}

# Connects a host: make_host NUMBER
make_host() {
  ip netns add "$NET-$1"
  ip link add "host$1" netns "$NET" type veth peer name eth0 netns "$NET-$1"
  ip -n "$NET" link set "host$1" master hosts up
  ip -n "$NET-$1" address add "10.0.0.$1/24" dev eth0
  ip -n "$NET-$1" link set eth0 up
  ip -n "$NET-$1" link set lo up
  mkdir -p "$STATE/$1"
}

# Ends all hosts with what runs there.
end_hosts() {
  local host
  for host in {1..9}; do
    ip netns pids "$NET-$host" 2>/dev/null | xargs --no-run-if-empty kill -9 || true
    ip netns delete "$NET-$host" 2>/dev/null || true
  done
  ip netns delete "$NET" 2>/dev/null || true
}

# The Nth block of commands below a heading of $PAGE: block HEADING N
block() {
  awk -v heading="## $1" -v wanted="$2" '
    /^## / { within = $0 == heading; count = 0 }
    /^```/ && inside { inside = 0; next }
    within && /^```bash/ { inside = 1; count++; next }
    inside && count == wanted' "$PAGE"
}
