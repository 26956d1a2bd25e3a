#!/usr/bin/env bash
# cmd/tools/release/dist.sh VERSION ARCH...
# Builds everything that a release publishes in .cache/dist: for each architecture
# an archive, a deb and an rpm of the same files, and a container image; the stack
# template, the notes and the checksums. No file has the date of the build, so the
# same commit gives the same checksums. The builder of `etcd-appliance create`
# compiles and packs the programs, and this script adds what a stack does not need.
#
# RELEASES is the address below which the files will be published, https:// or
# s3://. The stack template then installs them from there. ARCHIVE_ONLY leaves out
# the packages, the image and the bills of materials. MACOS lists the architectures
# of the operator commands for macOS.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

version=$1
shift
dist=$PWD/.cache/dist
tools=$PWD/.cache/tools
export GOWORK=off CGO_ENABLED=0
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH

# The version of a package must start with a digit, and determines the order of
# packages. A build without a tag is older than every release.
case $version in
v[0-9]*) package_version=${version#v} ;;
[0-9]*.*) package_version=$version ;;
*) package_version=0~${version//-/.} ;;
esac

fail() {
	echo "dist: $*" >&2
	exit 1
}

# notes prints the section of the changelog about this version. Before the release
# its heading is "Unreleased (VERSION)". A build without a tag gets the first section.
notes() {
	local tag=
	[[ ! $package_version =~ ^[0-9]+(\.[0-9]+)+$ ]] || tag=$package_version
	[[ ! $tag =~ ^[0-9]+\.[0-9]+$ ]] || tag+=.0 # headings have three numbers, like the tags that Go accepts
	awk -v tag="$tag" '/^## / { on = !seen && (tag == "" || $2 == tag || $3 == "(" tag ")"); seen = seen || on; next } on' CHANGELOG.md
}

# sbom writes the list of modules that each binary contains.
sbom() {
	local binary name
	mkdir -p "$tree/usr/share/sbom"
	while read -r binary; do
		name=$(basename "$binary")
		[ "$name" != etcd ] || name=etcd-$(basename "$(dirname "$binary")")
		"$tools/cyclonedx-gomod" bin -json -noserial -notimestamp -version "$version" -output "$tree/usr/share/sbom/$name.cdx.json" "$binary" 2>/dev/null
	done < <(find "$tree/usr/bin" "$tree/opt" -type f -perm -u+x)
}

# texts adds the files that are equal for all architectures. The program of this
# machine prints them.
texts() {
	local share=$tree/usr/share program=bin/etcd-appliance
	mkdir -p "$share"/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d,man/man1,doc/etcd-appliance} \
		"$tree/usr/lib/sysusers.d"
	"$program" completion bash >"$share/bash-completion/completions/etcd-appliance"
	"$program" completion zsh >"$share/zsh/site-functions/_etcd-appliance"
	"$program" completion fish >"$share/fish/vendor_completions.d/etcd-appliance.fish"
	"$program" man | gzip -9n >"$share/man/man1/etcd-appliance.1.gz"
	install -m 0644 cmd/tools/release/sysusers.conf "$tree/usr/lib/sysusers.d/etcd-appliance.conf"
	install -m 0644 LICENSE README.md CHANGELOG.md "$share/doc/etcd-appliance"
	# The pages link to each other and to the files above by their paths in the checkout.
	find docs -type f ! -path docs/docs.go ! -path 'docs/version*.go' -exec install -D -m 0644 {} "$share/doc/etcd-appliance/{}" \;
}

package() {
	local name=etcd-appliance_${version}_linux_$arch
	find "$tree" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
	"$tools/dist" pack "$tree" >"$dist/$name.tar.gz"
	[ "$arch" != amd64 ] || stack "$name.tar.gz"
	[ -z "${ARCHIVE_ONLY:-}" ] || return 0
	export TREE=$tree VERSION=$package_version ARCH=$arch
	"$tools/nfpm" package --config cmd/tools/release/nfpm.yaml --packager deb --target "$dist/$name.deb" >/dev/null
	"$tools/nfpm" package --config cmd/tools/release/nfpm.yaml --packager rpm --target "$dist/$name.rpm" >/dev/null
}

