#!/usr/bin/env bash
# Packs programs that need no Swift where they run, as a tarball and as a .deb.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

usage() {
  cat <<'HELP'
Usage: scripts/package.sh [--output DIR] [--release]

Builds shardkv-server, shardkv-cli and shardkv-proxy with the Swift libraries inside, and creates these
packages in DIR or .build/packages:

  shardkv-VERSION-linux-ARCH.tar.gz   to unpack in /usr/local
  shardkv_VERSION_ARCH.deb            for Debian, Ubuntu and similar systems

VERSION is the version of the programs with the time of the commit, such as 0.5.0+20261220.133000. It is
higher than that of all earlier packages, and lower than the next release. With --release it is only 0.5.0:
use this for the commit that changes the version in Sources/Base/KVBasics/Version.swift.

Environment
  SHARDKV_BIN          a folder of programs that are already built with
                       scripts/build.sh, or with swift build -c release --static-swift-stdlib
  SOURCE_DATE_EPOCH    the time of all files in the packages, and in VERSION; by default the time of the last
                       commit, or now if the programs have uncommitted changes
  DEBFULLNAME, DEBEMAIL   the maintainer of the .deb; by default the author of the last commit

The script runs the programs, so it creates packages only for the processor of this machine.
HELP
}

fail() {
  echo "package.sh: $*" >&2
  exit 1
}

output=.build/packages
is_release=
while (($#)); do
  case $1 in
    -h | --help) usage && exit ;;
    --output) output=${2:?--output needs a folder} && shift 2 ;;
    --output=*) output=${1#*=} && shift ;;
    --release) is_release=1 && shift ;;
    *) usage >&2 && exit 64 ;;
  esac
done

for tool in dpkg-deb dpkg-shlibdeps readelf strip; do
  command -v "$tool" >/dev/null || fail "$tool is missing: install the packages dpkg-dev and binutils"
done

PROGRAMS=(shardkv-server shardkv-cli shardkv-proxy)

if [[ -z ${SHARDKV_BIN:-} ]]; then
  scripts/build.sh "${PROGRAMS[@]}" >&2
  SHARDKV_BIN=.build/release
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Programs that look for Swift's libraries where they run are linked once more, with these inside: the
# objects are the same. Swift's package manager gives each main function a name of its own.
if readelf -d "$SHARDKV_BIN/shardkv-server" 2>/dev/null | grep -q libswiftCore; then
  mkdir "$work/linked"
  for program in "${PROGRAMS[@]}"; do
    swiftc -static-stdlib -Xlinker "--defsym=main=${program/-/_}_main" -o "$work/linked/$program" \
      "@$SHARDKV_BIN/$program.product/Objects.LinkFileList"
  done
  SHARDKV_BIN=$work/linked
fi

# A program that needs more than these would start on machines with Swift alone.
check_libraries() {
  local library
  while read -r library; do
    case $library in
      libc.so.6 | libm.so.6 | libgcc_s.so.1 | libstdc++.so.6 | ld-linux*) ;;
      *) fail "$1 needs $library: build it with --static-swift-stdlib" ;;
    esac
  done < <(readelf -d "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p')
}

for program in "${PROGRAMS[@]}"; do
  [[ -x $SHARDKV_BIN/$program ]] || fail "$SHARDKV_BIN has no $program"
  check_libraries "$SHARDKV_BIN/$program"
done

