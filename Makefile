# make help-all lists the targets. Everything is built from this checkout and from
# pinned Go modules. It requires Go, bash and git, buildah for the image, and dpkg
# and rpm to test the packages.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
.DELETE_ON_ERROR:
MAKEFLAGS   += --no-builtin-rules

# go.work would change the dependencies of the pinned modules.
export GOWORK      := off
# The binary is static, so the tests run without cgo too. They use the same
# resolver as the binary, and share its build cache.
export CGO_ENABLED := 0
# Builds, tests and linters use the same flags, because packages that were compiled
# without -trimpath are compiled again for a build with it. The version is stamped
# from git describe, so the toolchain's own stamp adds nothing, and without it a
# build in an image (where .git is absent) is equal.
OPTIMIZED          := -trimpath -buildvcs=false $(GOFLAGS)
# Inlining the generated clients of the SDK takes long, and so does debug information, which the linker
# drops anyway. Releases have flags of their own, and benchmarks use OPTIMIZED: without inlining, the
# linker keeps 7 MB of unused calls.
SDK                := github.com/aws/aws-sdk-go-v2/service/...
export GOFLAGS     := $(OPTIMIZED) -gcflags=all=-dwarf=false "-gcflags=$(SDK)=-l -dwarf=false"
bench bench-table bench-size: GOFLAGS := $(OPTIMIZED)
# The directory of the etcd servers for the tests, the demo and the benchmark.
export ETCD_DIR    := $(CURDIR)/.cache/etcd
export STATICCHECK_CACHE   := $(CURDIR)/.cache/staticcheck
export GOLANGCI_LINT_CACHE := $(CURDIR)/.cache/golangci-lint

# Written by make tools: where it has installed the test tools.
-include .cache/tools.mk

VERSION := $(shell git describe --tags --match 'v[0-9]*' --always --dirty 2>/dev/null || echo unknown)
STAMP := github.com/etcd-appliance/etcd-appliance/docs.stamped
DAEMON  := bin/etcd-appliance
DEV     := bin/dev
# The trace of gRPC uses reflection, for which the linker keeps more: 10 MB of the program, and 7 MB of its memory.
TAGS       := -tags grpcnotrace
# For tools that run go themselves. Without the tag they would compile everything again.
WITH_TAGS   = $(GOFLAGS) $(subst -tags ,-tags=,$(TAGS))
CODE     = $(wildcard agent states effects sim cmd docs)
# Halves the time to compile a tool. For the SDK it gains nothing, and the compiler fails on EC2's.
UNOPTIMIZED := -N -l -dwarf=false
# go build puts the pinned tools here. go tool ignores -trimpath, so it would compile the standard
# library again.
TOOLS   := .cache/tools
LINT    := $(TOOLS)/golangci-lint

# Simulations create much garbage and keep little, so more memory saves them a fifth of their time.
TEST       := GOGC=400 go test $(TAGS)
# For tests without -short: a skipped test fails, and so does a suite that takes an hour.
SUITE_TEST := .ci/test $(TAGS) -timeout 55m

# The minor versions that the tests upgrade through, and those of the demo.
MINORS      := 2.3 3.0 3.5 3.6 3.7
DEMO_MINORS := 3.6 3.7
ETCDCTL     := .cache/etcd/bin/etcdctl
ETCDUTL     := .cache/etcd/bin/etcdutl
IAM         := .cache/iam/node_modules/.package-lock.json
# Architectures of a release.
ARCHES      ?= amd64 arm64
server       = $(1:%=.cache/etcd/%/etcd)

# The release from which a running cluster can be updated to this commit, as a git tag or commit.
COMPAT   := cmd/internal/compat
PREVIOUS := $(shell cat $(COMPAT)/testdata/previous)

# Simulated clusters that `make sim`, `make soak` and `make new-seeds` run.
N ?= 1000

START := $(shell date +%s)
say    = @printf '\n== %s (at %d s)\n' '$(1)' $$(( $$(date +%s) - $(START) ))

EVERYDAY := build test check golden demo sim soak life ci verify help-all
DESCRIBE := awk -F ':.*\#\# ' '{ printf "  make %-14s %s\n", $$1, $$2 }'

.PHONY: help help-all
help: ## list the everyday targets
	@for target in $(EVERYDAY); do grep "^$$target:.*## " Makefile; done | $(DESCRIBE)

