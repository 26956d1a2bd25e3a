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
# The programs that .ci/install pins. A nested make keeps the value, on which cached tests depend.
export PATH        := $(CURDIR)/.cache/bin:$(subst $(CURDIR)/.cache/bin:,,$(PATH))
export TF_CLI_ARGS_init := $(addprefix -plugin-dir=,$(wildcard $(CURDIR)/.cache/conda/aws/plugins))

# git describe --dirty writes to .git, which would outdate the cached tests that list the checkout.
DIRTY   := $(if $(shell git --no-optional-locks status --porcelain --untracked-files=no 2>/dev/null),-dirty)
VERSION := $(shell git describe --tags --match 'v[0-9]*' --always 2>/dev/null || echo unknown)$(DIRTY)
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

# The tests run these builds, instead of linking their own.
export EA_BIN ?= $(CURDIR)/$(DAEMON)
export EA_DEV := $(CURDIR)/$(DEV)
# Simulations and the linker create much garbage, so more memory saves them a fifth of their time.
# make check runs vet. Many tests wait for servers, so several run on each core.
TEST       := GOGC=400 go test $(TAGS) -vet=off -parallel 8 -p $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 1)))
# For tests without -short: a skipped test fails.
SUITE_TEST := .ci/test $(TAGS) -timeout 3h
# Pure computation gets only the processor time that real servers leave.
IDLE       := $(if $(shell command -v chrt),chrt --idle 0)
OFFLINE    := $(CURDIR)/cmd/tools/offline.sh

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

# Simulated clusters that `make sim` and `make soak` run.
N ?= 1000

WALKER        := bin/walk
MACHINE_NEEDS := $(IAM) $(WALKER) .cache/machines/base
MACHINE_TESTS := ./sim/localcloud/machine
MACHINE_TEST   = MACHINES=$(or $(MACHINES),1) $(SUITE_TEST) -v -count=1
# The test on booted machines that needs the deb.
PACKAGE_TEST  := TestPackage

START := $(shell date +%s)
say    = @printf '\n== %s (at %d s)\n' '$(1)' $$(( $$(date +%s) - $(START) ))

EVERYDAY := test ci verify soak build check golden demo sim life help-all
DESCRIBE := awk -F ':.*\#\# ' '{ printf "  make %-14s %s\n", $$1, $$2 }'

.PHONY: help help-all
help: ## list the everyday targets
	@for target in $(EVERYDAY); do grep "^$$target:.*## " Makefile; done | $(DESCRIBE)

help-all: ## list all targets
	@grep -E '^[a-z0-9-]+:.*## ' Makefile | $(DESCRIBE)

##### Build

# go build touches a program that is up to date, which would outdate the cached results of its tests.
link = mkdir -p bin && go build $(TAGS) -ldflags '-s -w $(2)' -o .cache/build/$(1) ./cmd/$(1) && \
	{ cmp -s .cache/build/$(1) bin/$(1) || install .cache/build/$(1) bin/$(1); }

.PHONY: build
build: ## build the daemon into bin/etcd-appliance
	$(call say,build $(DAEMON) $(VERSION))
	@$(call link,etcd-appliance,-X $(STAMP)=$(VERSION))

.PHONY: dev
dev: ## build the simulator, the demo and the benchmark into bin/dev
	$(call say,build $(DEV))
	@$(call link,dev)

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
	micromamba create -y -q -p $(CURDIR)/.cache/conda/etcd-$* --override-channels -c conda-forge etcd=$(CONDA_$*)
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
.PHONY: $(TOOLS)/govulncheck $(LINT)
$(TOOLS)/govulncheck: cmd/tools/go.mod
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
	go build -C $(@D)/source $(TAGS) -ldflags '-s -w -X $(STAMP)=$*' -o ../etcd-appliance ./cmd/etcd-appliance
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

.PHONY: dist-test
dist-test: dev $(MACHINE_NEEDS) released ## test the packages of a release: archive, deb, rpm, image, macOS build and go install (as root)
	$(MAKE) dist ARCHES=$$(go env GOHOSTARCH) MACOS=arm64
	cmd/tools/release/dist-test.sh
	cmd/tools/release/image-test.sh $(VERSION)
	cp .cache/released/$(PREVIOUS)/etcd-appliance .cache/machines/previous
	$(MACHINE_TEST) -run '^$(PACKAGE_TEST)$$' $(MACHINE_TESTS)
	cmd/tools/release/install-test.sh

# The Debian system of the machines is installed once.
.cache/machines/base: sim/localcloud/machine/base.sh
	$(call say,install the disk of the machines)
	@mkdir -p $(@D)
	sim/localcloud/machine/base.sh $@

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

.PHONY: machines
machines: $(MACHINE_NEEDS)
	$(if $(ARCHIVE),,$(MAKE) dist ARCHES=$$(go env GOHOSTARCH) ARCHIVE_ONLY=yes)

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

