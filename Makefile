# Building and `make test` need only Go. The longer tests are rows of tools/parts/table, and install
# their clients on first use. docs/develop/contributing.md describes the test tiers.
export GOTOOLCHAIN := $(shell awk '/^toolchain/ { print $$2 }' go.mod)
# The table of releases has a row for each release, oldest first, and last a row for the next one.
RELEASE_TABLE := docs/reference/releases.md
RELEASE_COMMITS := $(shell awk '$$2 ~ /^[0-9]+\.[0-9]+$$/ && $$4 ~ /^[0-9a-f]+$$/ { print $$4 }' $(RELEASE_TABLE))
NEXT_RELEASE := $(lastword $(shell awk '$$2 ~ /^[0-9]+\.[0-9]+$$/ { print $$2 }' $(RELEASE_TABLE)))
COMMIT = $(shell git describe --always --abbrev=8 --exclude '*' --dirty=.dirty 2>/dev/null)
VERSION ?= $(or $(shell git describe --tags --exact-match --exclude 'packaging/*' --dirty 2>/dev/null),$(NEXT_RELEASE).0-dev$(addprefix +,$(COMMIT)))
LDFLAGS := -s -w -X main.version=$(VERSION)
# The admin port speaks HTTP/1.1.
TAGS := nethttpomithttp2
# The linker strips the debug information, so the compiler writes none. It also collects no garbage
# below 256 MiB. For a debugger, run `make build GCFLAGS= LDFLAGS=`.
GCFLAGS := -dwarf=false -d=gcstart=256
# Builds, tests and linters use one set of flags, so each package compiles once. packaging/stage reads it too.
export GOFLAGS := -trimpath -tags=$(TAGS) '-gcflags=all=$(GCFLAGS)' $(GOFLAGS)
export CGO_ENABLED := 0
MAKEFLAGS += --no-print-directory
# The compiler, the linker, the linter and the unit tests trade memory for time. The parts do not, because
# the brokers that they start must collect garbage as a user's do.
build dist test test-outside-broker test-simulations fuzz lint release-binary bin/golangci-lint: export GOGC ?= 400

# The last release, whose documented behaviour and data every later revision must support, and those before it.
export RELEASE := $(lastword $(RELEASE_COMMITS))
export EARLIER_RELEASES := $(filter-out $(RELEASE),$(RELEASE_COMMITS))
export RELEASE_PREFIX := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/sluice/release-

.PHONY: help
help: ## list these targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## /  \1	/' | expand -t 24

# ---- building

.PHONY: run
run: build ## build the broker and start it on localhost:9092
	bin/sluice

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
dist: ## build archives, SBOMs and deb, wheel, npm and Maven packages in dist/, for PLATFORMS (all six)
	packaging/dist '$(DIST)' '$(VERSION)' $(PLATFORMS)

release: ## create dist/release, a git repository with the module path MODULE and the tag VERSION
	packaging/release '$(DIST)/release' '$(MODULE)' '$(VERSION)'

# ---- testing

# A revision plays the same cases on every run. The part `new-seeds` draws others.
export RAPID_SEED ?= 1
# The longest models of the add-ons, which CI runs as the part `models`.
export LONG_MODELS := ^Test(MirrorModel|MirrorMigrationModel|RecoverModel|OperatorModel|Operator|Copies_Model)$$

# These packages or their tests link add-ons. internal/lint checks that no other does.
WITH_ADDONS := addon/... cmd/... examples/... packaging/... broker broker/manage broker/internal/sim client/queue/tests
patterns = $(addprefix $(shell go list -m)/,$(subst ...,%,$(1)))
OUTSIDE_BROKER = $(call patterns,$(WITH_ADDONS) client...)
BROKER_PACKAGES = $(filter-out $(OUTSIDE_BROKER),$(shell go list ./...))

# The broker's longest models and tables of faults. `make test` leaves them to `make test-all`, unless it gets PACKAGES or RUN.
SIMULATED_FAULTS := (AcceptedGap|CrashOfAll|LostReplica|NetworkFault|Scrubber|SickDisk|SilentWorkers)_|DamageMatrix|FullDisk_CanBeFreed|Clean_CrashAnywhere
SIMULATIONS := Test($(SIMULATED_FAULTS)|(Consumer_|PowerFailures_|Queue|Streams_)Model|LookAhead_)
simulation_files = $(shell grep -rlE --include '*_test.go' '^func $(SIMULATIONS)' broker internal protocol replication storage)
SIMULATION_PACKAGES = $(filter $(call patterns,$(patsubst %/,%,$(dir $(simulation_files)))),$(BROKER_PACKAGES))