help-all: ## list all targets
	@grep -E '^[a-z0-9-]+:.*## ' Makefile | $(DESCRIBE)

##### Build

.PHONY: build
build: ## build the daemon into bin/etcd-appliance
	$(call say,build $(DAEMON) $(VERSION))
	go build $(TAGS) -ldflags '-s -w -X $(STAMP)=$(VERSION)' -o $(DAEMON) ./cmd/etcd-appliance

.PHONY: dev
dev: ## build the simulator, the demo and the benchmark into bin/dev
	$(call say,build $(DEV))
	go build $(TAGS) -ldflags '-s -w' -o $(DEV) ./cmd/dev

.PHONY: etcd
etcd: $(call server,$(MINORS)) $(ETCDCTL) $(ETCDUTL) ## build the etcd servers and their tools from their modules into .cache/etcd (once)

# These targets are files, so that each server is built once and only if needed.
# The new binary is renamed into place, so that a running cluster keeps the old
# one, and no process can start an incomplete file.
.cache/etcd/%/etcd: cmd/etcd/%/main.go cmd/etcd/%/go.mod cmd/etcd/%/go.sum
	$(call say,build etcd $*)
	@mkdir -p $(@D)
	go build -C cmd/etcd/$* -ldflags '-s -w' -o $(CURDIR)/$@.new .
	@mv -f $@.new $@

# Up to 3.2 etcd contains a codec that panics at the start with a current Go: its
# base64 alphabet has one character twice. So these servers are built from a copy
# of their modules, in which that character is replaced. (Only a code generator
# uses the alphabet, for names, and no server runs it.)
ALPHABET := 0123456789__"
.cache/etcd/2.3/etcd .cache/etcd/3.0/etcd: .cache/etcd/%/etcd: cmd/etcd/%/main.go cmd/etcd/%/go.mod cmd/etcd/%/go.sum
	$(call say,build etcd $*)
	@rm -rf $(@D)/build && mkdir -p $(@D)/build && cp $^ $(@D)/build
	go -C $(@D)/build mod vendor
	codec=$$(grep -rlF '$(ALPHABET)' $(@D)/build/vendor --include=gen.go) && sed -i 's/$(ALPHABET)/0123456789_-"/' "$$codec"
	go build -C $(@D)/build -mod=vendor -ldflags '-s -w' -o $(CURDIR)/$@.new .
	@rm -rf $(@D)/build && mv -f $@.new $@

# etcd 3.1 to 3.4, with which the tests of old clusters are complete. They are not
# built, because conda-forge has them.
CONDA_3.1 := 3.1.16
CONDA_3.2 := 3.2.21
CONDA_3.3 := 3.3.15
CONDA_3.4 := 3.4.16
OLD_ETCD  := $(call server,3.1 3.2 3.3 3.4)
.PHONY: etcd-old
etcd-old: $(OLD_ETCD) ## install etcd 3.1 to 3.4 from conda-forge into .cache/etcd (once; with micromamba)

$(OLD_ETCD): .cache/etcd/%/etcd:
	$(call say,install etcd $(CONDA_$*))
	MAMBA_ROOT_PREFIX=$(CURDIR)/.cache/conda micromamba create -y -q -p .cache/conda/etcd-$* -c conda-forge etcd=$(CONDA_$*)
	@mkdir -p $(@D) && cp .cache/conda/etcd-$*/bin/etcd $@.new && mv -f $@.new $@

$(ETCDCTL): cmd/etcdctl/main.go cmd/etcdctl/go.mod cmd/etcdctl/go.sum
	$(call say,build etcdctl)
	@mkdir -p $(@D)
	go build -C cmd/etcdctl -ldflags '-s -w' -o $(CURDIR)/$@.new .
	@mv -f $@.new $@

$(ETCDUTL): cmd/etcdutl/go.mod cmd/etcdutl/go.sum
	$(call say,build etcdutl)
	@mkdir -p $(@D)
	go build -C cmd/etcdutl -ldflags '-s -w' -o $(CURDIR)/$@.new go.etcd.io/etcd/etcdutl/v3
	@mv -f $@.new $@

# go build decides whether a tool is up to date, because a new Go version also outdates it.
ANALYZERS := $(addprefix $(TOOLS)/,govulncheck staticcheck)
.PHONY: $(ANALYZERS) $(LINT)
$(ANALYZERS): cmd/tools/go.mod
	go build -modfile=$< -ldflags '-s -w' -o $@ $$(go list -modfile=$< tool | grep '/$(@F)$$')

