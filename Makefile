# Building and `make test` need only Go. The compatibility tests install their clients on first use.
# docs/develop/contributing.md describes the test tiers.
export GOTOOLCHAIN := $(shell awk '/^toolchain/ { print $$2 }' go.mod)
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo devel)
LDFLAGS := -s -w -X main.version=$(VERSION)
# The admin port speaks HTTP/1.1.
TAGS := nethttpomithttp2
# Builds, tests and linters use one set of flags, so each package compiles once.
export GOFLAGS := -trimpath -tags=$(TAGS) $(GOFLAGS)
export CGO_ENABLED := 0

# The last release, whose API and data every later revision must support, and those before it.
RELEASE := b3d8959f
EARLIER_RELEASES := 960d8cc 38aacca
# The releases to build. Each takes minutes, so only full-upgrade adds the earlier ones.
RELEASES := $(RELEASE)
RELEASE_PREFIX := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/sluice/release-
RELEASE_DIR := $(RELEASE_PREFIX)$(RELEASE)
# Outside the main module, only code added after this revision is linted.
LINT_BASE := 960d8cc

COMMON_TARGETS := run build install dist test check docs smoke console-test test-full
# Turns "target: prerequisites ## text" into two columns.
DESCRIBE := sed -E 's/^([a-z-]+):.*\#\# /  \1	/' | expand -t 24

.PHONY: help help-all
help:
	@for target in $(COMMON_TARGETS); do grep -hE "^$$target:.*## " $(MAKEFILE_LIST); done | $(DESCRIBE)
	@printf '\n`make help-all` lists every target.\n'

help-all:
	@grep -hE '^(# ---- |[a-z-]+:.*## )' $(MAKEFILE_LIST) | awk 'sub(/^# ---- /, "") && NR > 1 { print "" } 1' | $(DESCRIBE)

# ---- getting started

.PHONY: run
run: build ## build the broker and start it on localhost:9092
	bin/sluice

.PHONY: test
test: ## check formatting, vet and run the unit tests
	@unformatted=$$(gofmt -l cmd broker protocol storage replication internal compat-tests tools); [ -z "$$unformatted" ] || { echo "gofmt these: $$unformatted"; exit 1; }
	go vet ./...
	go test ./...

# ---- building

BINARY := bin/sluice
.PHONY: build
build: ## build the static binary bin/sluice
	go build -ldflags '$(LDFLAGS)' -o '$(BINARY)' ./cmd/sluice

PREFIX ?= /usr/local
.PHONY: install
install: build ## install the binary in PREFIX/bin (/usr/local/bin)
	mkdir -p "$(DESTDIR)$(PREFIX)/bin"
	install -m 0755 '$(BINARY)' "$(DESTDIR)$(PREFIX)/bin/sluice"

DIST := dist
.PHONY: dist release
dist: ## build archives and deb, wheel and npm packages in dist/, for PLATFORMS (all six)
	packaging/dist '$(DIST)' '$(VERSION)' $(PLATFORMS)

release: ## create dist/release, a git repository with the module path MODULE and the tag VERSION
	packaging/release '$(DIST)/release' '$(MODULE)' '$(VERSION)'

.PHONY: cross
cross: ## compile for every supported platform
	@for target in linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64; do \
	  echo "$$target"; GOOS=$${target%/*} GOARCH=$${target#*/} go build -o /dev/null ./cmd/sluice || exit 1; done

.PHONY: docs
docs: ## regenerate the reference pages in docs/
	go run ./cmd/sluice docs apis > docs/reference/apis.md
	go run ./cmd/sluice docs config > docs/reference/configs.md
	go run ./cmd/sluice docs profiles > docs/reference/profiles.md
	go run ./cmd/sluice docs metrics > docs/reference/metrics.md
	go run ./cmd/sluice docs cli > docs/reference/commands.md
	go run ./cmd/sluice docs setup > docs/reference/setup.schema.json
	go test ./internal/lint -count=1 -run TestPackageIndex -update

# ---- checking

.PHONY: check
check: test lint ## run test and lint; use it before a commit