# The linter vets the code, so the tests do not.
PACKAGES :=
RUN := .
.PHONY: test test-all test-rest test-outside-broker test-simulations
test: ## check formatting and run the broker's tests, or those of PACKAGES that match RUN
	@unformatted=$$("$$(go env GOROOT)/bin/gofmt" -l cmd addon broker client protocol storage replication internal compat-tests tools) && \
	  [ -z "$$unformatted" ] || { echo "gofmt these: $$unformatted"; exit 1; }
	@go test -vet=off -run '$(RUN)' -skip '$(LONG_MODELS)$(if $(PACKAGES)$(filter-out .,$(RUN)),,|^$(SIMULATIONS))' $(or $(PACKAGES),$(BROKER_PACKAGES))

test-all: test test-rest ## also test the add-ons, the clients and the commands, and run the simulations

# Each ends with one long package, which would leave a core idle.
test-rest:
	@$(MAKE) -j2 test-outside-broker test-simulations

test-outside-broker:
	@go test -vet=off -skip '$(LONG_MODELS)' $(filter $(OUTSIDE_BROKER),$(shell go list ./...))

test-simulations:
	@go test -vet=off -run '^$(SIMULATIONS)' $(SIMULATION_PACKAGES)

.PHONY: test-addon
test-addon: ## run the unit tests of one add-on and of its commands, as in ADDON=mirror
	@tools/parts/addon '$(ADDON)'

.PHONY: lint
lint: bin/golangci-lint ## run golangci-lint, which includes go vet, and go fix -diff on the main module
	bin/golangci-lint run ./...
	go fix -diff ./...

.PHONY: check
check: test-all lint ## run test-all and lint; use it before a commit

SINCE ?= main
.PHONY: mutate
mutate: ## list the decisions that no test checks, in the functions that differ from SINCE (main); MUTATE names packages
	@go -C tools/mutate build -o ../../bin/mutate .
	@bin/mutate -since '$(SINCE)' -outer -skip '$(LONG_MODELS)' $(if $(RESUME),-resume) $(MUTATE)

RACE_PACKAGES := ./...
# The packages that import sync or context, and those whose tests start whole brokers.
CONCURRENT = $(shell go list -f '{{.ImportPath}} {{join .Imports " "}}' ./... | awk '/ (sync|context)/ { print $$1 }')
WITH_CLUSTERS = $(shell go list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | awk '/broker\/brokertest/ { print $$1 }')
# Whole brokers are slow under the race detector, and the add-ons would double its build. So one part checks the
# broker's own concurrent packages, and another the other ones and the whole brokers of two packages.
RACE_PLAIN = $(filter-out $(WITH_CLUSTERS),$(CONCURRENT))
RACE_SHORT_PACKAGES = $(filter-out $(OUTSIDE_BROKER),$(RACE_PLAIN))
RACE_REST_PACKAGES = $(filter $(OUTSIDE_BROKER),$(RACE_PLAIN)) ./broker/internal/tests ./addon/all/tests
# Those tests' long tables of crashes and faulty disks are left to the part `race`.
RACE_REST_SKIP := ^Test((SickDisk|CrashOfAll|LostReplica|Scrubber|AcceptedGap|PowerFailure|LeastPrivilege)_|DamageMatrix|FullDisk_CanBeFreed|Config_Extremes|Cluster_Restarts)
# By default a race-enabled process sleeps for 1 s at exit, and the CLI tests start hundreds.
race: export GORACE ?= atexit_sleep_ms=0
.PHONY: race
race: ## run the unit tests with the race detector
	@CGO_ENABLED=1 go test -race -vet=off -timeout 30m $(RACE_FLAGS) $(RACE_PACKAGES)

STRESS_PACKAGES = $(WITH_CLUSTERS)
COUNT ?= 4
.PHONY: stress
stress: bin/stress ## repeat the cluster tests, or RUN in STRESS_PACKAGES, COUNT (4) times in four processes at once
	go test -vet=off -count=1 -p 1 -timeout 0 -exec '"$(CURDIR)/bin/stress" -p 4 -count $(COUNT) -timeout 1h' -run '$(RUN)' $(STRESS_PACKAGES)

FUZZTIME ?= 10s
.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME (10s)
	@go list -f '{{.ImportPath}} {{.Dir}}' ./... | while read -r package directory; do \
	  find "$$directory" -maxdepth 1 -name '*_test.go' -exec sed -nE 's/^func (Fuzz[A-Za-z0-9_]*)\(.*/\1/p' {} + | while read -r target; do \
	    echo "$$package $$target"; go test -vet=off -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 100x "$$package" || exit 1; done || exit 1; done

.PHONY: smoke diff
smoke: ## run the common client libraries against the broker
diff: ## compare Sluice's responses with Kafka's, field by field
smoke diff:
	@tools/parts/run $@

# Parts that run at once must find the binary current, or one would replace it while another starts it.
.PHONY: test-full
test-full: $(if $(PART),,build) ## run the parts in PART="a b", or the tier that a release needs, which resumes unless AGAIN=1 (root)
	@tools/parts/run $(or $(PART),--tier full)

.PHONY: sweep
sweep: build ## run the tier that is due once between releases; resumes unless AGAIN=1 (root, hours)
	@tools/parts/run --tier sweep