$(LINT): cmd/tools/lint/go.mod
	go build -modfile=$< -gcflags='github.com/...=$(UNOPTIMIZED)' -ldflags '-s -w' -o $@ tool

# An S3 server that is not ours, for the tests of the archive. S3_UNUSED lists its dependencies for
# other backends, authentication and notifications, which no test uses.
S3        := .cache/s3/versitygw
S3_UNUSED := aws/aws-sdk-go-v2/service Azure AzureAD go-ldap hashicorp nats-io rabbitmq segmentio
.PHONY: s3
s3: $(S3) ## build the S3 server of the archive's tests into .cache/s3 (once)

$(S3): cmd/tools/s3/go.mod cmd/tools/s3/go.sum
	$(call say,build versitygw)
	@mkdir -p $(@D)
	go build -C cmd/tools/s3 $(S3_UNUSED:%=-gcflags='github.com/%/...=$(UNOPTIMIZED)') -ldflags '-s -w' -o $(CURDIR)/$@.new github.com/versity/versitygw/cmd/versitygw
	@mv -f $@.new $@

# CoreDNS, for the test that connects it to a cluster.
COREDNS := .cache/coredns/coredns
.PHONY: coredns
coredns: $(COREDNS) ## build CoreDNS for the test of docs/integrations into .cache/coredns (once)

$(COREDNS): cmd/tools/coredns/go.mod cmd/tools/coredns/go.sum cmd/tools/coredns/main.go
	$(call say,build CoreDNS)
	@mkdir -p $(@D)
	go build -C cmd/tools/coredns -ldflags '-s -w' -o $(CURDIR)/$@.new .
	@mv -f $@.new $@

.PHONY: released
released: .cache/released/$(PREVIOUS)/etcd-appliance ## build the daemon of the previous release into .cache/released (once)

.cache/released/%/etcd-appliance:
	$(call say,build release $*)
	@git cat-file -e '$*^{commit}' || { echo 'this clone lacks release $*: run git fetch --unshallow --tags' >&2; exit 1; }
	@rm -rf $(@D) && mkdir -p $(@D)/source && git archive '$*' | tar -x -C $(@D)/source
	go build -C $(@D)/source $(TAGS) -ldflags '-s -w -X main.version=$* -X $(STAMP)=$*' -o ../etcd-appliance ./cmd/etcd-appliance
	@rm -rf $(@D)/source

.PHONY: image
image: ## build the container image for this machine, and load it into docker, podman or buildah
	$(MAKE) dist ARCHES=$$(go env GOHOSTARCH) MACOS=
	@image=$$(echo .cache/dist/etcd-appliance-image_*.tar.gz); \
	if command -v docker >/dev/null; then set -x; docker load --input "$$image"; \
	elif command -v podman >/dev/null; then set -x; podman load --input "$$image"; \
	else set -x; gunzip --stdout "$$image" >.cache/dist/image.tar; buildah pull docker-archive:.cache/dist/image.tar; rm .cache/dist/image.tar; fi

# The address below which a release is published, https:// or s3://. The stack template of a release installs it from there. There is no
# public address yet: name your own.
export RELEASES ?=
# ARCHIVE_ONLY=yes builds only what a stack installs, and needs no buildah.
export MACOS ?= $(if $(ARCHIVE_ONLY),,$(ARCHES))

.PHONY: dist
dist: build ## build everything that a release publishes in .cache/dist, for ARCHES='amd64 arm64'
	$(call say,release $(VERSION) for $(ARCHES))
	cmd/tools/release/dist.sh $(VERSION) $(ARCHES)

.PHONY: tag
tag: ## tag this commit and its nested modules as the release VERSION=v0.1.0
	@cmd/tools/release/tag.sh '$(VERSION)'

