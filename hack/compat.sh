#!/usr/bin/env bash
# Runs the API and chart tests on the oldest supported Kubernetes, with Helm 3 and Helm 4.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/compat-programs.sh

echo "== Kubernetes $oldest"
"${GO:-go}" test -count=1 -tags envtest ./test/crd ./test/released ./test/docs
for major in 3 4; do
  echo "== Kubernetes $oldest, Helm $major"
  HELM=$bin/helm$major "${GO:-go}" test -count=1 -timeout 20m -tags install,envtest,compat ./test/install
  HELM=$bin/helm$major "${GO:-go}" test -count=1 -tags install -run Values ./test/released
done