bin/golangci-lint: tools/golangci-lint/go.mod tools/golangci-lint/go.sum
	go -C tools/golangci-lint build -ldflags=-s -o ../../$@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint
	@touch $@

.PHONY: lint
lint: bin/golangci-lint ## run golangci-lint on the main module
	bin/golangci-lint run ./...

bin/govulncheck: tools/govulncheck/go.mod tools/govulncheck/go.sum
	go -C tools/govulncheck build -ldflags=-s -o ../../$@ golang.org/x/vuln/cmd/govulncheck
	@touch $@

.PHONY: vulncheck
vulncheck: bin/govulncheck ## check for known vulnerabilities; needs Go's vulnerability database, or a copy at VULNDB (a URL)
	bin/govulncheck $(if $(VULNDB),-db $(VULNDB)) ./...

.PHONY: lint-new
lint-new: bin/golangci-lint ## lint new code outside the main module: Go, shell, Python and JavaScript
	cd compat-tests && ../bin/golangci-lint run --new-from-rev $(LINT_BASE) ./...
	cd tools/apidiff && ../../bin/golangci-lint run ./...
	cd examples/first/go && ../../../bin/golangci-lint run ./...
	tools/lint-scripts/run $(LINT_BASE)

.PHONY: docs-check
docs-check: docs ## check that the generated pages are current
	git diff --exit-code -- docs/develop/packages.md docs/reference/apis.md docs/reference/commands.md docs/reference/configs.md docs/reference/metrics.md docs/reference/profiles.md docs/reference/setup.schema.json
	go -C compat-tests test ./suites/...

$(addprefix $(RELEASE_PREFIX),$(sort $(RELEASE) $(RELEASES))): $(RELEASE_PREFIX)%:
	rm -rf $@.tmp && mkdir -p $@.tmp
	git archive -o $@.tmp/source.tar $*
	cd $@.tmp && tar xf source.tar && rm source.tar
	mv $@.tmp $@

.PHONY: release-source
release-source: $(addprefix $(RELEASE_PREFIX),$(RELEASES)) ## extract RELEASES from git history and download their modules
	for dir in $^; do go -C $$dir list -deps ./... > /dev/null || exit 1; done

.PHONY: apidiff
apidiff: release-source ## check that the exported Go API is compatible with the last release
	go -C tools/apidiff test .
	go -C tools/apidiff run . $(RELEASE_DIR) $(CURDIR)

# By default a race-enabled process sleeps for 1 s at exit, and the CLI tests start hundreds.
race race-concurrent: export GORACE ?= atexit_sleep_ms=0

.PHONY: race
race: ## run all unit tests with the race detector
	CGO_ENABLED=1 go test -race -timeout 30m ./...

CONCURRENT = $(shell go list -f '{{.ImportPath}} {{join .Imports " "}}' ./... | awk '/ (sync|context)/ { print $$1 }')
# These tests repeat one path over many or large inputs. `make test` runs them, and so does `make race`.
SWEEPS := TestOperator|TestCopies_Model|TestDamageMatrix|TestInFlightLimit|TestVerify_Finds|TestOpen_Damaged|TestInput_|TestReclaim_NeedsNoFreeSpace|TestDecompress_Bombs|TestFullDisk_CanBeFreed/./3
.PHONY: race-concurrent
race-concurrent: ## run the race detector, with -short, on the packages that import sync or context
	CGO_ENABLED=1 go test -race -short -vet=off -timeout 15m -skip '$(SWEEPS)' $(CONCURRENT)

FUZZTIME ?= 10s
.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME (10s)
	@go list ./... | while read -r package; do \
	  go test -list '^Fuzz' "$$package" | grep '^Fuzz' | while read -r target; do \
	    echo "$$package $$target"; go test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 100x "$$package" || exit 1; done || exit 1; done

.PHONY: bench
bench: ## benchmark the hot paths
	go test -run '^$$' -bench . -benchmem ./...

.PHONY: sizes
sizes: ## list the longest files and the packages with the most exports
	@echo "longest files"; git ls-files '*.go' | grep -v _test.go | xargs wc -l | grep -v ' total$$' | sort -rn | head -15
	@echo "exported names"; for d in $$(go list -f '{{.Dir}}' ./...); do echo "$$(go doc -short "$$d" 2>/dev/null | wc -l) $${d#$(CURDIR)/}"; done | sort -rn | head -10

