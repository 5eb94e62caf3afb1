# `make help` lists the main targets, and `make help-all` lists all. CI runs .ci/run.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

# All targets use the same compiler flags, so that nothing is compiled twice. go test would vet
# the dependencies on each run; make lint vets our own code. Only a debugger needs DWARF, and
# generating it takes a tenth of the compiler's time.
export CGO_ENABLED ?= 0
export GOFLAGS     += -vet=off -gcflags=all=-dwarf=false
# Less frequent garbage collection makes a build about 10% faster.
export GOGC        ?= 300
# The kernel of all guests: 6.1, 6.12 or new. The default is that of the host's Debian release.
export LVS_KERNEL  := $(KERNEL)
# KUBERNETES=pinned builds the newest Kubernetes from source. The default is a prebuilt one.
export LVS_KUBERNETES := $(KUBERNETES)
# STORE=kine gives the rig kine with SQLite, the default store of K3s, instead of etcd.
export LVS_STORE := $(STORE)
# ARCH=arm64 selects the guests of these targets.
test-kernel test-rig: export LVS_ARCH := $(ARCH)

GO      ?= go
OUT     := out
RELEASE  = $(abspath $(OUT)/release/$(VERSION))
CLUSTER := $(GO) run ./hack/lab
# tool NAME is the path of a pinned tool; it is built when it is missing.
tool     = $$($(GO) run ./hack/tool $(1))

IS_LINUX := $(filter Linux,$(shell uname -s))
# Packages that also compile on macOS, with their tests.
PORTABLE_PACKAGES := ./api/... ./cmd/kubectl-lvs/... ./cmd/manager/... ./controllers/... \
  $(addprefix ./internal/,cilium conditions election/... health ipam netstate plan/... removal telemetry/...) \
  $(addprefix ./hack/,apidocs bench/chart image/... manifests refdocs tool typecheck) ./test/architecture ./test/docs ./test/goldenplans
