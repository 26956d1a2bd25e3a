#!/usr/bin/env bash
# Tags a copy of the last commit, installs its programs with go install through a module proxy, and runs the demo. The machine
# needs only Go and git. Then that program creates and purges a cluster, with the release that it builds.
set -euo pipefail

tree=$(mktemp -d)
checkout=$PWD
module=github.com/etcd-appliance/etcd-appliance
# A version that is unique to this run, because the module cache keeps the content of a version.
version=v0.0.$(date +%s)
cache=$(go env GOMODCACHE)
trap 'chmod -R u+w "$tree"; rm -rf "$tree"; find "$cache/${module%/*}" "$cache/cache/download/$module" -name "*$version*" -prune -exec rm -rf {} +' EXIT
git clone --quiet --no-tags . "$tree/repository"
make -C "$tree/repository" tag VERSION="$version"
cd "$tree"

# The download cache of Go is a proxy. This one is filled from the local git URL. Like some real ones, it names no commits.
export GONOSUMDB=$module
for tag in $(git -C repository tag); do
	GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$tree/repository.insteadOf" GIT_CONFIG_VALUE_0=https://$module \
		GOPROXY=direct GOMODCACHE=$tree/proxy go mod download "$(dirname "$module/$tag")@$version"
done
find "proxy/cache/download/$module" -name '*.info' -exec sed -i 's/,"Origin":{[^}]*}//' {} +
GOPROXY=file://$tree/proxy/cache/download,$(go env GOPROXY)
# With -trimpath, the dependencies that a release has compiled are not compiled again.
GOCACHE=$(go env GOCACHE)
export GOPROXY GOCACHE GOFLAGS=-trimpath GOBIN=$tree/bin XDG_CACHE_HOME=$tree/cache
unset ETCD_DIR
for program in etcd-appliance dev; do
	go install "$module/cmd/$program@latest"
done

bin/etcd-appliance version | grep "$version"
# The program needs at most 30 calls of any service. The SDK itself links all of S3's, which shows that the pattern matches.
whole=$(go tool nm bin/etcd-appliance | sed -nE 's,.*/service/(\w+)\.\(\*Client\)\.[A-Z]\w+$,\1,p' | sort | uniq -c | awk '$1 > 30 { print $2 }')
if [ "$whole" != s3 ]; then
	echo "etcd-appliance has all calls of: ${whole//$'\n'/ }. A type may not refer to a client of the SDK: see effects/awsclient/calls.go" >&2
	exit 1
fi
PATH=$(dirname "$(command -v go)"):/usr/bin:/bin bin/dev demo --plain >demo.log 2>&1 || { cat demo.log; exit 1; }
tail -n 18 demo.log

# The laptop of the test reaches no module proxy.
for nested in etcd/3.5 etcd/3.6 etcd/3.7 etcdctl etcdutl; do go -C "$checkout/cmd/$nested" mod download; done
cd "$checkout"
MACHINES=1 STEPS=purge INSTALLED=$tree/bin/etcd-appliance .ci/test -tags grpcnotrace -v -count=1 -timeout 55m -run '^TestWalk$' ./sim/localcloud/machine