# ---- real clients and Apache Kafka

COMPAT := cd compat-tests && SLUICE=$(CURDIR)/bin/sluice

APT_INSTALL := apt-get update -q && apt-get -o DPkg::Lock::Timeout=600 install -y -q --no-install-recommends
# COMMAND:PACKAGE
SYSTEM_PACKAGES := kcat:kcat unzip:unzip ip:iproute2 nft:nftables busybox:busybox-static nc.openbsd:netcat-openbsd shellcheck:shellcheck=0.9.*
.PHONY: system-packages
system-packages: ## install the Debian packages that the tests and linters need, if missing (root)
	@missing=; for pair in $(SYSTEM_PACKAGES); do command -v $${pair%:*} > /dev/null || missing="$$missing $${pair#*:}"; done; \
	  [ -z "$$missing" ] || { $(APT_INSTALL) $$missing; }

.PHONY: smoke-install
smoke-install: ## install the smoke test's clients, except those matching SKIP
	$(COMPAT) go test -count=1 -timeout 40m -v ./clients -run TestInstall $(if $(SKIP),-skip 'TestInstall/($(SKIP))')

.PHONY: smoke
smoke: build ## run the common client libraries against the broker
	$(COMPAT) go test -count=1 -timeout 40m -v ./clients/... -skip TestInstall

.PHONY: release-binary
release-binary: release-source ## build RELEASES (the last release)
	for release in $(RELEASES); do go -C $(RELEASE_PREFIX)$$release build -ldflags=-s -o bin/sluice ./cmd/sluice || exit 1; done

.PHONY: compat-upgrade
compat-upgrade: build release-binary ## check that the data and buckets of RELEASES (the last release) open whole
	$(COMPAT) SLUICE_RELEASES='$(foreach release,$(RELEASES),$(release)=$(RELEASE_PREFIX)$(release)/bin/sluice)' \
	  go test -count=1 -timeout 20m -parallel 6 -v ./upgrade

.PHONY: compat-interchange
compat-interchange: build ## exchange data directories with Kafka and read our files with its tools
	$(COMPAT) go test -count=1 -timeout 30m ./interchange/...

.PHONY: compat
compat: full-wire full-usage compat-interchange ## run full-wire, full-usage and compat-interchange, then print the compatibility summary
	$(COMPAT) go test -count=1 -timeout 30m ./suites/...
	@$(MAKE) --no-print-directory compat-report && awk '/^\| / { on = 1 } on && /^$$/ { exit } on' docs/reference/compatibility.md

RUN_SUITES := cd compat-tests && go build -o bin/suites ./suites && SLUICE=$(CURDIR)/bin/sluice bin/suites run
SUITES := $(addprefix compat-,kgo kafka-go sarama kafka-python confluent-kafka aiokafka kcat rdkafka librdkafka kafkajs platformatic kafka-javascript \
  kafka-requests kafka-clients kafka-tools kafka-scala kafka-streams kafka-streams-more kafka-programs)

.PHONY: $(SUITES)
$(SUITES): compat-%: build
	$(RUN_SUITES) $*

.PHONY: compat-core
compat-core: build ## compare the quick client suites with Kafka's baseline; compat-kgo, compat-kafkajs, … run one
	$(RUN_SUITES) core

.PHONY: compat-all
compat-all: build ## run every suite, record the outcomes and regenerate docs/reference/compatibility.md (hours)
	$(RUN_SUITES) -record all; status=$$?; bin/suites report; exit $$status

AUDIT ?= all
.PHONY: compat-audit
compat-audit: ## run the suites in AUDIT (all) with no broker, to find tests that prove nothing
	cd compat-tests && go build -o bin/suites ./suites && bin/suites audit $(AUDIT) && bin/suites report

.PHONY: compat-report
compat-report: ## regenerate docs/reference/compatibility.md from the recorded outcomes
	cd compat-tests && go run ./suites report

.PHONY: fixtures
fixtures: build ## test the pytest, JUnit 5 and Node fixtures
	SLUICE=$(CURDIR)/bin/sluice compat-tests/fixtures/run

