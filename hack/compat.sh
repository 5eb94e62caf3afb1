#!/usr/bin/env bash
# Usage: hack/compat.sh [quick]
# Runs the API and chart tests on the oldest supported Kubernetes, with Helm 3 and Helm 4. With quick, it omits
# Helm 4 and the tests of hack/slow-tests.txt. make test and make test-slow run those on a newer Kubernetes.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/compat-programs.sh

majors=(3 4)
skip=
if [[ ${1:-} == quick ]]; then
  majors=(3)
  skip="^($(grep ^Test hack/slow-tests.txt | paste -sd'|'))\$"
fi

echo "== Kubernetes $oldest"
"${GO:-go}" test -count=1 -skip "$skip" -tags envtest ./test/crd ./test/released ./test/docs
for major in "${majors[@]}"; do
  echo "== Kubernetes $oldest, Helm $major"
  HELM=$bin/helm$major "${GO:-go}" test -count=1 -timeout 20m -skip "$skip" -tags install,envtest,compat ./test/install
  HELM=$bin/helm$major "${GO:-go}" test -count=1 -tags install -run Values ./test/released
done
