#!/usr/bin/env bash
# A real shardkv cluster on this machine: `cluster.sh` starts it, `cluster.sh help` lists the rest. It is
# `shardkv-server local` with this checkout's programs, which it builds, and a folder in the checkout.
set -euo pipefail

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
export SHARDKV_CLUSTER_DIR=${SHARDKV_CLUSTER_DIR:-$ROOT/.cluster}
# Exists if this cluster's last `up` had --quick, so that the other commands use the same programs.
QUICK_MARK=$ROOT/.build/quick-$(realpath -m "$SHARDKV_CLUSTER_DIR" | cksum | tr ' ' -)

usage() {
  cat <<'HELP'
Examples
  scripts/cluster.sh                       build, start 3 controllers and 2 groups of 3, run until Ctrl-C
  scripts/cluster.sh up --detach           start them in the background
  scripts/cluster.sh up --routing proxy    for Redis clients without cluster support
  scripts/cluster.sh cli put greeting hello
  scripts/cluster.sh kill g1n1             kill -9 a node; `start g1n1` brings it back

Commands
  up [--detach] [--routing redirect|proxy] [--groups N] [--replicas N] [--controllers N] [--shards N]
     [--tls] [--fresh] [--quick]
                     start the cluster in .cluster/, or create one; --fresh deletes an existing one first.
                     --quick builds without optimization, in .build/debug: ready sooner, but slow.
                     With --tls (SHARDKV_CLUSTER_TLS=1) nodes and clients use TLS and show certificates.
                     With --routing proxy each node looks like a single Redis server; the cluster
                     remembers this option. SHARDKV_… variables set the nodes' settings until the next `up`
  down               stop all nodes; the data stays
  status             show the nodes' processes, then shardkv-cli status
  cli ...            run shardkv-cli with the addresses of this cluster
  kill NODE...       SIGKILL                 start NODE...    start again
  stop NODE...       SIGSTOP (pause)         cont NODE...     SIGCONT (resume)
  restart NODE...    restart nodes one by one (SIGTERM), and wait until each has caught up
  replace NODE       replace a node by a new one, and delete the old data; if it is interrupted, run it
                     again to continue
  add-group          start another group and add it to the cluster
  remove-group GID   move all shards off a group, then delete it; with --dry-run, add-group and
                     remove-group only show what they would do
  logs [-f] NODE     print the log of a node
  clean              stop everything and delete .cluster/
  env                print `export SHARDKV_ENDPOINTS=...`, and with TLS the paths of the certificates

Nodes are named c1 c2 c3, g1n1 g1n2 g1n3, g2n1 .... Node i of group g (0: the controllers) uses port 71gi,
72gi for HTTP (browsers, curl and Prometheus on this machine), and 73gi for Redis clients.
Environment: SHARDKV_BIN (folder of built programs), SHARDKV_CLUSTER_DIR (default .cluster),
SHARDKV_PORT_BASE (default 7100). If SHARDKV_BIN has programs of an older version without `local`, set
SHARDKV_LOCAL_BIN to the folder of programs that can start them; by default they are built from the checkout.
HELP
}

say() { printf '%s\n' "$*" >&2; }

# Whether a folder has a program that can do what is asked here.
has_local() {
  [[ -x $1/shardkv-server && $("$1/shardkv-server" help local 2>/dev/null) == "shardkv-server local:"* ]]
}

# The program that checks the options of `up` takes minutes to build.
check_options() {
  local argument value
  if [[ ${1:-} == up ]]; then shift; fi
  while (($#)); do
    argument=$1 && shift
    case ${argument%%=*} in
      -h | --help) usage && exit ;;
      -d | --detach | --tls | --fresh | --version | --) ;;
      --routing | --groups | --replicas | --controllers | --shards | --dir | --port-base)
        if [[ $argument == *=* ]]; then value=${argument#*=}; else value=${1:-} && shift $(($# > 0)); fi
        if [[ -z $value || $argument == --routing* && ${value,,} != *@(redirect|proxy)* ]]; then
          say "cluster.sh: invalid value '$value' of ${argument%%=*}; see 'cluster.sh help'" && exit 64
        fi
        ;;
      *) say "cluster.sh: unknown option '$argument'; see 'cluster.sh help'" && exit 64 ;;
    esac
  done
}

# Takes the arguments of `up`, if that is the command.
build_if_needed() {
  local program start=$SECONDS stale=""
  for program in "$built"/shardkv-{server,cli}; do
    if [[ ! -x $program ]] ||
      [[ -n $(find "$ROOT/Sources" "$ROOT/Package.swift" -newer "$program" -print -quit) ]]; then
      stale=1
    fi
  done
  [[ -n $stale ]] || return 0
  check_options "$@"
  say "Building (${built##*/}) ..."
  "$ROOT/scripts/build.sh" $quick shardkv-server shardkv-cli >&2
  touch -c "$built"/shardkv-{server,cli}
  say "Built in $((SECONDS - start)) s"
}

verb=${1:-up}
case $verb in
  help | -h | --help)
    usage
    exit
    ;;
  # Released versions ignore unknown arguments of these commands.
  down | status | env | add-group)
    if [[ $* =~ ^down\ (c|g[0-9]+n)[0-9] ]]; then
      say "cluster.sh: 'down' stops all nodes; for single ones use 'kill'" && exit 64
    elif (($# > 1)) && [[ $* != add-group*dry* && ! " ${*:2} " =~ \ (-h|--help|--dir|--dry-run)[\ =] ]]; then
      say "cluster.sh: '$verb' ignores ${*:2}"
      set -- "$verb"
    fi
    ;;
esac

starts='' quick=''
if [[ $verb == up || $verb == -* ]]; then starts=1; fi

if [[ -n $starts ]]; then
  arguments=()
  for argument in "$@"; do
    if [[ $argument == --quick ]]; then quick=--quick; else arguments+=("$argument"); fi
  done
  set -- "${arguments[@]}"
  if [[ -n $quick && -n ${SHARDKV_BIN:-} ]]; then
    say "cluster.sh: --quick builds programs, but SHARDKV_BIN names others: use one of the two"
    exit 64
  fi
elif [[ -e $QUICK_MARK ]]; then
  quick=--quick
fi
built=$ROOT/.build/release
if [[ -n $quick ]]; then built=$ROOT/.build/debug; fi
if [[ -z ${SHARDKV_BIN:-} && -n $starts ]]; then
  build_if_needed "$@"
  if [[ -n $quick ]]; then touch "$QUICK_MARK"; else rm -f "$QUICK_MARK"; fi
fi

programs=${SHARDKV_LOCAL_BIN:-${SHARDKV_BIN:-$built}}
if ! has_local "$programs"; then programs=$built; fi
if ! has_local "$programs"; then
  # No building only to say that there is nothing.
  if [[ -z $starts && " $* " != *" --dir"* && ! -f $SHARDKV_CLUSTER_DIR/cluster ]]; then
    if [[ $verb == clean ]]; then exit; fi
    say "cluster.sh: there is no cluster in $SHARDKV_CLUSTER_DIR yet: start one with 'cluster.sh up'"
    exit 64
  fi
  build_if_needed
fi

unset SHARDKV_LOCAL_BIN
export SHARDKV_BIN=${SHARDKV_BIN:-$built} SHARDKV_LOCAL_CALLER=$0
exec "$programs/shardkv-server" local "$@"