.PHONY: parts
parts: ## list the suites, proofs and benchmarks that PART can name, with their sizes and [settings]
	@tools/parts/run --list

.PHONY: perf
perf: ## build the load generator, compat-tests/bin/perf
	cd compat-tests && go build -o bin/perf ./perf

.PHONY: sizes
sizes: ## list the longest files and the packages with the most exports
	@echo "longest files"; git ls-files '*.go' | grep -v _test.go | xargs wc -l | grep -v ' total$$' | sort -rn | head -15
	@echo "exported names"; for d in $$(go list -f '{{.Dir}}' ./...); do echo "$$(go doc -short "$$d" 2>/dev/null | wc -l) $${d#$(CURDIR)/}"; done | sort -rn | head -10

# ---- generated files

.PHONY: docs
docs: ## regenerate the reference pages in docs/
	go run ./cmd/sluice docs apis > docs/reference/apis.md
	go run ./cmd/sluice docs config > docs/reference/configs.md
	go run ./cmd/sluice docs profiles > docs/reference/profiles.md
	go run ./cmd/sluice docs metrics > docs/reference/metrics.md
	go run ./cmd/sluice docs cli > docs/reference/commands.md
	go run ./cmd/sluice docs setup > docs/reference/setup.schema.json

.PHONY: compat-report
compat-report: ## regenerate docs/reference/compatibility.md and compat-tests/audit.md from the recorded outcomes
	cd compat-tests && go run ./suites report

.PHONY: console-types
console-types: ## regenerate the front end's types from the routes of /api/v1
	UPDATE_CONSOLE_TYPES=1 go test -vet=off -count=1 ./addon/console/tests -run TestConsoleTypes

SCREENSHOTS := live-light tour-dark columns-light stuck-light queue-dark schema-dark
.PHONY: console-screenshots
console-screenshots: build console-install ## retake the pictures in docs/guides/console.md
	cd compat-tests && SLUICE=$(CURDIR)/bin/sluice node console/screenshots.mjs ../docs/images $(SCREENSHOTS:%=^%)
	pngquant --force --nofs --strip --ext .png $(SCREENSHOTS:%=docs/images/%.png)

# ---- what the targets above, the parts and .ci/run install

.PHONY: system-packages console-install smoke-install release-source release-binary

# Each of these modules pins one tool. It is built for this machine.
TOOLS := $(addprefix bin/,actionlint cyclonedx-gomod golangci-lint govulncheck stress)
$(TOOLS): bin/%: tools/%/go.mod tools/%/go.sum
	GOOS= GOARCH= go -C tools/$* build -ldflags=-s -o ../../$@ tool
	@touch $@

# apt-get fails while another one downloads. sluicetest.Install takes the same lock.
APT_GET := flock --close "$${TMPDIR:-/tmp}/sluice-install-$$(id -u).lock" apt-get
APT_INSTALL := $(APT_GET) update -q && $(APT_GET) -o DPkg::Lock::Timeout=600 install -y -q --no-install-recommends
# COMMAND:PACKAGE
SYSTEM_PACKAGES := kcat:kcat unzip:unzip ip:iproute2 nft:nftables busybox:busybox-static nc.openbsd:netcat-openbsd shellcheck:shellcheck=0.9.*
system-packages:
	@missing=; for pair in $(SYSTEM_PACKAGES); do command -v $${pair%:*} > /dev/null || missing="$$missing $${pair#*:}"; done; \
	  [ -z "$$missing" ] || { $(APT_INSTALL) $$missing; }

console-install:
	command -v "$${CHROMIUM:-chromium}" > /dev/null || { $(APT_INSTALL) chromium fonts-inter; }
	cd compat-tests/console && npm install --no-package-lock --no-audit --no-fund --loglevel error

# The other clients are system packages, a part of Kafka, or installed by PART=rust.
smoke-install:
	cd compat-tests && go test -vet=off -count=1 -timeout 40m -v ./clients -run TestInstall -skip 'TestInstall/(kcat|java-tools|rdkafka)'

RELEASES := $(RELEASE)
# The directories are no targets, because a space in the home directory would break every use of make.
release-source:
	set -e; for release in $(RELEASES); do dir="$$RELEASE_PREFIX$$release"; \
	  if [ ! -d "$$dir" ]; then \
	    rm -rf "$$dir.tmp"; mkdir -p "$$dir.tmp"; git archive -o "$$dir.tar" $$release; \
	    tar -xf "$$dir.tar" -C "$$dir.tmp"; rm "$$dir.tar"; mv "$$dir.tmp" "$$dir"; \
	  fi; \
	  go -C "$$dir" list -deps ./... > /dev/null; \
	done

release-binary: release-source
	for release in $(RELEASES); do go -C "$$RELEASE_PREFIX$$release" build -ldflags=-s -o bin/sluice ./cmd/sluice || exit 1; done
