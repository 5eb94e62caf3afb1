#!/usr/bin/env bash
# Tests the GitOps guide with real Argo CD, and with replays of Flux and K3s. Arguments go to the test binary.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/compat-programs.sh

argo=$bin
if [[ -z ${COMPAT_BIN:-} ]]; then
  argo=$cache/argocd-$argocd/bin
  if [[ ! -x $argo/argocd ]]; then
    micromamba create -y -q -p "${argo%/bin}" --override-channels -c conda-forge "argocd-cli=$argocd" redis-server ||
      fail "micromamba could not install Argo CD."
  fi
fi
for program in argocd redis-server; do
  [[ -x $argo/$program ]] || fail "$argo/$program is missing."
done

export ARGOCD=$argo/argocd REDIS=$argo/redis-server HELM3=$bin/helm3 HELM=$bin/helm4
"${GO:-go}" test -count=1 -timeout 20m -tags install,envtest,gitops -run ^TestGitOps ./test/install -args "$@"