.PHONY: publish
publish: ## publish .cache/dist as the GitHub release of this commit's tag (with gh)
	cd .cache/dist && sha256sum --check --quiet SHA256SUMS
	@test -f '.cache/dist/etcd-appliance_$(VERSION)_cloudformation.yaml' || { echo '.cache/dist is not release $(VERSION): run make dist' >&2; exit 1; }
	gh release create '$(VERSION)' --verify-tag --title '$(VERSION)' --notes-file .cache/dist/NOTES.md .cache/dist/*

.PHONY: install-test
install-test: machines ## slow: tag a copy of the last commit, install it through a module proxy, run the demo, and take a cluster of machines through its life
	$(call say,go install)
	cmd/tools/release/install-test.sh

.PHONY: dist-test
dist-test: dev ## slow: build the release for this machine and for macOS, install its packages, and form clusters from its archive and its image
	$(MAKE) dist ARCHES=$$(go env GOHOSTARCH) MACOS=arm64
	cmd/tools/release/dist-test.sh
	cmd/tools/release/image-test.sh $(VERSION)

# The Debian system of the machines is installed once.
.cache/machines/base: sim/localcloud/machine/base.sh
	$(call say,install the disk of the machines)
	@mkdir -p $(@D)
	sim/localcloud/machine/base.sh $@

WALKER := bin/walk
.PHONY: $(WALKER)
$(WALKER):
	go build $(TAGS) -ldflags '-s -w' -o $@ ./cmd/internal/walk

# This is the only target that uses AWS. It must be named on the command line, and so must the
# account: a variable of the environment could be left from something else.
ifneq ($(filter aws-test,$(MAKECMDGOALS)),)
ifneq ($(origin ACCOUNT),command line)
$(error make aws-test creates resources that cost money. Name the account: make aws-test ACCOUNT=123456789012)
endif
.PHONY: aws-test
aws-test: build $(WALKER) ## take a new cluster through its life on AWS, in ACCOUNT=; it costs money: docs/dev/aws-test.md
	$(if $(ARCHIVE),,$(MAKE) dist ARCHES=amd64 ARCHIVE_ONLY=yes)
	$(WALKER) --account '$(ACCOUNT)' --program $(DAEMON) --report .cache/aws-test.txt \
		--release $(or $(ARCHIVE),.cache/dist/etcd-appliance_*_linux_amd64.tar.gz) $(ARGS)
endif

# What machines boot: their disk, this release, and the daemon of the release before.
.PHONY: machines
machines: $(IAM) $(WALKER) .cache/machines/base .cache/released/$(PREVIOUS)/etcd-appliance
	$(if $(ARCHIVE),,$(MAKE) dist ARCHES=$$(go env GOHOSTARCH) MACOS=)
	cp .cache/released/$(PREVIOUS)/etcd-appliance .cache/machines/previous

# The tests that take the stack of create through its life.
WALK := ^(TestWalk|TestManual|TestApplication|TestPipeline)$$
# The tests in which hosts fail, or are terminated together.
HOST_FAULTS := ^Test(.*Power.*|AllTerminated_.*|.*Majority_.*|.*Host.*)$$
# The tests of up to half an hour. If they waited for other tests, their part would exceed its timeout.
LONGEST := ^(TestMistakes|TestSharing|TestDrill|TestMemory)$$

# MACHINES=keep keeps the machines running until Ctrl-C, TESTFLAGS='-run TestCluster/form' selects tests, and
# STEPS=cancel,replace the steps of the walk: docs/dev/testing.md.
.PHONY: machine-test walk machine-faults machine-long machine-rest
machine-test: ## slow: boot machines that install the release as on EC2, and run the tests that TESTFLAGS selects
walk: ## slow: take the stack of create through its life, on booted machines
machine-faults: ## slow: let the hosts of booted machines hang, die or be cut off
machine-long: ## slow: give booted machines wrong updates, several applications, a drill and too little memory
machine-rest: ## slow: run the other tests on booted machines
walk: SELECTED := -run '$(WALK)'
machine-faults: SELECTED := -run '$(HOST_FAULTS)'
machine-long: SELECTED := -run '$(LONGEST)'
machine-rest: SELECTED := -skip '$(WALK)|$(HOST_FAULTS)|$(LONGEST)'
# On two cores, more than five clusters starve each other.
machine-test walk machine-faults machine-long machine-rest: machines
	$(call say,machines)
	MACHINES=$(or $(MACHINES),1) $(SUITE_TEST) -v -count=1 -parallel 5 $(if $(filter keep,$(MACHINES)),-timeout 0) $(SELECTED) $(TESTFLAGS) ./sim/localcloud/machine

.PHONY: playground
playground: build machines $(ETCDCTL) ## keep the cloud of the machines up until Ctrl-C, to type commands by hand (as root)
	go build $(TAGS) -o bin/playground ./sim/localcloud/machine/playground
	bin/playground up $(or $(ARCHIVE),.cache/dist/etcd-appliance_*_linux_*.tar.gz)

# The modules of docs/examples/app.mjs.
CLIENTS := .cache/clients/node_modules/.package-lock.json
.PHONY: clients
clients: $(CLIENTS) ## install the modules of the Node example into .cache/clients (once; with npm)

$(CLIENTS): cmd/tools/clients/package-lock.json
	mkdir -p .cache/clients && cp -r cmd/tools/clients/. .cache/clients
	npm ci --prefix .cache/clients --no-audit --no-fund

.PHONY: iam
iam: $(IAM) ## install the evaluator of IAM policies into .cache/iam (once; with npm)

$(IAM): cmd/tools/iam/package-lock.json cmd/tools/iam/simulate.js
	mkdir -p .cache/iam && cp -r cmd/tools/iam/. .cache/iam
	npm ci --prefix .cache/iam --no-audit --no-fund

##### Test

.PHONY: tools
tools: ## install the missing test tools on Debian (with root or sudo, and micromamba)
	.ci/install

# The parts of verify and release-check. Each also runs alone, as root after make tools, in under an
# hour on two cores.
FAULT_PARTS   := 1 2 3 4
VERIFY        := new-seeds walk e2e
RELEASE_CHECK := test-go client-test machine-faults machine-long machine-rest dist-test install-test \
	$(FAULT_PARTS:%=sim-faults-%) planted-bugs

.PHONY: ci verify release-check parts
ci: ## install the test tools and run the gate that every change must pass (as root)
	.ci/run

verify: ## run new seeds, booted machines and real clusters, once for each feature or fix (as root)
	.ci/parts $(VERIFY)

release-check: ## run all tests that ci and verify leave out, before a release: hours (as root)
	.ci/parts $(RELEASE_CHECK)

parts: ## list the parts of verify and release-check
	@printf '%s\n' $(VERIFY) $(RELEASE_CHECK)

.PHONY: test-programs
test-programs: build dev $(call server,$(DEMO_MINORS)) $(ETCDCTL) $(ETCDUTL)

# The demo mostly waits, so it runs beside the tests. Its decisions are only printed if it fails.
.PHONY: test
test: test-programs ## run the short tests, 100 simulated clusters and the demo: ten minutes on two cores, after the first build
	$(call say,run the short tests beside the demo)
	@mkdir -p .cache/test
	@$(DEV) demo --plain >.cache/test/demo.log 2>&1 & demo=$$!; \
	trap 'kill $$demo 2>/dev/null || true' EXIT; \
	$(TEST) -short $(TESTFLAGS) ./... | grep -v 'no test files'; \
	$(DEV) diagram --check docs/dev/states.md; \
	$(DEV) sim --seeds 100 >.cache/test/sim.log 2>&1 || { cat .cache/test/sim.log; exit 1; }; \
	wait $$demo || { cat .cache/test/demo.log; exit 1; }
	$(call say,summary)
	@echo 'short tests: passed'
	@echo "simulator:   $$(grep -m 1 ' hash ' .cache/test/sim.log)"
	@echo "demo:        $$(tail -n 1 .cache/test/demo.log)"

# It needs root or user namespaces, nft and ip.
.PHONY: test-offline
test-offline: test-programs ## run make test where only loopback exists, and fail if it sends a packet elsewhere
	go mod download
	cmd/tools/offline.sh $(MAKE) test

E2E_TESTS := ./cmd/internal/e2e

.PHONY: test-go
test-go: build dev etcd etcd-old s3 $(IAM) ## slow: run the package tests without -short: real servers, real AWS tools
	$(call say,go test)
	GOGC=400 $(SUITE_TEST) $(TESTFLAGS) $$(go list ./... | grep -vE '/(e2e|compat|machine)$$')
	go test -C cmd/tools ./...

# The results are not cached, because Go does not know the inputs of the programs that these tests run.
# The daemon verifies at the lowest priority. At a higher one, the other clusters would starve that.
E2E_TEST = EA_BIN=$(CURDIR)/$(DAEMON) nice -n 19 $(SUITE_TEST) -count=1

# These targets need root, and what make tools installs.
.PHONY: life e2e client-test
life: build $(call server,$(DEMO_MINORS)) $(ETCDCTL) $(ETCDUTL) $(CLIENTS) $(IAM) ## take one cluster through its life, with real clients; STEP=rekey runs one step
	$(call say,the life of a cluster)
	$(E2E_TEST) -v -run 'TestLife$(if $(STEP),/$(STEP))' -exec $(CURDIR)/cmd/tools/offline.sh $(TESTFLAGS) $(E2E_TESTS)

e2e: build etcd etcd-old s3 coredns released $(CLIENTS) ## slow: run the other tests of the daemon with real clusters
	$(call say,real clusters)
	$(E2E_TEST) -skip 'TestLife|TestClients' $(TESTFLAGS) $(E2E_TESTS)

# These tests change the firewall and the resolver, so they run in namespaces.
client-test: build $(call server,3.7) $(ETCDCTL) $(ETCDUTL) $(CLIENTS) ## slow: run real clients through partitions and silent failures of members
	$(call say,clients)
	$(E2E_TEST) -v -run TestClients $(TESTFLAGS) \
		-exec 'env CLIENTS=1 unshare --net --mount --pid --fork --kill-child --mount-proc' $(E2E_TESTS)

# EA_BIN=FILE tests another build of the daemon.
.PHONY: compat
compat: released $(call server,$(DEMO_MINORS)) $(ETCDCTL) $(ETCDUTL) ## run the daemon of the previous release in one cluster with this one, and compare their stacks
	$(call say,compatibility with $(PREVIOUS))
	GOFLAGS='$(WITH_TAGS)' $(SUITE_TEST) -count=1 $(TESTFLAGS) ./$(COMPAT)

.PHONY: baseline
baseline: $(call server,$(DEMO_MINORS)) $(ETCDCTL) $(ETCDUTL) ## record the data that this commit stores, and make it the previous release
	@git diff --quiet HEAD || { echo 'commit your changes first' >&2; exit 1; }
	mkdir $(COMPAT)/testdata/$(VERSION)
	COMPAT_RECORD=$(VERSION) go test $(TAGS) -count=1 -run TestRecord ./$(COMPAT)
	COMPAT_RECORD=$(VERSION) go test $(TAGS) -count=1 -run TestStored_IsReadable ./$(COMPAT)
	echo '$(VERSION)' >$(COMPAT)/testdata/previous

# The race detector needs cgo. It is not part of `test` because it compiles everything again. states
# and the simulator have no goroutines. Most goroutines of the daemon meet only in a real cluster:
# make compat EA_BIN=.cache/race/etcd-appliance runs one.
CONCURRENT := ./agent/... ./effects/... ./sim/localcloud \
	$(addprefix ./cmd/etcd-appliance/internal/,cluster/connect instance cluster/preflight status)
# The generated clients of the SDK would take half of the time to compile.
RACE := $(TAGS) -race -gcflags=all=-dwarf=false -gcflags='$(SDK)=-race=false -l -dwarf=false'
# These repeat the goroutines of other tests with many inputs, and take as long as all the others.
RACE_OMITS := TestSimulated_|TestWriter_NoticesDeletedObjects|TestPlan_HasMomentOrRefusesIt|TestClassify_CorruptData|TestLogSettings_DoNotHide
.PHONY: race race-daemon
race: race-daemon $(call server,$(DEMO_MINORS)) ## run the short tests of the concurrent packages under the race detector, and build a daemon with it
	$(call say,race detector)
	CGO_ENABLED=1 GOGC=400 go test $(RACE) -short -vet=off -skip '$(RACE_OMITS)' $(TESTFLAGS) $(CONCURRENT)

race-daemon:
	CGO_ENABLED=1 go build $(RACE) -ldflags '-s -w' -o .cache/race/etcd-appliance ./cmd/etcd-appliance

.PHONY: sim
sim: dev ## simulate clusters: N=1000 of them, or the one of SEED=, step by step
	$(DEV) sim $(if $(SEED),--seed $(SEED),--seeds $(N)) $(ARGS)

.PHONY: soak
soak: dev ## simulate clusters from seeds that have never been run: N=1000 of them; ARGS='--for 1h' limits the time
	$(DEV) sim soak --seeds $(N) $(ARGS)

# The upgrade lock and the rolling termination, with every fault at every command.
GATE_SCENARIOS := upgrade_two_candidates upgrade_rolling rolling_hasty
.PHONY: sim-gate
sim-gate: dev ## play the scenarios of the upgrade lock and the rolling termination with every single fault
	$(DEV) sim scenarios $(GATE_SCENARIOS)

.PHONY: $(FAULT_PARTS:%=sim-faults-%)
sim-faults-1: ## slow: play every scenario with a quarter of all single faults; sim-faults-2 to -4 play the rest
$(FAULT_PARTS:%=sim-faults-%): sim-faults-%: dev
	$(DEV) sim scenarios --keep-going --shard $*/$(words $(FAULT_PARTS))