# Packages whose tests need a kernel with IPVS: they run in two guests.
KERNEL_PACKAGES_1 := ./internal/kernel ./internal/kernel/loopback ./internal/kernel/netdev ./internal/kernel/routetable ./internal/nftables/failstatic ./internal/nftables/guard ./internal/nftables/lasthop ./internal/flowcache/reconciler ./internal/telemetry/capture
KERNEL_PACKAGES_2 := ./internal/director/evidence/hosts/probe ./internal/director/evidence/vipcheck ./internal/health ./internal/kernel/kerneltest ./internal/programmer ./internal/l2/vipprobe ./internal/l2/announce ./internal/realserver ./internal/agent/pods ./cmd/realserver/app ./test/rulesets ./test/modules
# test/modules needs a guest of its own.
SHARED_GUEST_PACKAGES := $(filter-out ./test/modules,$(KERNEL_PACKAGES_1) $(KERNEL_PACKAGES_2))
# WITHOUT_CLIENT lists the packages whose tests do not depend on a Kubernetes client.
WITHOUT_CLIENT = $(GO) list -test -f '{{.ImportPath}} {{.Deps}}' ./... | awk '!/client-go\/rest[] ]/ && sub(/\.test$$/, "", $$1) {print $$1}'
CHECK_BPF = $(GO) test -tags programs -count=1 ./internal/flowcache/program -run TestObjectMatchesSource
# Only the command line sets the tag of make image. Many scripts export this name for other images.
TAG :=
FUZZTIME ?= 10s
# The path at which the site is served, and the repository to which it links.
SITE_BASE ?= /lvs-operator/
SITE_REPOSITORY = $(or $(SOURCE_URL),https://github.com/lvs-operator/lvs-operator)

# The commit of the last release, 0.9.0. Tests upgrade from it and roll back to it.
RELEASED = fe7c35fd

E2E = $(GO) test -tags e2e -count=1 -parallel 3
# Parts can run at the same time, each in a lab with a name of its own.
LAB ?= e2e
LAB_FLAGS = -lab $(LAB) $(if $(SLOWDOWN),-slowdown $(SLOWDOWN)) $(if $(FLOW_CACHE),-flow-cache)
# lab_timeout MINUTES grows with SLOWDOWN, like the timeouts inside the tests.
lab_timeout = -timeout $$(($(1) * $(or $(SLOWDOWN),1)))m
PLUGIN_FLAGS = $(LAB_FLAGS) -product '$(PRODUCT)' $(if $(DEFAULT_VALUES),-default-values)
RIG = $(GO) test -tags rig -count=1 -parallel 3
# In virtual time, a timeout also counts the idle time that the guest skips. All scenarios take over 5 such hours.
VIRTUAL_TIMEOUT = 10h
NATIVE = $(RIG) -timeout 3h -v ./test/native
NATIVE_FLAGS = $(if $(PRODUCT),-product $(abspath $(PRODUCT))) $(if $(PROFILES),-profiles $(abspath $(PROFILES)))
# A run with options does not replace the published table.
NATIVE_BENCH = -args -all $(NATIVE_FLAGS) $(if $(PRODUCT)$(PROFILES)$(SIZES)$(CUTS),,-docs $(abspath docs/dev/benchmarks.md))
# BASELINE=COMMIT adds that version to a native benchmark, which then only prints its table.
CHECKOUT_BASELINE = $(if $(BASELINE),$(call checkout,$(BASELINE)))
BASELINE_FLAG = $(if $(BASELINE),--baseline $(abspath out/baseline))
# lifecycle TEST runs one part of the lifecycle suite.
lifecycle = cd test/robustness/lifecycle && $(RIG) -timeout 0 -v -run '^$(1)$$' -args -seed $(or $(SEED),1) -for $(or $(FOR),10m) -events '$(EVENTS)' \
  -compare=$(or $(COMPARE),true) $(if $(FLOW_CACHE),-flow-cache) $(if $(LOGS),-logs) $(if $(PRODUCT),-product $(abspath $(PRODUCT)))
# checkout COMMIT clones a commit of this repository as out/baseline.
checkout = rm -rf out/baseline && git clone -qn . out/baseline && git -C out/baseline checkout -q $(1)
# export_released DIR replaces a directory with the source of the last release.
export_released = rm -rf $(1) && mkdir -p $(1) && git archive $(RELEASED) | tar -x -C $(1)
# The parts of e2e-all. The part rig needs no cluster. Each of the others runs on a cluster of its
# own, and selects groups of TestE2E. The part rest has all remaining groups.
PARTS         := rig network pods routed services egress kube-proxy drain rest update tutorials kubeadm cilium calico
PART_network  := ^(serving|pair)$$
PART_pods     := ^pods$$
PART_routed   := ^routed-pods$$
ifneq ($(filter-out $(PARTS),$(PART)),)
  $(error PART=$(PART): there are $(PARTS))
endif

LIST_TARGETS = awk 'BEGIN {FS = ":.*\#\# "} /^\#\#@/ {printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*\#\# / {printf "  %-22s %s\n", $$1, $$2}'

##@ Main
.PHONY: help help-all
help: ## Show the main targets.
	@sed '/^##@ Tests/,$$d' Makefile | $(LIST_TARGETS)
help-all: ## Show all targets: single kinds of tests, benchmarks, checks, the lab and builds.
	@$(LIST_TARGETS) Makefile

.PHONY: demo
demo: ## Show forwarding, failures and takeovers in one virtual machine. KEEP=1 keeps it running.
	@hack/on-debian.sh demo-native

.PHONY: demo-native
demo-native:
	@hack/progress.sh "compiling the demo" $(GO) run ./hack/demo/prepare \
	  $(GO) list -export -f "{{/* It compiles without linking. */}}" ./hack/demo ./cmd/director ./cmd/realserver
	@$(GO) run ./hack/demo $(if $(KEEP),--keep)

.PHONY: demo-cluster
demo-cluster: ## Show the same on a Kubernetes cluster, with the chart and with pods. KEEP=1 keeps the cluster.
	@$(GO) run ./hack/demo/cluster $(if $(KEEP),--keep)

.PHONY: test
test: ## Run the quick tests, also with an API server and real IPVS. Builds and installs missing tools.
	@hack/on-debian.sh test-native

.PHONY: test-native
test-native:
	@GO=$(GO) hack/test.sh quick $(SHARED_GUEST_PACKAGES)

.PHONY: e2e
e2e: test-rig ## Run the short end-to-end tests, on the rig and on a cluster. PRODUCT=DIR tests the product of another checkout. SKIP=PATTERN omits tests.
	@$(MAKE) robustness FOR=3m
	@$(MAKE) test-cluster

.PHONY: verify
verify: ## Generate everything, lint, and fail on any difference or untracked file.
	@before=$$(git status --porcelain); $(MAKE) generate lint; after=$$(git status --porcelain); \
	if [[ "$$before" != "$$after" || ( -n "$${CI:-}" && -n "$$after" ) ]]; then \
	  echo "make generate changed the tree, or it holds untracked files:"; git status --short; git --no-pager diff | head -50; exit 1; fi
	$(GO) mod tidy -diff
	$(if $(shell grep -sx ID=debian /etc/os-release),$(CHECK_BPF),@echo "The object file of the flow cache was not checked: that needs Debian.")
	GOOS=linux $(GO) build -tags noagent -o /dev/null ./cmd/realserver
	$(GO) run ./hack/typecheck darwin $(PORTABLE_PACKAGES)

.PHONY: image
image: ## Build the image for amd64 and arm64 as out/image, and for this host as out/image.tar. ARCH=amd64 builds only one, and TAG=v1 replaces the tag dev.
	rm -rf $(OUT)/image
	@hack/progress.sh image $(GO) run ./hack/image -o $(OUT)/image.tar -layout $(OUT)/image $(if $(ARCH),-arch $(ARCH) -layout-arch $(ARCH)) \
	  $(if $(TAG),-tag 'lvs-operator.local/lvs-operator:$(TAG)')

##@ Tests
.PHONY: test-slow
test-slow: ## Run the tests that make test omits, and the property tests with more cases.
	@$(MAKE) -j1 --keep-going test-long test-properties

.PHONY: test-long
test-long: ## Run the tests that make test omits.
	@GO=$(GO) hack/test.sh long $(SHARED_GUEST_PACKAGES)

.PHONY: test-properties
test-properties: ## Run the property tests with 100 cases instead of the 10 of make test.
	@GO=$(GO) hack/test.sh properties ./internal/kernel/kerneltest ./test/rulesets

.PHONY: test-unit
test-unit: ## Run the tests that need nothing but Go. On macOS, it omits the packages that need Linux.
	$(GO) test -timeout 20m $(if $(IS_LINUX),./...,$(PORTABLE_PACKAGES))

# Packages with a Kubernetes client are left out, because compiling it again would take most of the time.
# With more than one CPU, Go's race detector crashes when two goroutines of a testing/synctest
# bubble read expired timers (golang/go#78156). The detector checks ordering, not simultaneity, so
# it still finds races. test-unit runs the same property tests with more values.
.PHONY: test-race
test-race: ## Run the tests that need no Kubernetes client with the race detector. PACKAGES=./controllers/... selects others.
	@command -v gcc >/dev/null || $(CLUSTER) install-gcc
	RAPID_CHECKS=5 CGO_ENABLED=1 $(GO) test -race -cpu 1 -timeout 20m $(or $(PACKAGES),$$($(WITHOUT_CLIENT)))

.PHONY: test-partitions
test-partitions: ## Run the election through every partition of a small site, in a simulation. SEED=2 changes its latencies.
	$(GO) test -count=1 -timeout 60m ./internal/election -run 'TestPartitions$$' -all-partitions -partition-seed $(or $(SEED),1)

.PHONY: test-simulation
test-simulation: ## Run scenarios and random faults on a simulated pool: SEEDS=20, or FOR=2m of wall time. SEED=7 or REPLAY=FILE runs only that schedule.
	cd test/simulation && $(GO) test -count=1 -timeout 0 $(if $(SEED)$(REPLAY),-run '^TestSchedules$$') -args -seed $(or $(SEED),1) \
	  -seeds $(or $(SEEDS),$(if $(SEED)$(REPLAY),1,20)) -for $(or $(FOR),0) $(if $(REPLAY),-replay '$(abspath $(REPLAY))')

.PHONY: test-api
test-api: ## Run the tests that need an API server.
	assets=$(call tool,--assets); KUBEBUILDER_ASSETS=$$assets $(GO) test -tags envtest ./test/crd/... ./test/released/... ./test/docs ./controllers/...

.PHONY: test-install
test-install: ## Compare the chart, the kustomization, the image and the Dockerfile.
	assets=$(call tool,--assets); HELM=$(call tool,--helm) KUBECTL=$$assets/kubectl KUBEBUILDER_ASSETS=$$assets $(GO) test -timeout 30m -tags install,envtest ./test/install/...
	HELM=$(call tool,--helm) $(GO) test -tags install ./test/released

.PHONY: test-compat
test-compat: ## Install the chart on the oldest supported Kubernetes with Helm 3 and 4. Needs micromamba, or the programs in COMPAT_BIN=DIR.
	@GO=$(GO) hack/compat.sh

.PHONY: test-compat-quick
test-compat-quick: ## Run the quick tests of test-compat, with Helm 3.
	@GO=$(GO) hack/compat.sh quick

.PHONY: test-gitops
test-gitops: ## Follow the GitOps guide with real Argo CD, and replay Flux and K3s. COMPAT_BIN works as for test-compat, and PRODUCT as for e2e.
	@GO=$(GO) hack/gitops.sh $(if $(PRODUCT),-product $(abspath $(PRODUCT)))

.PHONY: test-programs
test-programs: ## Test against programs from Debian: health checks with real servers, alerts with promtool, the dashboard with Chromium.
	$(GO) test -tags programs ./test/programs ./test/monitoring ./cmd/kubectl-lvs/dashboard

.PHONY: test-site
test-site: site ## Build the site, and test its links, diagrams, layout and search in Chromium.
	$(GO) test -tags site -count=1 ./test/site -args -site $(abspath $(OUT)/site) -base '$(SITE_BASE)' -repository '$(SITE_REPOSITORY)'

.PHONY: test-kernel
test-kernel: ## Run the tests that need a kernel with IPVS, in two guests at once. ARCH=arm64 emulates that architecture, also for test-rig.
	@$(MAKE) -j2 --output-sync=target test-kernel-1 test-kernel-2

.PHONY: test-kernel-1 test-kernel-2
test-kernel-1 test-kernel-2: test-kernel-%:
	$(GO) run ./hack/kerneltest -timeout 50m $(KERNEL_PACKAGES_$*)

.PHONY: test-new-kernel
test-new-kernel: ## Run the tests of test-kernel with Debian's newest kernel.
	@$(MAKE) test-kernel KERNEL=new

.PHONY: test-rig
test-rig: ## Run the short scenarios with real directors in one guest. RUN=PATTERN selects tests, long ones too, and SKIP=PATTERN omits some. KERNEL=6.1, 6.12 or new selects the kernel, and STORE=kine replaces etcd. FLOW_CACHE=1 enables the cache, also for robustness. VIRTUAL_TIME=1 keeps a slow host from starving the guest.
	$(RIG) -timeout $(if $(VIRTUAL_TIME),$(VIRTUAL_TIMEOUT),40m) $(if $(RUN),-v -run '$(RUN)') $(if $(SKIP),-skip '$(SKIP)') ./test/rig -args $(if $(RUN),-all) \
	  $(if $(FLOW_CACHE),-flow-cache) $(if $(VIRTUAL_TIME),-virtual-time) $(if $(PRODUCT),-product $(abspath $(PRODUCT)))

# A guest in virtual time uses one core. Each half skips the tests of the other.
.PHONY: test-rig-virtual test-rig-half-1 test-rig-half-2
test-rig-virtual: ## Run the short scenarios of test-rig in virtual time, in two guests at once.
	@$(MAKE) -j2 --output-sync=target test-rig-half-1 test-rig-half-2
test-rig-half-1:
	$(RIG) -timeout $(VIRTUAL_TIMEOUT) -skip '^Test[^A-L]' ./test/rig -args -virtual-time
test-rig-half-2:
	$(RIG) -timeout $(VIRTUAL_TIMEOUT) -skip '^Test[A-L]' ./test/rig -args -virtual-time

.PHONY: test-rig-all rig-releases
test-rig-all: rig-releases ## Run all scenarios of the rig in virtual time, except those that have passed with the same programs and tests. RUN=PATTERN selects scenarios, FOR=30m starts none after that time, GUESTS=2 run at once, SILENCE=30m ends one that prints nothing, and RESULTS=DIR keeps results and logs. KERNEL, STORE, FLOW_CACHE and PRODUCT work as for test-rig.
	$(GO) build -buildvcs=false -o $(OUT)/rigall ./hack/rigall
	exec $(OUT)/rigall -run '$(RUN)' $(if $(FOR),-for $(FOR)) $(if $(GUESTS),-guests $(GUESTS)) $(if $(SILENCE),-silence $(SILENCE)) \
	  $(if $(RESULTS),-results '$(RESULTS)') -- -previous $(abspath out/previous/bin) $(if $(FLOW_CACHE),-flow-cache) $(if $(PRODUCT),-product $(abspath $(PRODUCT)))
# Some scenarios run the programs of the last release.
rig-releases:
	$(call export_released,out/previous)
	$(GO) -C out/previous build -buildvcs=false -o bin/ ./cmd/director ./cmd/manager ./cmd/realserver

.PHONY: test-rig-ci test-rig-ci-1 test-rig-ci-2
test-rig-ci: ## Run one scenario of test-rig-virtual for each main feature. test/rig/ci.txt lists them.
	@$(MAKE) -j3 --output-sync=target test-rig-ci-1 test-rig-ci-2 test-rig-ci-3
test-rig-ci-3: LONG = -all
# The timeout counts virtual time, which passes about four times as fast as real time.
test-rig-ci-1 test-rig-ci-2 test-rig-ci-3: test-rig-ci-%:
	$(RIG) -timeout 80m -run "^($$(awk '$$1 == $* {print $$2}' test/rig/ci.txt | paste -sd'|'))\$$" ./test/rig -args -virtual-time $(LONG)

.PHONY: test-busy
test-busy: ## Remove servers whose clients send every millisecond, on a rig with precise timers. RUN and PRODUCT work as for test-rig.
	$(RIG) -timeout $(VIRTUAL_TIMEOUT) -v -run '$(RUN)' ./test/busy -args $(if $(PRODUCT),-product $(abspath $(PRODUCT)))

.PHONY: test-counts
test-counts: ## Compare the frames, API writes, watch traffic and memory of two simulated clusters, without emulation. PRODUCT works as for e2e.
	$(NATIVE) -skip '^Test(Bench|Soak)' -args $(NATIVE_FLAGS)

.PHONY: test-soak test-soak-native test-soak-guest
test-soak: test-soak-native test-soak-guest ## Check that nothing grows with replaced objects, traffic and takeovers. ROUNDS=20 replaces more objects, and PROFILES=DIR keeps their heap profiles. PRODUCT works as for e2e.
test-soak-native:
	$(NATIVE) -run '^TestSoak$$' -args $(NATIVE_FLAGS) $(if $(ROUNDS),-rounds $(ROUNDS))
test-soak-guest:
	$(RIG) -timeout $(VIRTUAL_TIMEOUT) -v ./test/soak -args $(if $(PRODUCT),-product $(abspath $(PRODUCT)))

.PHONY: test-host-ports
test-host-ports: ## Compare the host port conflicts of check and why with the real portmap plugin and kube-proxy, without emulation.
	$(RIG) -timeout 20m -v ./test/native/portmap

.PHONY: test-smoke
test-smoke: ## Follow the README on two real kubelets: install, serve a Service through a power cut, and uninstall.
	$(E2E) $(call lab_timeout,30) -v -run TestSmoke ./test/e2e -args $(LAB_FLAGS) -product '$(PRODUCT)'

.PHONY: test-cluster
test-cluster: ## Run the short end-to-end tests that need a cluster. PRODUCT and SKIP work as for e2e.
	$(E2E) -timeout 60m $(if $(SKIP),-skip '$(SKIP)') ./test/e2e/... $(if $(PRODUCT),-args -product $(PRODUCT))

.PHONY: robustness
robustness: ## Inject random faults on the rig: SEED=1 FOR=10m. SITE=bond,firewall overrides the seed's site, RACKS=1 uses two racks, REPLAY=FILE runs a saved schedule, SHRINK=1 cuts a failing one down, LOGS=1 prints all logs.
	cd test/robustness && $(RIG) -timeout 0 -v -args -seed $(or $(SEED),1) -for $(or $(FOR),10m) -replay '$(abspath $(REPLAY))' \
	  $(if $(FLOW_CACHE),-flow-cache) $(if $(SITE),-site $(SITE)) $(if $(RACKS),-racks) $(if $(SHRINK),-shrink) $(if $(LOGS),-logs) $(if $(PRODUCT),-product $(abspath $(PRODUCT)))

.PHONY: robustness-lifecycle
robustness-lifecycle: ## Replace pods, nodes, objects and etcd under traffic on the rig: SEED=1 FOR=10m. EVENTS=move-pod,reboot-node selects events, COMPARE=false omits the comparison of kernels, STORE=kine replaces etcd, LOGS=1 prints all logs.
	$(call lifecycle,TestLifecycle)

.PHONY: robustness-twins
robustness-twins: ## Compare Services with twins that the real kube-proxy serves, while their pods change. It has the options of robustness-lifecycle.
	$(call lifecycle,TestTwins)

.PHONY: robustness-egress
robustness-egress: ## Take egress clients and SIPp through rollouts, reboots and outages. It has the options of robustness-lifecycle.
	$(call lifecycle,Test(Egress|SIPp))

.PHONY: e2e-all
e2e-all: $(addprefix e2e-,$(or $(PART),$(filter-out $(if $(CALICO),,calico),$(PARTS)))) ## Run all end-to-end tests, including the long ones. PART=rig, network, pods, routed, services, egress, kube-proxy, drain, rest, update, tutorials, kubeadm, cilium or calico runs one part. SLOWDOWN=3 slows the clocks of emulated nodes.
	@$(if $(PART)$(CALICO),true,echo "The part calico did not run: it needs CALICO=CHECKOUT.")

.PHONY: $(PARTS:%=e2e-%) e2e-rollback
e2e-rig:
ifneq ($(VIRTUAL_TIME),)
	$(MAKE) test-rig-all RUN= FOR= FLOW_CACHE= PRODUCT=
else
	$(MAKE) rig-releases
	$(RIG) -timeout 150m ./test/rig -args -all -previous $(abspath out/previous/bin)
endif
	$(MAKE) test-busy RUN= PRODUCT=
	$(MAKE) robustness FOR=3m
	$(MAKE) robustness REPLAY=test/robustness/testdata
	$(MAKE) robustness-lifecycle
	$(MAKE) robustness-twins
	$(MAKE) robustness-twins SEED=5
	$(MAKE) robustness-egress
e2e-network e2e-pods: e2e-%:
	$(E2E) $(call lab_timeout,60) -run 'TestE2E/($(PART_$*))' ./test/e2e -args $(LAB_FLAGS) -all -pods bridge
e2e-routed:
	$(E2E) $(call lab_timeout,60) -run 'TestE2E/($(PART_routed)|^uninstall$$)' -skip 'TestE2E/.*/(Service|behind_a_router)' ./test/e2e -args $(LAB_FLAGS) -all -pods routed $(if $(ROLL_RATE),-roll-rate $(ROLL_RATE))
	$(E2E) $(call lab_timeout,30) -run 'TestE2E/$(PART_routed)/behind_a_router' ./test/e2e -args $(LAB_FLAGS) -all -pods routed -separate-management
e2e-services:
	$(E2E) $(call lab_timeout,60) -run 'TestE2E/($(PART_routed))/Service' ./test/e2e -args $(LAB_FLAGS) -all -pods routed
e2e-egress:
	$(E2E) $(call lab_timeout,40) -v -run TestEgress ./test/e2e -args $(LAB_FLAGS)
e2e-kube-proxy:
	$(E2E) $(call lab_timeout,30) -run TestKubeProxy ./test/e2e -args $(LAB_FLAGS) -compared-pods routed
	$(E2E) $(call lab_timeout,30) -run TestKubeProxy ./test/e2e -args $(LAB_FLAGS) -compared-pods bridge
e2e-drain:
	$(E2E) $(call lab_timeout,30) -v -run TestDrain ./test/e2e -args $(LAB_FLAGS) -all -product '$(PRODUCT)' $(if $(WITHOUT_DRAIN_DELAY),-without-drain-delay)
e2e-rest: test-smoke
	$(E2E) $(call lab_timeout,30) -v -run TestWrongImage ./test/e2e -args $(LAB_FLAGS) -product '$(PRODUCT)'
	$(E2E) $(call lab_timeout,30) -v -run TestWithoutIPv6 ./test/e2e -args $(LAB_FLAGS) -product '$(PRODUCT)'
	$(E2E) $(call lab_timeout,60) -run TestE2E -skip 'TestE2E/($(PART_network)|$(PART_pods)|$(PART_routed))' ./test/e2e -args $(LAB_FLAGS) -all -pods bridge
e2e-tutorials:
	$(E2E) $(call lab_timeout,60) -v -run 'TestTutorial$(RUN)' ./test/e2e -args $(LAB_FLAGS) -tutorials
e2e-kubeadm:
	$(E2E) -timeout 90m -v ./test/kubeadm
e2e-cilium:
	$(E2E) -tags e2e,plugins $(call lab_timeout,90) -v -run TestCilium ./test/e2e -args $(PLUGIN_FLAGS)
e2e-calico:
	$(E2E) -tags e2e,plugins $(call lab_timeout,60) -v -run TestCalico ./test/e2e -args $(PLUGIN_FLAGS) -calico '$(abspath $(CALICO))'
e2e-rollback:
	$(call export_released,out/from)
	$(E2E) -tags e2e,rollback $(call lab_timeout,60) -v -run 'TestRollback/$(filter lone pair,$(RUN))' ./test/e2e -args $(LAB_FLAGS) -from out/from
e2e-update: e2e-rollback ## Upgrade from the last release and roll back to it, under load.
	$(E2E) $(call lab_timeout,60) -run 'TestE2E/^update$$' ./test/e2e -args $(LAB_FLAGS) -from out/from

.PHONY: test-release
test-release: ## Install the files of make release VERSION=... as a user would, also on a cluster, and compare a second build.
	@test -f $(RELEASE)/checksums.txt || { echo "Run make release VERSION=vX.Y.Z first, and pass the same VERSION."; exit 2; }
	$(GO) test -tags release -count=1 -timeout 60m ./test/artifacts -args -release $(RELEASE)
	$(GO) test -tags e2e,release -count=1 $(call lab_timeout,30) -run TestRelease ./test/e2e -args $(LAB_FLAGS) -release $(RELEASE)

# The specs must have the version of the cluster.
.PHONY: e2e-kubernetes
e2e-kubernetes: ## Run the load balancer specs of Kubernetes, and write the results to docs/dev/conformance.md.
	@LVS_KUBERNETES=pinned $(GO) run ./hack/conformance --docs docs/dev/conformance.md

.PHONY: bench-datapath
bench-datapath: ## Compare the cost per packet and connection with bare IPVS, keepalived, kube-proxy and HAProxy.
	@$(GO) run ./hack/bench/datapath
	@$(GO) run ./hack/bench/datapath --docs docs/dev/benchmarks.md --egress

.PHONY: bench-http
bench-http: ## Compare the cost per HTTP request with the same load balancers, using nginx and wrk. PATHS=node-standby,proxy selects rows, and BASELINE=COMMIT measures that version first. Both only print.
	@$(CHECKOUT_BASELINE)
	@$(GO) run ./hack/bench/datapath --http --rounds $(or $(ROUNDS),1) $(BASELINE_FLAG) $(if $(PATHS),--paths $(PATHS)) $(if $(BASELINE)$(PATHS),,--docs docs/dev/benchmarks.md)

.PHONY: bench-source-ranges
bench-source-ranges: ## Print the cost per packet and connection with 1 and 255 source ranges. BASELINE=COMMIT measures that version first.
	@$(CHECKOUT_BASELINE)
	@$(GO) run ./hack/bench/datapath --source-ranges $(BASELINE_FLAG)

.PHONY: bench-links
bench-links: ## Compare the goodput of one VIP over full links with kube-proxy's and HAProxy's. With PRODUCT=DIR or QUEUE=200ms, it only prints its tables.
	$(RIG) -timeout $(VIRTUAL_TIMEOUT) -v -run TestBenchLinks ./test/robustness/lifecycle -args -all $(if $(QUEUE),-link-queue $(QUEUE)) \
	  $(if $(PRODUCT),-product $(abspath $(PRODUCT))) | $(GO) run ./hack/bench/links $(if $(PRODUCT)$(QUEUE),,--docs docs/dev/benchmarks.md)

.PHONY: bench-connections
bench-connections: ## Measure memory, sync, a takeover, a scrape and a pod change with 100,000 and 1,000,000 connections.
	$(RIG) -timeout 60m -v -run TestManyConnections ./test/rig -args -all -virtual-time -entries 1000000

.PHONY: bench-transfer
bench-transfer: ## Measure the transfer of connections to a director that returns, and compare a rolling reboot with keepalived's.
	LVS_KERNEL=6.1 $(RIG) -timeout $(VIRTUAL_TIMEOUT) -v -run 'TestRollingReboot|TestTransferCost' ./test/rig -args -all -virtual-time -transfer-entries 10000,50000
	LVS_KERNEL=new $(RIG) -timeout $(VIRTUAL_TIMEOUT) -v -run TestTransferCost ./test/rig -args -all -virtual-time -transfer-entries 500000

.PHONY: bench-takeover-native
bench-takeover-native: BASELINE ?= $(if $(findstring Versions,$(RUN)),$(RELEASED))
bench-takeover-native: ## Time takeovers beside keepalived's, without emulation (45 minutes). CUTS=20 shortens that. RUN=Defaults, Settings, Conditions, ManyVIPs or False selects a table; Versions compares with BASELINE, or else the last release.
	@$(CHECKOUT_BASELINE)
	@$(NATIVE) -run 'TestBenchTakeover($(RUN))' $(NATIVE_BENCH) $(BASELINE_FLAG) $(if $(CUTS),-cuts $(CUTS))

.PHONY: bench-takeover
bench-takeover: bench-takeover-native ## Compare takeovers with keepalived's (an hour) and MetalLB's (25 minutes). Resumes an interrupted run. FOR=35m limits the keepalived part, FRESH=1 starts over.
	@$(GO) run ./hack/bench/takeover --again --docs docs/dev/benchmarks.md $(if $(FOR),--for $(FOR)) $(if $(FRESH),--fresh)
	@$(GO) run ./hack/bench/services --docs docs/dev/benchmarks.md

.PHONY: bench-failover
bench-failover: ## Compare with keepalived and HAProxy for how long connections fail when one of three nodes dies. With an option, it only prints its table: BASELINE=COMMIT adds that version, RUN=pods or api/defaults selects a part, and ROUNDS=1 is quicker.
	@$(CHECKOUT_BASELINE)
	@$(if $(BASELINE),$(GO) -C out/baseline build -buildvcs=false -o bin/ ./cmd/director ./cmd/realserver)
	@$(RIG) -timeout $(VIRTUAL_TIMEOUT) -v -run 'TestFailoverTimes/$(RUN)' ./test/failover -args $(if $(BASELINE),-previous $(abspath out/baseline/bin)) \
	  $(if $(ROUNDS),-rounds $(ROUNDS)) $(if $(BASELINE)$(RUN)$(ROUNDS),,-docs $(abspath docs/dev/benchmarks.md))

.PHONY: bench-scale
bench-scale: ## Measure directors with up to 10,000 virtual servers, in up to 50 minutes; resumes an interrupted run. FRESH=1 starts over.
	@$(GO) run ./hack/bench/scale --docs docs/dev/benchmarks.md $(if $(FRESH),--fresh)

.PHONY: bench-cluster
bench-cluster: ## Measure all programs among SIZES=30,300,1000 simulated nodes, without emulation, in 15 minutes. PROFILES=DIR saves profiles.
	@(( $$(cat /proc/sys/net/ipv4/neigh/default/gc_thresh3) >= 16384 )) || \
	  { echo "All hosts share this machine's neighbor table. Run: sysctl -w net.ipv4.neigh.default.gc_thresh3=16384"; exit 2; }
	@$(NATIVE) -run TestBenchCluster $(NATIVE_BENCH) $(if $(SIZES),-sizes $(SIZES))

.PHONY: bench-burst
bench-burst: ## Time 500 new Services among SIZES=30,300 simulated nodes beside MetalLB's controller, without emulation. BASELINE=COMMIT prints a comparison instead.
	@$(CHECKOUT_BASELINE)
	@$(NATIVE) -run TestBenchBurst $(NATIVE_BENCH) $(BASELINE_FLAG) $(if $(SIZES),-burst-sizes $(SIZES))

.PHONY: bench-rest
bench-rest: ## Measure idle directors beside keepalived, and health checks, without emulation. BASELINE=COMMIT prints a comparison instead.
	@$(CHECKOUT_BASELINE)
	@$(NATIVE) -run TestBenchRest $(NATIVE_BENCH) $(BASELINE_FLAG)

.PHONY: bench-rules
bench-rules: ## Measure what the rules cost a node's other traffic, without emulation. BASELINE=COMMIT prints a comparison instead.
	@$(CHECKOUT_BASELINE)
	@$(NATIVE) -run TestBenchRules $(NATIVE_BENCH) $(BASELINE_FLAG)

.PHONY: bench-bulk
bench-bulk: ## Print the part of bench-scale that programs 500 VirtualServers, beside ipvsadm.
	@$(GO) run ./hack/bench/scale --quick --n 500 --figure from-nothing,statuses

.PHONY: bench-services
bench-services: ## Compare the time until a new Service responds with MetalLB's.
	@$(GO) run ./hack/bench/services --first-response

.PHONY: bench-bgp
bench-bgp: ## Compare with MetalLB which connections survive when a router's set of nodes changes.
	@$(GO) run ./hack/bench/services --bgp --docs docs/dev/benchmarks.md

.PHONY: bench-checks
bench-checks: ## Compare the CPU time of 5,000 health checks a minute with keepalived's, in 4 minutes.
	@$(GO) run ./hack/bench/scale --checks --docs docs/dev/benchmarks.md

.PHONY: fuzz
fuzz: ## Fuzz each decoder and parser for FUZZTIME.
	@for pkg in $$(grep -rl '^func Fuzz' --include='*_test.go' cmd controllers hack internal | xargs -n1 dirname | sort -u); do \
	  for target in $$($(GO) test -list '^Fuzz' ./$$pkg | grep ^Fuzz); do \
	    echo "== $$pkg $$target"; $(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) ./$$pkg; done; done

##@ Checks
.PHONY: verify-tools
verify-tools:
	@$(GO) run ./hack/tool golangci-lint-kube-api-linter controller-gen actionlint >/dev/null

.PHONY: generate
generate: ## Generate deep copies, CRDs, config/ from the chart, the reference pages and the chart of takeover times.
	$(call tool,controller-gen) object paths=./api/...
	$(call tool,controller-gen) crd paths=./api/... output:crd:dir=config/crd
	$(GO) run ./hack/crdtext config/crd/lvs-operator.io_*.yaml
	cp config/crd/lvs-operator.io_*.yaml charts/lvs-operator/crds/
	$(GO) run ./hack/manifests
	$(GO) run ./hack/apidocs
	$(GO) run ./hack/refdocs
	$(GO) run ./hack/bench/chart

.PHONY: notices
notices: ## Rewrite THIRD_PARTY_NOTICES with the licenses of the modules that the programs link.
	$(GO) run ./hack/notices

.PHONY: vulnerabilities
vulnerabilities: ## Look for known vulnerabilities in the code that the programs call. Needs access to vuln.go.dev.
	hack/vulnerabilities.sh "$(call tool,govulncheck)" ./cmd/...

.PHONY: rulesets
rulesets: ## Rewrite the listings in test/rulesets/testdata. Needs root and the nft of Debian 12.
	$(GO) test -tags kernel -count=1 ./test/rulesets -run TestListings -update

.PHONY: bpf
bpf: ## Compile the flow cache into its committed object file. Installs Debian's clang-19 and libbpf-dev.
	$(CHECK_BPF) -update

.PHONY: lint
lint: ## Run the linters.
	GOOS=linux $(call tool,golangci-lint-kube-api-linter) run ./...
	$(call tool,actionlint) -shellcheck= -pyflakes= .github/workflows/*.yaml

.PHONY: fmt
fmt: ## Format the code.
	$(call tool,golangci-lint-kube-api-linter) fmt ./...

##@ Lab
.PHONY: lab
lab: ## Start a cluster with 2 directors and 1 worker.
	$(CLUSTER) up --directors 2 --workers 1

.PHONY: lab-down
lab-down: ## Stop the lab and delete it.
	$(CLUSTER) down

##@ Build
.PHONY: build
build: ## Build the programs into out/bin.
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o $(OUT)/bin/ ./cmd/...

.PHONY: site
site: ## Build the manual as a static site into out/site. Needs Node.js. SITE_BASE=/PATH/ and SOURCE_URL=URL adapt it to another repository.
	@hack/site/build.sh $(OUT) '$(SITE_BASE)' '$(SITE_REPOSITORY)'

.PHONY: release
release: ## Build all artifacts of VERSION=vX.Y.Z into out/release. REGISTRY=HOST/PATH also pushes the image and the chart.
	$(GO) run ./hack/release -version '$(VERSION)' -o '$(RELEASE)' -registry '$(REGISTRY)' -download-url '$(DOWNLOAD_URL)' -source-url '$(SOURCE_URL)'
