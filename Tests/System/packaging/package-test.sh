#!/usr/bin/env bash
# Packs, unpacks the .deb, and uses what is in it where there is no Swift. With SHARDKV_BIN, the folder of
# a build in release, it takes seconds; without it the programs are built. It listens on port 19091 of
# this machine. What cannot be checked for want of a program is named.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh
# has PROGRAM: whether it is installed; says so if not.
has() { command -v "$1" >/dev/null || { echo "SKIPPED: $1 is not installed" && false; }; }
# silent COMMAND...: the command ends with 0 and says nothing.
silent() {
  local said status=0
  said=$("$@" 2>&1) || status=$?
  [[ $status == 0 && -z $said ]] || fail "'$*' exited with $status and printed: $said"
}

step "pack"
scripts/package.sh --output "$work" >"$work/packages"
deb=$(grep '\.deb$' "$work/packages")
tarball=$(grep '\.tar\.gz$' "$work/packages")
version=$(dpkg-deb --field "$deb" Version)
dpkg-deb --extract "$deb" "$work/target"
usr=$work/target/usr
share=$usr/share
(cd "$work/target" && dpkg-deb --info "$deb" md5sums | md5sum --quiet --check)
dpkg-deb --field "$deb" Depends | grep -q 'libc6 (>= ' || fail "the .deb does not depend on libc6"

step "newer packages have greater versions"
# order VERSION...: each is less than the next.
order() {
  while (($# > 1)); do
    dpkg --compare-versions "$1" lt "$2" || fail "$1 is not less than $2"
    shift
  done
}
release=${version%+*}
next=${release%.*}.$((${release##*.} + 1))
order 0.1.0 "$release" "$release+20200101.235959" "$release+20200102.000000" "$version" "$next"
SOURCE_DATE_EPOCH=0 scripts/package.sh --release --output "$work/release" >/dev/null
[[ -e $work/release/shardkv_${release}_$(dpkg --print-architecture).deb ]] || fail "--release is ignored"

step "the tarball has the same, for /usr/local"
mkdir "$work/local"
tar -xzf "$tarball" --strip-components=1 -C "$work/local"
cmp "$usr/bin/shardkv-server" "$work/local/bin/shardkv-server"
grep -q '^ExecStart=/usr/local/bin/shardkv-server ' "$work/local/lib/systemd/system/shardkv@.service"

# A root folder with the programs and the libraries that they name: what else they needed would be
# missed. Without the right to make one they run here, with no other program in their path.
step "the programs run without Swift"
while read -r library; do
  mkdir -p "$work/target$(dirname "$library")"
  cp -L "$library" "$work/target$library"
done < <(ldd "$usr"/bin/* | grep -o '/[^ ]*\.so[^ ]*' | sort -u)
mkdir "$work/target/proc"
alone() {
  env -i unshare --user --map-root-user --pid --fork --root="$work/target" --mount-proc -- \
    "/usr/bin/$1" "${@:2}"
}
seen=/usr
if ! alone shardkv-cli --version >/dev/null 2>&1; then
  echo "SKIPPED: this user cannot change the root folder (user namespaces)"
  alone() { env -i PATH=/nonexistent "$usr/bin/$1" "${@:2}"; }
  seen=$usr
fi
for program in shardkv-server shardkv-cli shardkv-proxy; do
  [[ "$(alone $program --version) " == "$program $release "* ]] || fail "$program is not $release"
done
if [[ -e .git ]]; then
  commit=$(git describe --always --abbrev=12 --exclude '*')
  [[ $(alone shardkv-server --version) == *"($commit"* ]] || fail "the programs are not of $commit"
fi
alone shardkv-server --help | grep -q completion

alone shardkv-server run --config "$seen/share/doc/shardkv/examples/shardkv.toml" --test |
  grep -q 'settings are valid'

alone shardkv-proxy run --config "$seen/share/doc/shardkv/examples/shardkv-proxy.toml" \
  --backends 127.0.0.1:9001 --test | grep -q 'settings are valid'

step "a replica and a proxy notify systemd"
read -r -d '' cluster group replica < <("$usr/bin/shardkv-server" id 3) || true
"$usr/bin/shardkv-server" init --data "$work/n1" --cluster-id "$cluster" --group 0 \
  --group-id "$group" --replica-id "$replica" --members "$replica=127.0.0.1:19091" 2>/dev/null
if has python3; then
  env -i PATH="$PATH" python3 Tests/System/packaging/service_manager.py "$usr/bin/shardkv-server" run \
    --config "$share/doc/shardkv/examples/shardkv.toml" --data "$work/n1" 2>"$work/log" ||
    { cat "$work/log" >&2 && fail "the notifications to systemd are wrong"; }
  env -i PATH="$PATH" python3 Tests/System/packaging/service_manager.py "$usr/bin/shardkv-proxy" http \
    --listen 19091 --admin-listen off 19092 2>"$work/log" ||
    { cat "$work/log" >&2 && fail "the notifications to systemd are wrong"; }
fi

step "systemd accepts the unit"
if has systemd-analyze; then
  sed "s|^ExecStart=/usr/bin|ExecStart=$usr/bin|" "$usr/lib/systemd/system/shardkv@.service" \
    >"$work/shardkv@n1.service"
  silent systemd-analyze verify --man=no "$work/shardkv@n1.service"
  sed "s|^ExecStart=/usr/bin|ExecStart=$usr/bin|" "$usr/lib/systemd/system/shardkv-proxy.service" \
    >"$work/shardkv-proxy.service"
  silent systemd-analyze verify --man=no "$work/shardkv-proxy.service"
fi

step "the manuals are readable"
for page in man1/shardkv-cli.1 man8/shardkv-server.8 man5/shardkv.toml.5 \
  man8/shardkv-proxy.8 man5/shardkv-proxy.toml.5; do
  gunzip "$share/man/$page.gz"
  if has groff; then silent groff -man -ww -z -Tutf8 "$share/man/$page"; fi
done

step "the shells complete"
for program in shardkv-server shardkv-cli shardkv-proxy; do
  completion=$share/bash-completion/completions/$program
  # What the second operand of a command can be is in no other list.
  got=$(bash -uc "source '$completion'
    COMP_WORDS=($program completion f) COMP_CWORD=2
    _${program/-/_}
    echo \"\${COMPREPLY[*]}\"")
  [[ $got == fish ]] || fail "bash completes '$program completion f' by '$got'"
  if has zsh; then silent zsh -n "$share/zsh/vendor-completions/_$program"; fi
  if has fish; then silent fish -n "$share/fish/vendor_completions.d/$program.fish"; fi
done

step "done"