# From 1,000 seeds on, a campaign also fails if it misses a coverage goal. A failure from one machine
# must be reproducible on another, also with one core or 32 bits.
SAME_RUNS = sim --seeds 20 --from $$first | grep -o 'hash [0-9a-f]*'
.PHONY: new-seeds
new-seeds: dev ## slow: simulate N=1000 new seeds, and compare some with their runs on one core and with 32 bits
	@mkdir -p .cache/test
	$(DEV) sim soak --seeds $(N) | tee .cache/test/new-seeds.log
	$(call say,seeds are the same runs on one core and with 32 bits)
	GOARCH=386 go build $(TAGS) -ldflags '-s -w' -o .cache/test/dev-386 ./cmd/dev
	set -x; first=$$(grep -m 1 -o '^starting at seed [0-9]*' .cache/test/new-seeds.log | tr -dc 0-9); \
	usual=$$($(DEV) $(SAME_RUNS)); one=$$(GOMAXPROCS=1 $(DEV) $(SAME_RUNS)); small=$$(.cache/test/dev-386 $(SAME_RUNS)); \
	[ "$$usual" = "$$one" ] && [ "$$usual" = "$$small" ]

.PHONY: sim-deep
sim-deep: dev ## play every scenario with every pair of faults: hours; ARGS='--for 10m' or --shard 3/16
	$(DEV) sim scenarios --pairs --keep-going $(ARGS)

