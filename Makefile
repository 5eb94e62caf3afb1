# Everything that people and CI run. `make help` lists it.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

# All that make starts compiles in one way, so that nothing is compiled twice. go test
# would also examine the dependencies each time; make lint examines our own code.
export CGO_ENABLED ?= 0
export GOFLAGS     += -vet=off
# The compiler collects its garbage less often: that takes a tenth of the time off a build.
export GOGC        ?= 300

GO      ?= go
OUT     := out
CLUSTER := $(GO) run ./hack/lab
# tool NAME is the path of a pinned tool; it is built when it is missing.
tool     = $$($(CLUSTER) tools $(1))

# Packages whose tests need a kernel with IPVS: they run in two guests.
KERNEL_PACKAGES_1 := ./internal/kernel ./internal/nftables/guard ./internal/nftables/lasthop
KERNEL_PACKAGES_2 := ./internal/health ./internal/kernel/kerneltest ./internal/programmer ./internal/l2/reachability ./internal/l2/announce ./internal/realserver ./internal/realserver/pods ./cmd/realserver ./test/modules
FUZZTIME ?= 10s

# The earliest version whose directors serve beside today's.
FROM ?= 00d803c
# The earliest version that serves Services of type LoadBalancer.
SERVICES_FROM ?= 0305ef6

E2E = $(GO) test -tags e2e -count=1 -parallel 3
# Parts can run at the same time, each in a lab with a name of its own.
LAB ?= e2e
# The parts of e2e-all, each on a cluster of its own, and the scenarios of each by words of
# their names. The part rest has all others.
PARTS         := network director pods routed services kube-proxy pairs rest segment update
PART_network  := undisturbed|what.other.clusters.have
PART_director := of.the.director.loses.nothing|gone.for.90.s|API.server.stopped|has.no.IPVS|leaves.the.pool
PART_pods     := ^pods$$
PART_routed   := ^routed.pods$$
PART_pairs    := several.groups|two.directors
ifneq ($(filter-out $(PARTS),$(PART)),)
  $(error PART=$(PART): there are $(PARTS))
endif

##@ Main
.PHONY: help
help: ## Show this help.
	@awk 'BEGIN {FS = ":.*## "} /^##@/ {printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: demo
demo: ## Show the classic set-up: forwarding, failures, takeovers. KEEP=1 leaves it up to look around.
	@$(GO) run ./hack/demo $(if $(KEEP),--keep)

.PHONY: demo-cluster
demo-cluster: ## Show the same on a Kubernetes cluster, with the chart and with pods. KEEP=1 keeps the cluster.
	@$(GO) run ./hack/demo/cluster $(if $(KEEP),--keep)

.PHONY: test
test: verify test-unit test-race test-api test-install test-programs test-kernel ## Run all tests that need no cluster, and verify. Builds and installs what is missing.
	@echo "All tests passed that need no cluster. make e2e runs the others."

.PHONY: e2e
e2e: ## Run the end-to-end tests on a cluster of their own. PRODUCT=DIR tests the product of another checkout.
	$(E2E) -timeout 60m ./test/e2e/... $(if $(PRODUCT),-args -product $(PRODUCT))

##@ Tests
.PHONY: test-unit
test-unit: ## Run the tests that need nothing but Go.
	$(GO) test -timeout 20m ./...

# Kubernetes' packages would take most of the time to compile for this, and are left out.
# One processor for each test: on more, Go 1.26's detector crashes when two goroutines of a
# testing/synctest bubble read timers that have fired (golang/go#78156). It compares what is
# ordered, not what runs at the same moment, so it still finds races. test-unit runs the same
# property tests with more values.
.PHONY: test-race
test-race: ## Look for data races in the packages that do the work.
	RAPID_CHECKS=20 CGO_ENABLED=1 $(GO) test -race -cpu 1 -timeout 20m ./internal/...

.PHONY: test-api
test-api: ## Run the tests that need an API server.
	KUBEBUILDER_ASSETS=$$($(CLUSTER) tools --assets) $(GO) test -tags envtest ./test/crd/... ./test/released/... ./controllers/...

.PHONY: test-install
test-install: ## Compare the chart, the kustomization, the image and the Dockerfile.
	HELM=$(call tool,helm) KUBECTL=$(call tool,kubectl) KUBEBUILDER_ASSETS=$$($(CLUSTER) tools --assets) $(GO) test -tags install,envtest ./test/install/...
	HELM=$(call tool,helm) $(GO) test -tags install ./test/released

.PHONY: test-compat
test-compat: ## Install the chart on the oldest supported Kubernetes with Helm 3 and 4. Needs micromamba, or the programs in COMPAT_BIN=DIR.
	@GO=$(GO) hack/compat.sh

.PHONY: test-programs
test-programs: ## Try health checks on programs of Debian: nginx, dnsmasq, exim, OpenSMTPD.
	$(GO) test -tags programs ./test/programs

.PHONY: test-kernel
test-kernel: ## Run the tests that need a kernel with IPVS, in two guests at once.
	@$(MAKE) -j2 --output-sync=target test-kernel-1 test-kernel-2

.PHONY: test-kernel-1 test-kernel-2
test-kernel-1 test-kernel-2: test-kernel-%:
	$(GO) run ./hack/kerneltest $(if $(KERNEL),-kernel $(KERNEL)) -timeout 50m $(KERNEL_PACKAGES_$*)

.PHONY: test-new-kernel
test-new-kernel: ## Run the tests of test-kernel with Debian's newest kernel.
	@$(MAKE) test-kernel KERNEL=new

