#!/usr/bin/env bash
# cmd/tools/update.sh updates all pinned dependencies to their newest release, and
# prints the changes. Each etcd server keeps its minor version; 2.3 and 3.0 have no
# new releases.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export GOWORK=off

# get DIR ARG... runs go get and go mod tidy in a module. It reports and skips a
# release that needs a newer Go; any other error ends the script.
get() {
	local dir=$1 out
	shift
	if ! out=$(go -C "$dir" get "$@" 2>&1) && [[ $out != *'requires go >='* ]]; then
		echo "$out" >&2
		return 1
	fi
	go -C "$dir" mod tidy
	sed -n "/^go: downloading/d; s|^go:|$dir:|p" <<<"$out"
}

get . -u ./...
for minor in 3.5 3.6 3.7; do
	get "cmd/etcd/$minor" "go.etcd.io/etcd/server/v3@v$minor"
done
# Without -u, so that a program keeps the dependencies of its release.
get cmd/etcdctl go.etcd.io/etcd/etcdctl/v3
get cmd/tools/coredns github.com/coredns/coredns
for dir in cmd/etcdutl cmd/tools cmd/tools/lint cmd/tools/release cmd/tools/s3; do
	tools=$(go -C "$dir" list tool)
	for tool in $tools; do get "$dir" "$tool"; done
done

npm --prefix cmd/tools/iam install --package-lock-only --save-exact @cloud-copilot/iam-simulate@latest
npm --prefix cmd/tools/iam update --package-lock-only
npm --prefix cmd/tools/clients update --package-lock-only

git diff --stat