# On a new machine, the demo begins with its first server. The other programs, which
# only its last acts need, are built meanwhile.
DEMO_FIRST := $(call server,$(firstword $(DEMO_MINORS)))
DEMO_LAST  := $(call server,$(lastword $(DEMO_MINORS)))
DEMO_LATER := $(DEMO_LAST) $(ETCDUTL)
DEMO_EARLY := $(if $(wildcard $(DEMO_LAST))$(findstring --etcd-,$(ARGS)),,yes)
# make -n runs a recipe that names MAKE itself.
DEMO_INSTALL := --install '$(MAKE) $(DEMO_LATER)'
.PHONY: demo
demo: build dev $(DEMO_FIRST) $(if $(DEMO_EARLY),,$(DEMO_LATER)) ## watch real etcd processes form, repair and upgrade a cluster on loopback
	$(DEV) demo $(if $(DEMO_EARLY),$(DEMO_INSTALL)) $(ARGS)

.PHONY: picture
picture: build dev $(call server,$(DEMO_MINORS)) $(ETCDCTL) $(ETCDUTL) ## record the demo as the moving picture of the README
	$(DEV) demo --film docs/demo.svg

.PHONY: screenshots
screenshots: ## render docs/status.svg and docs/page.png (needs Chromium)
	go test $(TAGS) -count=1 -v ./cmd/etcd-appliance/internal/instance/web -run Screenshots -screenshots $(CURDIR)/docs