.PHONY: test-segment
test-segment: ## Run seven directors on one segment, in a guest with two CPUs: on one they have too little to take over early.
	$(GO) run ./hack/kerneltest -cpus 2 -timeout 50m ./test/segment

.PHONY: e2e-all
e2e-all: $(if $(PART),e2e-$(PART),$(PARTS:%=e2e-%)) ## Run all end-to-end tests, those too that take long. PART=network, director, pods, routed, services, kube-proxy, pairs, segment, update or rest runs a part.

.PHONY: $(PARTS:%=e2e-%)
e2e-network e2e-director e2e-pods e2e-pairs: e2e-%:
	$(E2E) -timeout 60m -run 'TestE2E/($(PART_$*))' ./test/e2e -args -lab $(LAB) -all -pods bridge
e2e-routed:
	$(E2E) -timeout 60m -run 'TestE2E/($(PART_routed)|uninstallation)' -skip 'TestE2E/.*/Service' ./test/e2e -args -lab $(LAB) -all -pods routed
e2e-services:
	$(E2E) -timeout 60m -run 'TestE2E/($(PART_routed))/Service' ./test/e2e -args -lab $(LAB) -all -pods routed
e2e-kube-proxy:
	$(E2E) -timeout 30m -run TestKubeProxy ./test/e2e -args -lab $(LAB) -compared-pods routed
	$(E2E) -timeout 30m -run TestKubeProxy ./test/e2e -args -lab $(LAB) -compared-pods bridge
e2e-rest:
	$(E2E) -timeout 60m -run TestE2E -skip 'TestE2E/($(PART_network)|$(PART_director)|$(PART_pods)|$(PART_routed)|$(PART_pairs))' ./test/e2e -args -lab $(LAB) -all -pods bridge
e2e-segment: test-segment
e2e-update: ## Update from an earlier version (FROM) under load.
	rm -rf out/from && mkdir -p out/from && git archive $(FROM) | tar -x -C out/from
	$(E2E) -timeout 60m -run 'TestE2E/an.update' ./test/e2e -args -lab $(LAB) -from out/from
	rm -rf out/from && mkdir -p out/from && git archive $(SERVICES_FROM) | tar -x -C out/from
	$(E2E) -timeout 30m -run TestKubeProxy ./test/e2e -args -lab $(LAB) -from out/from

.PHONY: e2e-kubernetes
e2e-kubernetes: ## Run Kubernetes' own specs of load balancers, and write their list into docs/conformance.md.
	@$(GO) run ./hack/specs --docs docs/conformance.md

.PHONY: bench-takeover
bench-takeover: ## Compare takeovers with keepalived's, about an hour, and with MetalLB's, 20 minutes more; goes on where it was interrupted. FOR=35m takes less time for keepalived, FRESH=1 begins anew.
	@$(GO) run ./hack/bench/takeover --docs docs/benchmarks.md $(if $(FOR),--for $(FOR)) $(if $(FRESH),--fresh)
	@$(GO) run ./hack/bench/services --docs docs/benchmarks.md

.PHONY: bench-scale
bench-scale: ## Measure directors with up to 10,000 virtual servers, about 50 minutes; goes on where it was interrupted. FRESH=1 begins anew.
	@$(GO) run ./hack/bench/scale --docs docs/benchmarks.md $(if $(FRESH),--fresh)

.PHONY: bench-checks
bench-checks: ## Compare the processor time of 5,000 health checks a minute with keepalived's, in 4 minutes.
	@$(GO) run ./hack/bench/scale --checks --docs docs/benchmarks.md

.PHONY: fuzz
fuzz: ## Fuzz each decoder and parser for FUZZTIME.
	@for pkg in $$(grep -rl '^func Fuzz' --include='*_test.go' internal | xargs -n1 dirname | sort -u); do \
	  for target in $$($(GO) test -list '^Fuzz' ./$$pkg | grep ^Fuzz); do \
	    echo "== $$pkg $$target"; $(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) ./$$pkg; done; done

##@ Checks
.PHONY: verify
verify: ## Generate everything, lint, and fail on any difference or untracked file.
	@before=$$(git status --porcelain); $(MAKE) generate lint; after=$$(git status --porcelain); \
	if [[ "$$before" != "$$after" || ( -n "$${CI:-}" && -n "$$after" ) ]]; then \
	  echo "make generate changed the tree, or it holds files that git does not know:"; git status --short; git --no-pager diff | head -50; exit 1; fi
	$(GO) mod tidy -diff
	GOOS=darwin $(GO) build ./api/... ./internal/plan ./internal/netstate ./internal/health ./internal/conditions

.PHONY: generate
generate: ## Generate deep copies, CRDs and the chart's copies of them.
	$(call tool,controller-gen) object paths=./api/...
	$(call tool,controller-gen) crd paths=./api/... output:crd:dir=config/crd
	cp config/crd/lvs-operator.io_*.yaml charts/lvs-operator/crds/
	$(GO) run ./hack/apidocs

.PHONY: lint
lint: ## Run the linters.
	$(call tool,golangci-lint-kube-api-linter) run ./...

.PHONY: fmt
fmt: ## Format the code.
	$(call tool,golangci-lint-kube-api-linter) fmt ./...

##@ Lab
.PHONY: lab
lab: ## Bring up a cluster with 2 directors and 1 worker.
	$(CLUSTER) up --directors 2 --workers 1

.PHONY: lab-down
lab-down: ## Take the lab down.
	$(CLUSTER) down

##@ Build
.PHONY: build
build: ## Build the programs into out/bin.
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o $(OUT)/bin/ ./cmd/...

.PHONY: image
image: ## Build the image as out/image.tar.
	$(GO) run ./hack/image -o $(OUT)/image.tar