# stack writes the stack template whose defaults are an archive. Its machine image
# is for amd64.
stack() {
	bin/etcd-appliance template cloudformation --sha256 "$(sha256sum "$dist/$1" | cut -d' ' -f1)" ${RELEASES:+--release "${RELEASES%/}/$1"} \
		-o "$dist/etcd-appliance_${version}_cloudformation.yaml"
}

# macos ARCH packs the program alone: only the commands for operators work there.
macos() {
	local tree=$dist/etcd-appliance-$version
	"$tools/dist" build "$tree" "$version" darwin "$1"
	cp LICENSE "$tree"
	"$tools/dist" pack "$tree" >"$dist/etcd-appliance_${version}_darwin_$1.tar.gz"
	rm -r "$tree"
}

# The storage driver vfs and chroot also work in a container. Nothing else sees
# these images.
images() { buildah --root "$dist/images/root" --runroot "$dist/images/run" --storage-driver vfs "$@"; }

# image builds the image of the same programs. A base image from scratch has no
# certificates for connections to AWS, no directory for temporary files, and none
# that an unprivileged user can write to.
image() {
	local context=$dist/$arch/image reference=etcd-appliance:$version newest
	newest=$(basename -a "$tree"/opt/etcd/[0-9]* | sort --version-sort | tail -n 1)
	mkdir -p "$context"/files/{etc/ssl/certs,tmp,usr/bin,usr/share} "$context/data/var/lib/etcd-appliance"
	cp -a "$tree/opt" "$context/files/"
	cp -a "$tree/usr/bin/etcd-appliance" "$context/files/usr/bin/"
	cp -a "$tree/usr/share/sbom" "$context/files/usr/share/"
	rm "$context/files/usr/share/sbom/etcd-appliance-dev.cdx.json"
	cp /etc/ssl/certs/ca-certificates.crt "$context/files/etc/ssl/certs/"
	chmod 1777 "$context/files/tmp"
	chmod 0700 "$context/data/var/lib/etcd-appliance"
	images build --quiet --isolation chroot --format docker --arch "$arch" --timestamp "$SOURCE_DATE_EPOCH" \
		--build-arg VERSION="$version" --build-arg REVISION="$(git rev-parse HEAD)" \
		--build-arg ETCDVERSION="$newest" --tag "$reference" --file Dockerfile "$context" >/dev/null
	images push --quiet "$reference" "docker-archive:$dist/$arch/image.tar:$reference"
	gzip -n <"$dist/$arch/image.tar" >"$dist/etcd-appliance-image_${version}_linux_$arch.tar.gz"
}

[ -n "${ARCHIVE_ONLY:-}" ] || command -v buildah >/dev/null ||
	fail 'no buildah, which builds the image: install the Debian package buildah, or add ARCHIVE_ONLY=yes'
rm -rf "$dist"
mkdir -p "$dist"
notes >"$dist/NOTES.md"
[ -s "$dist/NOTES.md" ] || fail "CHANGELOG.md has no section '## $package_version'"
tool() { go build -modfile=cmd/tools/release/go.mod -o "$tools/" "$1"; }
if [ -z "${ARCHIVE_ONLY:-}" ]; then
	tool github.com/goreleaser/nfpm/v2/cmd/nfpm
	tool github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod
fi
go build -tags grpcnotrace -o "$tools/" ./cmd/etcd-appliance/internal/stack/release/dist
for arch in "$@"; do
	echo "== $arch"
	tree=$dist/$arch/etcd-appliance-$version
	umask 022
	"$tools/dist" build "$tree" "$version" linux "$arch"
	[ -n "${ARCHIVE_ONLY:-}" ] || sbom
	texts
	package
	[ -n "${ARCHIVE_ONLY:-}" ] || image
	rm -rf "${dist:?}/$arch"
done
for arch in ${MACOS:-}; do macos "$arch"; done
rm -rf "$dist/images"
(cd "$dist" && sha256sum -- * >SHA256SUMS)
ls -l "$dist"