# ARGS='--rounds 1 --only upgrade' only prints that part of the table, and needs no root.
.PHONY: bench bench-table bench-figures bench-clients
bench: $(if $(ARGS),bench-table) ## run bench-table, bench-figures and bench-clients, on an idle machine (as root)
	$(if $(ARGS),@:,.ci/parts bench-table bench-figures bench-clients)

bench-table: build dev $(call server,$(DEMO_MINORS)) $(ETCDCTL) $(ETCDUTL) ## measure the daemon beside bare etcd, and write the table of docs/dev/performance.md
	$(DEV) bench $(or $(ARGS),--rounds 3 --write docs/dev/performance.md)

# Tests of e2e and client-test, one at a time. Here they fail if they miss a documented duration.
FIGURES := TestSecure_Running|TestLeadership_Moves|TestSlowDisk|TestDatabase_IsWritable|TestHung|TestMigrate_(In|Out)\b
bench-figures: ## check how long clients wait against docs/guarantees.md, on an idle machine (as root)
	BENCH=1 $(MAKE) e2e TESTFLAGS="-v -parallel 1 -run '$(FIGURES)'"

bench-clients: ## measure the table of docs/integrations.md, on an idle machine (as root)
	BENCH=1 $(MAKE) client-test

# ARGS=Day runs one of them.
.PHONY: bench-size
bench-size: build s3 $(call server,3.7) $(ETCDUTL) ## measure the archive's commands with large data: docs/dev/performance.md
	go test $(TAGS) -run '^$$' -bench 'Size_$(ARGS)' -benchtime 1x -timeout 40m ./effects/archive