.PHONY: compat-windows
compat-windows: ## run the Windows build under Wine: retention, compaction, deletion, kill and restart
	$(MAKE) system-packages SYSTEM_PACKAGES='/usr/lib/wine/wine64:wine64 x86_64-w64-mingw32-gcc:gcc-mingw-w64-x86-64-win32'
	GOOS=windows GOARCH=amd64 go build -ldflags '$(LDFLAGS)' -o bin/sluice-windows-amd64.exe ./cmd/sluice
	cd compat-tests && SLUICE=$(CURDIR)/bin/sluice-windows-amd64.exe go test -count=1 -timeout 10m -v ./windows

.PHONY: compat-quorum
compat-quorum: build ## run Sluice and Kafka controllers in one metadata quorum
	$(COMPAT) go test -count=1 -timeout 30m ./quorum/...

.PHONY: diff
diff: build ## compare Sluice's responses with Kafka's, field by field; writes compat-tests/pending.md
	$(COMPAT) go test -count=1 -timeout 15m -parallel 8 ./diff/... -args -write-pending

SCENARIOS ?=
.PHONY: diff-cluster
diff-cluster: build ## run the differential test on three nodes; SCENARIOS filters by name
	$(COMPAT) go test -count=1 -timeout 40m -parallel 8 ./diff -run TestSameAnswers_Cluster -v -args -cluster -only '$(SCENARIOS)'

.PHONY: compat-cluster
compat-cluster: build ## test separate node roles, min.insync.replicas and Kafka's tools on a cluster
	$(COMPAT) go test -count=1 -timeout 30m ./cluster -run 'TestRoles|TestV31|TestKafkaTools'

# ---- faults, operations, frameworks and performance

.PHONY: proof-kill
proof-kill: build ## run 50 rounds of kill -9 and recovery
	$(COMPAT) go test -count=1 -timeout 60m ./durability/... -rounds 50 -v

ROUNDS ?= 20
.PHONY: proof-streams
proof-streams: build ## check exactly-once in Kafka Streams and Flink over ROUNDS (20) kills
	$(COMPAT) go test -count=1 -timeout 60m ./eos -run 'TestStreams|TestFlink' -rounds $(ROUNDS) -v

NODES ?= 3
OWN_MOUNTS = $(shell unshare --mount true 2>/dev/null && echo --mount)
.PHONY: proof-nemesis
proof-nemesis: build ## inject ROUNDS (20) kills, pauses and full disks (root) into NODES (3); PARTITIONS=1 adds network faults (root), SECURE=1 SASL_SSL and ACLs
	$(COMPAT) go test -count=1 -timeout 20m ./cluster -run TestInstallWriters
	$(COMPAT) go test -count=1 -timeout 120m $(if $(OWN_MOUNTS)$(PARTITIONS),-exec 'unshare $(OWN_MOUNTS) $(if $(PARTITIONS),--net)') ./cluster -run 'TestHistory|TestOrder|TestSequence|TestNemesis' -v \
	  -args -rounds $(ROUNDS) -nodes $(NODES) $(if $(PARTITIONS),-partitions) $(if $(SECURE),-secure)

JOBS ?= 1000000
.PHONY: proof-groups
proof-groups: build ## consume JOBS (1000000) jobs in a share group and a KIP-848 group over ROUNDS (20) kills
	$(COMPAT) go test -count=1 -timeout 60m ./cluster -run TestGroupsUnderFaults -v -args -rounds $(ROUNDS) -jobs $(JOBS)

.PHONY: compat-operations
compat-operations: build ## run the commands of docs/operate/cluster.md under load
	$(COMPAT) go test -count=1 -timeout 20m ./operations -run TestCluster -v

.PHONY: proof-migration
proof-migration: build ## follow docs/operate/migration.md from Kafka 4.4 and 3.9 and back, under load
	$(COMPAT) go test -count=1 -timeout 40m ./operations -skip TestCluster -v

