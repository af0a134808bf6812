#!/usr/bin/env bash
# Makes an image for containers, with nothing in it but the programs of the .deb and what they load.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

usage() {
  cat <<'HELP'
Usage: scripts/image.sh [--output FILE] [PACKAGE.deb]

Makes an image for `docker load`, `podman load` and `kind load image-archive`, and prints the name of its
file: FILE, or .build/packages/shardkv-VERSION-image-ARCH.tar. PACKAGE is a package from scripts/package.sh;
by default this script builds one, with the same variables.

The image is tagged shardkv:0.5.0 and shardkv:0.5, for example. It has no shell. Its programs run as user
65532 and keep their data in the volume /data. The libraries in it are those of this machine, so make the
image where the package was made. Exit code 69: this machine lacks a library.
HELP
}

# missing FILE PACKAGE
missing() {
  echo "image.sh: $1 is missing; to install it: apt-get install $2" >&2
  exit 69
}

output='' package=''
while (($#)); do
  case $1 in
    -h | --help) usage && exit ;;
    --output) output=${2:?--output needs a file} && shift 2 ;;
    --output=*) output=${1#*=} && shift ;;
    -*) usage >&2 && exit 64 ;;
    *) package=$1 && shift ;;
  esac
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if [[ -z $package ]]; then
  scripts/package.sh --output "$work/packages" >&2
  package=$(echo "$work"/packages/*.deb)
fi
architecture=$(dpkg-deb --field "$package" Architecture)
version=$(dpkg-deb --field "$package" Version)
version=${version%%+*}
output=${output:-.build/packages/shardkv-$version-image-$architecture.tar}

root=$work/root
mkdir -p "$root"/{usr/bin,etc/ssl/certs,data}
dpkg-deb --extract "$package" "$work/package"
cp --preserve=timestamps "$work"/package/usr/bin/* "$root/usr/bin/"

# The programs open the libraries for TLS and for scripts only when they need them.
opened=()
for library in libssl.so.3:libssl3 libcrypto.so.3:libssl3 liblua5.1.so.0:liblua5.1-0; do
  path=$(PATH=$PATH:/sbin ldconfig -p | awk -v name="${library%:*}" '$1 == name { path = $NF } END { print path }')
  [[ -n $path ]] || missing "${library%:*}" "${library#*:}"
  opened+=("$path")
done
owners=(ca-certificates)
while read -r library; do
  install -D "$library" "$root$library"
  # dpkg knows a file under /lib or under /usr/lib, but not under both.
  file=$(realpath "$library")
  owner=$(dpkg-query --search "$file" 2>/dev/null || dpkg-query --search "${file#/usr}")
  owners+=("${owner%%: *}")
done < <(ldd "$root"/usr/bin/* "${opened[@]}" | grep -o '/[^ ]*\.so[^ ]*' | grep -v ':$' | sort -u &&
  printf '%s\n' "${opened[@]}")

# This machine's own bundle also has the private authorities that were added to it. So the image's bundle
# is made from the files that belong to the package.
certificates=/etc/ssl/certs/ca-certificates.crt
mozilla=/usr/share/ca-certificates/mozilla
while read -r authority; do
  # An administrator may have deleted some. Others lack their last line end.
  if [[ $authority == "$mozilla"/*.crt && -e $authority ]]; then awk 1 "$authority"; fi
done < <(dpkg-query --listfiles ca-certificates | LC_ALL=C sort) >"$root$certificates"
[[ -s $root$certificates ]] || missing "$mozilla" ca-certificates

# The licenses, and the list of packages where scanners look for it.
mkdir -p "$root"/{usr/share,var/lib/dpkg}
cp --recursive --dereference /usr/share/common-licenses "$root/usr/share/"
cp --dereference /etc/os-release /etc/debian_version "$root/etc/"
install -D "$work/package/usr/share/doc/shardkv/copyright" "$root/usr/share/doc/shardkv/copyright"
dpkg-deb --field "$package" | sed '1a Status: install ok installed' >"$root/var/lib/dpkg/status"
while read -r owner; do
  install -D "/usr/share/doc/${owner%:*}/copyright" "$root/usr/share/doc/${owner%:*}/copyright"
  echo && dpkg-query --status "$owner"
done < <(printf '%s\n' "${owners[@]}" | LC_ALL=C sort -u) >>"$root/var/lib/dpkg/status"
find "$root/usr/share/doc" -type f -exec chmod 644 {} +

echo 'shardkv:x:65532:65532::/data:/sbin/nologin' >"$root/etc/passwd"
echo 'shardkv:x:65532:' >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
chmod -R u=rwX,go=rX "$root"

# Equal packages make equal images.
made=$(stat --format=%Y "$root/usr/bin/shardkv-server")
pack() {
  tar --directory "$1" --format=gnu --sort=name --mtime="@$made" --numeric-owner "${@:2}"
}
mkdir "$work/image"
pack "$root" --owner=0 --group=0 --exclude=./data --create --file "$work/image/layer.tar" .
pack "$root" --owner=65532 --group=65532 --append --file "$work/image/layer.tar" ./data

# The form is that of `docker save`: https://github.com/moby/docker-image-spec
cat >"$work/image/config.json" <<JSON
{
  "architecture": "$architecture",
  "os": "linux",
  "created": "$(date --utc --date="@$made" +%Y-%m-%dT%H:%M:%SZ)",
  "config": {
    "User": "65532:65532",
    "Env": ["PATH=/usr/bin", "SSL_CERT_FILE=$certificates", "TMPDIR=/data"],
    "Entrypoint": ["shardkv-server"],
    "WorkingDir": "/data",
    "Volumes": { "/data": {} },
    "Labels": { "org.opencontainers.image.version": "$(dpkg-deb --field "$package" Version)" }
  },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$(sha256sum <"$work/image/layer.tar" | cut -d ' ' -f 1)"] }
}
JSON
cat >"$work/image/manifest.json" <<JSON
[{ "Config": "config.json", "RepoTags": ["shardkv:$version", "shardkv:${version%.*}"], "Layers": ["layer.tar"] }]
JSON
mkdir -p "$(dirname "$output")"
pack "$work/image" --owner=0 --group=0 --create --file "$output" manifest.json config.json layer.tar
echo "$output"