FOR ?= 5m
.PHONY: fuzz
fuzz: ## run each fuzz test, FOR=5m; an input that fails is stored in testdata, as a test
	grep -roE --include='*_test.go' '^func Fuzz\w+' $(CODE) | while IFS=': ' read -r file _ name; do \
		go test $(TAGS) -run '^$$' -fuzz "^$$name$$" -fuzztime $(FOR) "./$${file%/*}"; \
	done

# A package with golden files has tests named Golden and a test flag -rewrite.
# Only those packages are tested, because the others do not know the flag.
.PHONY: golden
golden: dev etcd ## regenerate the golden files and the diagram, and show what changed
	@packages=$$(grep -rlF --include='*_test.go' 'Bool("rewrite"' $(CODE) | xargs -r -n 1 dirname | sort -u | sed 's,^,./,'); \
	if [ -n "$$packages" ]; then set -x; go test $(TAGS) $$packages -run Golden -rewrite; fi
	$(DEV) diagram --write docs/dev/states.md
	git diff --stat

# ARGS='M03 F05' plants these two only.
.PHONY: planted-bugs
planted-bugs: $(call server,$(DEMO_MINORS)) $(ETCDCTL) $(ETCDUTL) ## slow: plant bugs that lose a write or split the cluster, and see that a test notices each: docs/dev/testing.md
	GOGC=400 GOFLAGS='$(WITH_TAGS)' nice go run ./cmd/planted-bugs $(ARGS)

##### Check

.PHONY: check fmt vet lint vuln tidy
check: fmt tidy vet lint vuln ## check format, go.mod, vet, linters and known vulnerabilities

fmt:
	$(call say,gofmt)
	@unformatted=$$(gofmt -l $(CODE)); \
	if [ -n "$$unformatted" ]; then echo 'run gofmt -w on:'; echo "$$unformatted"; exit 1; fi

tidy:
	$(call say,go mod tidy)
	go mod tidy -diff

vet:
	$(call say,go vet)
	go vet $(TAGS) ./...
	go vet -C cmd/tools ./...

lint: $(TOOLS)/staticcheck $(LINT)
	$(call say,staticcheck)
	$(TOOLS)/staticcheck $(TAGS) ./...
	$(call say,golangci-lint)
	$(LINT) run --build-tags grpcnotrace ./...
	cd cmd/tools && $(CURDIR)/$(LINT) run ./...

# Not part of check, which needs only Go.
.PHONY: workflows
workflows: ## check the GitHub workflows with actionlint, which make tools installs
	$(call say,actionlint)
	actionlint .github/workflows/*.yml

# A known vulnerability fails the check. An unreachable database only prints a
# warning, so that the build also works in a closed network. VULNDB= names a mirror
# (https:// or file://).
vuln: $(TOOLS)/govulncheck
	$(call say,govulncheck)
	@code=0; \
	out=$$($(TOOLS)/govulncheck $(if $(VULNDB),-db $(VULNDB)) ./... 2>&1) || code=$$?; \
	printf '%s\n' "$$out"; \
	case "$$code:$$out" in \
	0:*) ;; \
	1:*'govulncheck: fetching vulnerabilities:'*) \
		echo '**********************************************************************'; \
		echo '** NOT CHECKED FOR KNOWN VULNERABILITIES: govulncheck could not     **'; \
		echo '** fetch its database (the error is above). Run `make vuln` where   **'; \
		echo '** the database can be reached, or name a mirror with VULNDB=.      **'; \
		echo '**********************************************************************' ;; \
	*) exit $$code ;; \
	esac

##### Dependencies

.PHONY: update
update: ## update all pinned dependencies to their newest release, and print the changes; then run make test
	cmd/tools/update.sh

##### Clean

.PHONY: clean
clean: ## remove bin and .cache, including the etcd servers
	rm -rf bin .cache
