#!/usr/bin/env bash
# Usage: hack/test.sh quick|long|properties KERNEL_PACKAGE...
# Runs make test, test-long or test-properties, on the host and in a guest at once. hack/slow-tests.txt
# divides the tests between the first two.
set -euo pipefail
cd "$(dirname "$0")/.."
mode=$1
shift
go=${GO:-go}
logs=out/test-$mode
rm -rf "$logs"
mkdir -p "$logs"
slow=$(grep ^Test hack/slow-tests.txt | paste -sd'|')
# This slow test gives a process two seconds for a health check, so it runs when all others have ended.
alone=TestHostileChecksFitTheChartsMemoryLimit
# go test builds and starts packages in the order of its arguments. This one takes longest, and would end alone.
longest=./test/install

if [[ $mode == quick ]]; then
  # Debian's packages, the kernel and the trial of KVM need little CPU time, so the compiler runs meanwhile.
  hack/progress.sh "compiling the programs" "$go" run ./hack/kerneltest -prepare \
    "$go" list -export -f '{{/* It compiles without linking. */}}' ./cmd/director
fi
KUBEBUILDER_ASSETS=$("$go" run ./hack/tool --assets)
HELM=$("$go" run ./hack/tool --helm)
export KUBEBUILDER_ASSETS HELM KUBECTL=$KUBEBUILDER_ASSETS/kubectl
gotestsum=$("$go" run ./hack/tool gotestsum)

# on_host NAME ARGUMENT... runs go test. The guest has priority, because its tests have short timeouts.
# Many tests wait for an API server, so one more package runs than there are CPUs.
on_host() {
  nice -n 5 "$gotestsum" --format pkgname --format-hide-empty-pkg --jsonfile "$logs/$1.json" -- -p $(($(nproc) + 1)) -timeout 30m "${@:2}"
}

# Bash makes background commands ignore Ctrl-C, so env restores the signal.
in_guest() {
  env --default-signal=INT "$go" run ./hack/kerneltest -timeout 50m "$@" | tee -a "$logs/kernel.log"
}

# packages_with PATTERN lists the packages whose host tests match a pattern.
packages_with() {
  grep -rlE --include='*_test.go' "$1" ./cmd ./controllers ./hack ./internal ./test |
    xargs grep -L '^//go:build kernel' | xargs dirname | sort -u
}

failed=0
case $mode in
quick)
  export RAPID_CHECKS=${RAPID_CHECKS:-10}
  in_guest -skip "^($slow)\$" "$@" &
  on_host all -tags envtest,install -skip "^($slow)\$" "$longest" ./... || failed=1
  ;;
long)
  RAPID_CHECKS=${RAPID_CHECKS:-10} in_guest -run "^($slow)\$" "$@" &
  on_host slow -tags envtest,install -run "^($slow)\$" -skip "^$alone\$" "$longest" $(packages_with "^func ($slow)\(") || failed=1
  on_host programs -tags programs ./test/programs ./test/monitoring ./cmd/kubectl-lvs/dashboard || failed=1
  in_guest ./test/modules || failed=1
  ;;
properties)
  # rapid's default is 100 cases.
  in_guest -run '^(TestKernelContract|TestUpdated.*EqualsRewritten)$' "$@" &
  on_host properties -count=1 -skip "^($slow)\$" $(packages_with pgregory.net/rapid) || failed=1
  ;;
esac
wait $! || failed=1
if [[ $mode == long ]]; then
  on_host alone -run "^$alone\$" ./internal/health || failed=1
fi
if ((failed)); then
  echo "Tests failed. Their output is above, and in $logs."
  exit 1
fi
host=$(cat "$logs"/*.json | grep -cE '"Action":"pass".*"Test":"[^/"]+"')
guest=$(awk '/^[0-9]+ passed, / {n += $1} END {print n}' "$logs/kernel.log")
echo "$((host + guest)) tests passed, $guest of them on a kernel with IPVS."