# As in: shardkv-server 0.5.0 (495c0cf4aecd)
read -r _ version commit < <("$SHARDKV_BIN/shardkv-server" --version)
commit=${commit//[()]/}
# of_commit FORMAT ELSE: what git says of the last commit; a tarball of the sources has none.
of_commit() { if [[ -e .git ]]; then git log -1 --format="$1"; else echo "$2"; fi; }
if [[ -z ${SOURCE_DATE_EPOCH:-} ]]; then
  SOURCE_DATE_EPOCH=$(date +%s)
  [[ $commit == *-dirty ]] || SOURCE_DATE_EPOCH=$(of_commit %ct "$SOURCE_DATE_EPOCH")
fi
export SOURCE_DATE_EPOCH
[[ -n $is_release ]] || version+=+$(date --utc --date="@$SOURCE_DATE_EPOCH" +%Y%m%d.%H%M%S)
maintainer="${DEBFULLNAME:-$(of_commit %an "$(id -un)")}"
maintainer+=" <${DEBEMAIL:-$(of_commit %ae "$(id -un)@$(uname -n)")}>"

mkdir -p "$output"
mkdir "$work/bin"
for program in "${PROGRAMS[@]}"; do strip -o "$work/bin/$program" "$SHARDKV_BIN/$program"; done

# All that is below /usr or /usr/local, into the folder $1.
stage() {
  local to=$1 program share=$1/share doc=$1/share/doc/shardkv
  mkdir -p "$to/bin" "$to/lib/systemd/system" "$share/man/man"{1,5,8} "$doc/examples" \
    "$share/bash-completion/completions" "$share/zsh/$2" "$share/fish/vendor_completions.d"
  for program in "${PROGRAMS[@]}"; do
    cp "$work/bin/$program" "$to/bin/"
    "$to/bin/$program" completion bash >"$share/bash-completion/completions/$program"
    "$to/bin/$program" completion zsh >"$share/zsh/$2/_$program"
    "$to/bin/$program" completion fish >"$share/fish/vendor_completions.d/$program.fish"
  done
  "$to/bin/shardkv-cli" manual >"$share/man/man1/shardkv-cli.1"
  "$to/bin/shardkv-server" manual >"$share/man/man8/shardkv-server.8"
  "$to/bin/shardkv-server" manual shardkv.toml >"$share/man/man5/shardkv.toml.5"
  "$to/bin/shardkv-proxy" manual >"$share/man/man8/shardkv-proxy.8"
  "$to/bin/shardkv-proxy" manual shardkv-proxy.toml >"$share/man/man5/shardkv-proxy.toml.5"
  gzip -9n "$share"/man/man?/*
  "$to/bin/shardkv-server" settings >"$doc/examples/shardkv.toml"
  "$to/bin/shardkv-proxy" settings >"$doc/examples/shardkv-proxy.toml"
  cp -r Packaging/{prometheus,grafana,containers,kubernetes} "$doc/examples/"
  cp -r README.md docs Packaging/debian/copyright "$doc/"
  cp Packaging/systemd/*.service "$to/lib/systemd/system/"
}

# Equal modes and times, whatever the checkout has.
settle() {
  chmod -R u=rwX,go=rX "$1"
  find "$1" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
}

make_tarball() {
  local name
  name=shardkv-$version-linux-$(uname -m)
  stage "$work/$name" site-functions
  sed -i 's|/usr/bin/|/usr/local/bin/|' "$work/$name"/lib/systemd/system/*.service
  settle "$work/$name"
  tar --create --directory "$work" --sort=name --owner=0 --group=0 --numeric-owner --format=gnu \
    "$name" | gzip -n >"$output/$name.tar.gz"
  echo "$output/$name.tar.gz"
}

# What the programs need of the system, in Debian's words.
dependencies() {
  mkdir -p "$work/shlibs/debian"
  printf 'Source: shardkv\n\nPackage: shardkv\nArchitecture: any\n' >"$work/shlibs/debian/control"
  (cd "$work/shlibs" && dpkg-shlibdeps -O "${PROGRAMS[@]/#/$1/usr/bin/}") |
    sed -n 's/^shlibs:Depends=//p'
}

make_deb() {
  local root=$work/deb architecture needed script
  architecture=$(dpkg --print-architecture)
  stage "$root/usr" vendor-completions
  mkdir -p "$root/DEBIAN" "$root/etc/shardkv"
  needed=$(dependencies "$root")
  printf '%s\n' "shardkv ($version) unstable; urgency=medium" "" "  * Built from commit ${commit:-unknown}." "" \
    " -- $maintainer  $(date --utc --rfc-email --date="@$SOURCE_DATE_EPOCH")" |
    gzip -9n >"$root/usr/share/doc/shardkv/changelog.gz"
  cat >"$root/DEBIAN/control" <<CONTROL
Package: shardkv
Version: $version
Architecture: $architecture
Maintainer: $maintainer
Installed-Size: $(du --apparent-size -sk "$root/usr" | cut -f 1)
Depends: ${needed:?dpkg-shlibdeps found nothing}, adduser
Recommends: liblua5.1-0
Suggests: libssl3, ca-certificates
Section: database
Priority: optional
Description: strongly consistent, sharded key-value store
 Reads and writes are linearizable, an acknowledged write is on the disks of a
 majority, and shards move between groups of replicas while clients use them.
 Redis' clients can talk to it. A load balancer for HTTP comes with it.
CONTROL
  (cd "$root" && find usr -type f -printf '%P\0' | LC_ALL=C sort -z |
    (cd usr && xargs -0 md5sum) | sed 's|  |  usr/|') >"$root/DEBIAN/md5sums"
  for script in postinst prerm postrm; do
    install -m 0755 "Packaging/debian/$script.sh" "$root/DEBIAN/$script"
  done
  settle "$root"
  dpkg-deb --root-owner-group -Zxz -z2 --build "$root" "$output/shardkv_${version}_$architecture.deb" \
    >/dev/null
  echo "$output/shardkv_${version}_$architecture.deb"
}

make_tarball
make_deb