.PHONY: test ci verify soak
test: programs ## run the short tests, with 20 simulated clusters
	$(call say,short tests)
	@$(TEST) -short $(TESTFLAGS) ./... | grep -v 'no test files'
	@$(DEV) diagram --check docs/dev/states.md
	$(call say,the short tests have passed)

ci: ## run the gate: make test, the linters, the demo, stored plans, fixed seeds and the life test (as root)
	.ci/run

verify: ## run all other tests with real servers and booted machines (as root)
	.ci/parts tools
	.ci/parts verify-programs
	.ci/parts 'machine-test e2e' 'client-test compat server-test race'

soak: dev ## simulate N=1000 clusters from new seeds; ARGS='--for 1h' limits the time
	$(DEV) sim soak --seeds $(N) $(ARGS)

.PHONY: tools gate-tools programs verify-programs
tools: ## install the programs that the tests need, on Debian (with root or sudo, and micromamba)
	.ci/install

gate-tools:
	.ci/install gate
	$(MAKE) clients iam

programs: build dev $(call server,$(DEMO_MINORS)) $(ETCDCTL) $(ETCDUTL)

verify-programs: programs etcd etcd-old s3 coredns clients iam

##### The parts of make ci

# The gate runs these tests without -short, so make verify omits them.
LIFE_TEST  := TestLife
DEMO_TEST  := TestDemo_PassesAllChecksAndStopsAllProcesses
PLANS_TEST := TestRegressionPlans$$

# It needs root or user namespaces, nft and ip.
.PHONY: test-offline life demo-test sim-gate
test-offline: ## run make test where only loopback exists, and fail if it sends a packet elsewhere
	$(OFFLINE) $(IDLE) $(MAKE) test

E2E_TESTS := ./cmd/internal/e2e
# The daemon verifies at the lowest priority. At a higher one, the other clusters would starve that.
CLUSTER_TEST := nice -n 19 $(SUITE_TEST) -count=1

life: programs $(CLIENTS) $(IAM) ## take one cluster through its life, with real clients; STEP=rekey runs one step
	$(call say,the life of a cluster)
	$(CLUSTER_TEST) -timeout 55m -v -run '$(LIFE_TEST)$(if $(STEP),/$(STEP))' -exec $(OFFLINE) $(TESTFLAGS) $(E2E_TESTS)

demo-test: programs
	$(CLUSTER_TEST) -timeout 20m -v -run '$(DEMO_TEST)' -exec $(OFFLINE) ./cmd/dev

# make test has the seeds up to 20. sim-faults plays the other scenarios with every fault.
sim-gate: dev ## simulate the stored plans, fixed seeds, and the upgrade lock and the rolling termination with every fault
	GOGC=400 $(IDLE) $(SUITE_TEST) -run '$(PLANS_TEST)' ./sim
	$(IDLE) $(DEV) sim --from 21 --seeds 80
	$(IDLE) $(DEV) sim scenarios upgrade_two_candidates rolling_hasty

##### The parts of make verify

.PHONY: machine-test e2e server-test client-test compat race
# MACHINES=keep keeps the machines running until Ctrl-C, TESTFLAGS='-run TestCluster/form' selects tests, and
# STEPS=cancel,replace the steps of the walk: docs/dev/testing.md. A cluster takes a fifth of a core, and a
# boot eleven processor seconds. Ten clusters starve two cores, so that their commands time out.
machine-test: machines ## boot machines that install the release as on EC2
	$(call say,machines)
	$(MACHINE_TEST) -parallel 5 -skip '^$(PACKAGE_TEST)$$' $(if $(filter keep,$(MACHINES)),-timeout 0) $(TESTFLAGS) $(MACHINE_TESTS)

e2e: verify-programs ## run the daemon with real clusters, one for each fault or setting
	$(call say,real clusters)
	$(CLUSTER_TEST) -skip '$(LIFE_TEST)|TestClients' $(TESTFLAGS) $(E2E_TESTS)

server-test: verify-programs ## run the package tests without -short: every etcd version, moto, an S3 server, Terraform, Chromium
	$(call say,real servers)
	GOGC=400 $(CLUSTER_TEST) -skip '$(DEMO_TEST)|$(PLANS_TEST)' $(TESTFLAGS) $$(go list ./... | grep -vE '/(e2e|compat|machine)$$')
	go test -C cmd/tools ./...

# These tests change the firewall and the resolver, so they run in namespaces.
client-test: programs $(CLIENTS) ## run real clients through partitions and silent failures of members
	$(call say,clients)
	$(CLUSTER_TEST) -v -run TestClients $(TESTFLAGS) \
		-exec 'env CLIENTS=1 unshare --net --mount --pid --fork --kill-child --mount-proc' $(E2E_TESTS)

# The race detector needs cgo. The generated clients of the SDK would take half of the time to compile.
RACE := $(TAGS) -race -gcflags=all=-dwarf=false -gcflags='$(SDK)=-race=false -l -dwarf=false'