.PHONY: proof-rolling
proof-rolling: build release-binary ## run a rolling upgrade from the last release and ROUNDS (20) rolling restarts under load
	$(COMPAT) SLUICE_RELEASE=$(RELEASE_DIR)/bin/sluice go test -count=1 -timeout 120m ./cluster -run TestRollingUpgrade -v -args -rounds $(ROUNDS)

SEEDS ?= 10000
.PHONY: proof-sim
proof-sim: ## run SEEDS (10000) cluster simulations on one core
	GOMAXPROCS=1 go test -count=1 -timeout 0 ./broker/internal/sim -run 'TestCluster$$' -seeds $(SEEDS)

FAILOVERS ?= 3
SOAK ?= 1h
.PHONY: proof-soak
proof-soak: build ## churn topics, groups and connections for SOAK (1h); memory, descriptors and goroutines must stay flat
	$(COMPAT) go test -count=1 -timeout 0 ./cluster -run TestSoak -v -args -soak $(SOAK)

.PHONY: proof-failover
proof-failover: build ## measure producer stalls over FAILOVERS (3) leader and controller kills, compared with Kafka
	$(COMPAT) go test -count=1 -timeout 60m ./cluster -run TestFailover -v -args -failovers $(FAILOVERS)

.PHONY: proof-vanish
proof-vanish: build ## measure the failover from frozen and unreachable nodes, and what clients see of it (root)
	$(COMPAT) go test -count=1 -timeout 20m ./cluster -run TestInstallWriters
	$(COMPAT) go test -count=1 -timeout 10m -exec 'unshare --net' ./cluster -run TestVanish -v -args -vanish

.PHONY: proof-steady
proof-steady: build ## check that busy CPUs, stalled disks, one-way partitions and delay cause no flapping or loss (root)
	$(COMPAT) go test -count=1 -timeout 20m ./cluster -run TestInstallWriters
	compat-tests/reference/kafka install
	$(COMPAT) go test -count=1 -timeout 20m -exec 'unshare --net --mount' ./cluster -run TestSteady -v -args -vanish
	go test -count=1 ./broker/internal/sim -run TestVanish -vanish-seeds 40

DURATION ?= 10m
.PHONY: proof-transactions
proof-transactions: build ## run transactions under faults for DURATION (10m) and check their history
	$(COMPAT) go test -count=1 ./eos/history && go test -count=1 -timeout 60m ./eos -run TestTransactions -duration $(DURATION) -v

FRAMEWORKS := streams connect mirror spring spark consoles
.PHONY: compat-frameworks $(addprefix compat-,$(FRAMEWORKS))
compat-frameworks: build ## test Streams, Connect, MirrorMaker 2, Spring, Spark and consoles; compat-streams, … run one
	$(COMPAT) go test -count=1 -timeout 40m ./frameworks -v
$(addprefix compat-,$(FRAMEWORKS)): compat-%: build
	$(COMPAT) go test -count=1 -timeout 15m ./frameworks -run '(?i)^Test$*' -v

.PHONY: proof-hostile
proof-hostile: build ## mutate every byte of every request version
	$(COMPAT) go test -count=1 -timeout 10m ./wire/... -run 'TestBadInput|TestV33' -hostile -v

.PHONY: perf-local
perf-local: build perf ## measure startup time, memory and reset time, compared with Kafka
	compat-tests/perf/local.sh

.PHONY: perf
perf: ## build the load generator, compat-tests/bin/perf
	cd compat-tests && go build -o bin/perf ./perf

.PHONY: charts
charts: ## draw the charts of docs/reference/performance.md from its tables; needs gnuplot
	tools/charts/draw

# ---- the console

.PHONY: console-install console-smoke console-test console-types console-screenshots perf-console
console-install: ## install the browser tests' npm packages and, if missing, Chromium (root)
	command -v "$${CHROMIUM:-chromium}" > /dev/null || { $(APT_INSTALL) chromium fonts-inter; }
	cd compat-tests/console && npm install --no-package-lock --no-audit --no-fund --loglevel error

console-smoke: build console-install ## load every page of the console in Chromium, and search a topic
	$(COMPAT) node --test --test-reporter=spec console/smoke.test.mjs

console-test: build console-install ## test the console and the guided tour in Chromium, also behind nginx
	$(MAKE) system-packages SYSTEM_PACKAGES=nginx:nginx
	$(COMPAT) node --test --test-concurrency=2 --test-reporter=spec console/*.test.mjs

console-types: ## regenerate the front end's types from the routes of /api/v1
	UPDATE_CONSOLE_TYPES=1 go test -count=1 ./broker -run TestConsoleTypes

SCREENSHOTS := live-light tour-dark columns-light stuck-light queue-dark schema-dark
console-screenshots: build console-install ## retake the pictures in docs/guides/console.md
	$(COMPAT) node console/screenshots.mjs ../docs/images $(SCREENSHOTS:%=^%)
	pngquant --force --nofs --strip --ext .png $(SCREENSHOTS:%=docs/images/%.png)

perf-console: build console-install ## measure page loads with 5,000 topics, a filter over 1,000,000 records, and the console's CPU cost
	$(COMPAT) node console/measure.mjs $(PARTS)

# ---- the tests that .ci/run leaves out; test-full runs every full-* part

FULL := $(addprefix full-,unit upgrade damage balance platforms wire usage tutorials containers kubernetes console cluster operations queues schemas tiered eos frameworks monitoring packaging secured kerberos vulnerabilities suites)
.PHONY: test-full $(FULL)
# A test that lacks root, a program or a kernel feature fails instead of skipping.
$(FULL): export SLUICE_TEST_STRICT := 1
$(FULL): system-packages

test-full: ## run the slow tests that CI leaves out, continuing after a failure (root)
	$(MAKE) -k -j1 $(FULL)

full-unit: race ## race detector on all packages, and 2000 runs of each fuzz target
	$(MAKE) fuzz FUZZTIME=2000x

full-upgrade: ## the data of every release
	$(MAKE) compat-upgrade RELEASES='$(EARLIER_RELEASES) $(RELEASE)'

full-damage: ## every cell of the damage matrix, 300 models of an operator, 3000 simulations with damaged replicas and 2000 with a faulty bucket
	go test -count=1 -timeout 30m ./broker -run TestDamageMatrix -damage.full
	go test -count=1 -timeout 30m ./broker -run TestOperatorModel -operator.seeds 300
	go test -count=1 -timeout 30m ./broker/internal/sim -run TestDamage -damage-seeds 3000
	go test -count=1 -timeout 30m ./broker/internal/sim -run 'TestTiered$$' -tiered-seeds 2000
	go test -count=1 -timeout 30m ./broker/internal/tests -run TestOperator -operator.seeds 100 -operator.steps 25

full-balance: ## 2000 models of the planner, 300 simulations of the balancer under faults, and up to 100 brokers
	go test -count=1 -timeout 30m ./internal/balance -seeds 2000
	go test -count=1 -timeout 30m ./broker/internal/sim -run TestBalancer -balance-seeds 300 -balance-brokers 10,30,100

full-platforms: cross compat-windows ## cross-compilation, and the Windows build under Wine

full-wire: build ## raw protocol tests, malformed requests and 5 rounds of kill -9
	$(COMPAT) go test -count=1 -timeout 30m ./wire/... ./durability/...

full-usage: build fixtures ## CLI, advertised addresses, image, README, reset, fixtures and load generator
	$(COMPAT) go test -count=1 -timeout 30m ./commandline/... ./addresses/... ./image/... ./readme/... ./reset/... ./perf/... ./sluicetest/...

full-tutorials: build ## the tutorials of docs/start that need no containers
	$(COMPAT) go test -count=1 -timeout 30m ./tutorials

CONTAINER_PACKAGES := podman:podman crun:crun /usr/lib/podman/netavark:netavark /usr/lib/podman/aardvark-dns:aardvark-dns \
  iptables:iptables debootstrap:debootstrap docker-compose:docker-compose
full-containers: build bin/golangci-lint ## the image built with Podman, the Compose examples and tutorial, and Testcontainers for Java, Go, Python and Node
	$(MAKE) system-packages SYSTEM_PACKAGES='$(CONTAINER_PACKAGES)'
	$(COMPAT) go test -count=1 -timeout 40m -v ./containers -skip TestChart
	cd compat-tests/containers/go && ../../../bin/golangci-lint run ./...

full-kubernetes: ## the Helm chart on a real Kubernetes: updates, drains and scaling under load; needs micromamba
	$(MAKE) system-packages SYSTEM_PACKAGES='$(CONTAINER_PACKAGES) containerd:containerd runc:runc /usr/lib/cni/bridge:containernetworking-plugins dnsmasq:dnsmasq-base openssl:openssl'
	$(COMPAT) go test -count=1 -timeout 60m -v ./containers -run TestChart

full-console: console-test ## the console in a browser

full-cluster: compat-cluster compat-quorum diff-cluster proof-groups proof-steady ## node roles, mixed quorum, groups under faults, no flapping, three-node differential test and a rolling restart
	$(MAKE) proof-rolling proof-soak ROUNDS=1 SOAK=10s

full-operations: compat-operations proof-migration ## the cluster and migration guides

full-queues: build ## queue models, the example workers, SQS clients, and comparisons with RabbitMQ and Kafka
	go test -count=1 ./broker/internal/share/delivery -run TestQueueModel -seeds 1024
	go test -count=1 ./broker/internal/tests -run TestQueue_Failovers -seeds 25
	go test -count=1 -timeout 30m ./broker -run TestQueueRule -queue.seeds 24 -queue.steps 150
	$(COMPAT) go test -count=1 -timeout 30m ./queues/... ./sqs/...
	$(COMPAT) go test -count=1 -timeout 30m ./cluster -run TestSQSUnderFaults -v -args -rounds 10

.PHONY: bench-queues
bench-queues: build ## the queue benchmarks that match BENCH
	$(COMPAT) go test -p 1 ./queues ./sqs -run '^$$' -bench '$(or $(BENCH),.)' -benchtime 1x

full-schemas: build ## the schema registry's model, its history under kills, and real clients
	go test -count=1 ./broker/internal/registry/catalog -run TestModel -rapid.checks 5000 -rapid.steps 60
	$(COMPAT) go test -count=1 -timeout 30m ./cluster -run TestSchemasUnderFaults -v -args -rounds 12
	$(COMPAT) go test -count=1 -timeout 30m ./schemas

.PHONY: bench-schemas
bench-schemas: build ## the schema registry's benchmarks that match BENCH
	$(COMPAT) go test -timeout 30m ./registry -run '^$$' -bench '$(or $(BENCH),.)' -benchtime 1x

full-tiered: build ## tiered storage with an S3 server, also under faults, and beside Kafka's
	go test -count=1 -timeout 30m ./broker/internal/tests -run TestCopies_Model -args -copies.seeds 200
	$(COMPAT) go test -count=1 -timeout 30m ./tiered
	$(COMPAT) go test -count=1 -timeout 30m ./cluster -run TestTieredUnderFaults -v -args -rounds 12

.PHONY: bench-tiered
bench-tiered: build ## the tiered storage benchmarks that match BENCH; BENCH_ARGS='-history MIB -segments N' scales them
	$(COMPAT) go test -timeout 120m ./tiered -run '^$$' -bench '$(or $(BENCH),.)' -benchtime 1x -args $(BENCH_ARGS)

full-eos: ## exactly-once processing and transactions under faults
	$(MAKE) proof-streams proof-transactions ROUNDS=2 DURATION=40s

full-frameworks: compat-frameworks ## Streams, Connect, MirrorMaker 2, Spring, Spark and consoles

full-monitoring: build ## alert rules and dashboard queries, with promtool and Prometheus; client telemetry
	$(MAKE) system-packages SYSTEM_PACKAGES=prometheus:prometheus
	$(COMPAT) go test -count=1 ./monitoring

full-packaging: ## install every Linux package and a release outside the checkout
	packaging/test

full-secured: ## the cluster fault test with SASL_SSL and ACLs
	$(MAKE) proof-nemesis ROUNDS=6 SECURE=1

full-kerberos: build ## Kerberos with MIT's KDC, four clients and Kafka, and Kafka's three Kerberos test classes
	$(COMPAT) go test -count=1 -timeout 40m -v ./kerberos

full-vulnerabilities: vulncheck ## govulncheck

full-suites: compat-core ## the quick client suites