# Most goroutines of the daemon meet only in a real cluster, so this daemon has the race detector.
compat: programs released ## run the daemon of the previous release in one cluster with this one, and compare their stacks
	$(call say,compatibility with $(PREVIOUS))
	CGO_ENABLED=1 $(IDLE) go build $(RACE) -ldflags '-s -w' -o .cache/race/etcd-appliance ./cmd/etcd-appliance
	EA_BIN=$(CURDIR)/.cache/race/etcd-appliance GOFLAGS='$(WITH_TAGS)' $(CLUSTER_TEST) $(TESTFLAGS) ./$(COMPAT)

# states and the simulator have no goroutines.
CONCURRENT := ./agent/... ./effects/... ./sim/localcloud \
	$(addprefix ./cmd/etcd-appliance/internal/,cluster/connect instance cluster/preflight status)
# These repeat the goroutines of other tests with many inputs, and take as long as all the others.
RACE_OMITS := TestSimulated_|TestWriter_NoticesDeletedObjects|TestPlan_HasMomentOrRefusesIt|TestClassify_CorruptData|TestLogSettings_DoNotHide
race: programs ## run the short tests of the concurrent packages under the race detector
	$(call say,race detector)
	CGO_ENABLED=1 GOGC=400 go test $(RACE) -short -vet=off -skip '$(RACE_OMITS)' $(TESTFLAGS) $(CONCURRENT)

##### Other tests

.PHONY: baseline
baseline: programs ## record the data that this commit stores, and make it the previous release
	@git diff --quiet HEAD || { echo 'commit your changes first' >&2; exit 1; }
	mkdir $(COMPAT)/testdata/$(VERSION)
	COMPAT_RECORD=$(VERSION) go test $(TAGS) -count=1 -run TestRecord ./$(COMPAT)
	COMPAT_RECORD=$(VERSION) go test $(TAGS) -count=1 -run TestStored_IsReadable ./$(COMPAT)
	echo '$(VERSION)' >$(COMPAT)/testdata/previous

.PHONY: sim
sim: dev ## simulate clusters: N=1000 of them, or the one of SEED=, step by step
	$(DEV) sim $(if $(SEED),--seed $(SEED),--seeds $(N)) $(ARGS)

# A shard takes an hour. ARGS='--pairs --for 10m' samples the pairs of faults.
.PHONY: sim-faults
sim-faults: dev ## play every scenario with every single fault; SHARD=1/4 plays a part
	$(DEV) sim scenarios --keep-going --shard $(or $(SHARD),1/1) $(ARGS)

# A failure from one machine must be reproducible on another.
SAME_RUNS := sim --seeds 20 | grep -o 'hash [0-9a-f]*'
.PHONY: sim-repeat
sim-repeat: dev ## check that seeds are the same runs on one core and with 32 bits
	GOARCH=386 go build $(TAGS) -ldflags '-s -w' -o .cache/test/dev-386 ./cmd/dev
	set -x; usual=$$($(DEV) $(SAME_RUNS)); one=$$(GOMAXPROCS=1 $(DEV) $(SAME_RUNS)); small=$$(.cache/test/dev-386 $(SAME_RUNS)); \
	[ "$$usual" = "$$one" ] && [ "$$usual" = "$$small" ]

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
	$(if $(ARGS),@:,$(MAKE) --keep-going bench-table bench-figures bench-clients)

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
golden: build dev etcd ## regenerate the golden files and the diagram, and show what changed
	@packages=$$(grep -rlF --include='*_test.go' 'Bool("rewrite"' $(CODE) | xargs -r -n 1 dirname | sort -u | sed 's,^,./,'); \
	if [ -n "$$packages" ]; then set -x; go test $(TAGS) $$packages -run Golden -rewrite; fi
	$(DEV) diagram --write docs/dev/states.md
	git diff --stat

# ARGS='M03 F05' plants these two only.
.PHONY: planted-bugs
planted-bugs: programs ## plant known bugs, and see that the gate notices each: docs/dev/testing.md
	GOGC=400 GOFLAGS='$(WITH_TAGS)' nice -n 19 go run ./cmd/planted-bugs $(ARGS)

##### Check

.PHONY: check fmt lint vuln tidy
check: fmt tidy lint vuln ## check format, go.mod, linters and known vulnerabilities

fmt:
	$(call say,gofmt)
	@unformatted=$$(gofmt -l $(CODE)); \
	if [ -n "$$unformatted" ]; then echo 'run gofmt -w on:'; echo "$$unformatted"; exit 1; fi

tidy:
	$(call say,go mod tidy)
	go mod tidy -diff

lint: $(LINT)
	$(call say,golangci-lint)
	$(IDLE) $(LINT) run --build-tags grpcnotrace ./...
	$(IDLE) $(LINT) run --build-tags grpcnotrace --config cmd/internal/habits/golangci.yml ./...
	cd cmd/tools && $(IDLE) $(CURDIR)/$(LINT) run ./...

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
