# Sourced by compat.sh and gitops.sh. Sets bin to a directory with the oldest supported Kubernetes, Helm 3 and Helm 4.
# COMPAT_BIN names that directory. Without it, micromamba installs the programs once.
kubernetes=1.33.4 etcd=3.4.16 helm3=3.19.0 helm4=4.2.0 argocd=3.4.3
control_plane=(etcd kube-apiserver kube-controller-manager kube-scheduler kubectl)

fail() {
  cat >&2 <<EOT
$1
Install micromamba, or put these programs into one directory and pass COMPAT_BIN=DIRECTORY to make:
  kube-apiserver, kube-controller-manager, kube-scheduler, kubectl   Kubernetes ${kubernetes%.*}, from its server binaries
  etcd                                                               $etcd or later, from its releases
  helm3, helm4                                                       helm $helm3 and $helm4, from its releases, renamed
  argocd, redis-server                                               Argo CD $argocd and any Redis, only for test-gitops
EOT
  exit 1
}

# install_programs DIRECTORY fills DIRECTORY/bin. The two versions of Helm need separate environments.
install_programs() {
  rm -rf "$1"
  micromamba create -y -q -p "$1/main" --override-channels -c conda-forge \
    "kubernetes-server=$kubernetes" "kubernetes-client=$kubernetes" "etcd=$etcd" "kubernetes-helm=$helm3" || return
  micromamba create -y -q -p "$1/helm4" --override-channels -c conda-forge "kubernetes-helm=$helm4" || return
  mkdir -p "$1/bin"
  for program in "${control_plane[@]}"; do ln -sf "../main/bin/$program" "$1/bin/"; done
  ln -sf ../main/bin/helm "$1/bin/helm3"
  ln -sf ../helm4/bin/helm "$1/bin/helm4"
}

bin=${COMPAT_BIN:-}
if [[ -z $bin ]]; then
  cache=${XDG_CACHE_HOME:-$HOME/.cache}/lvs-operator/compat-$kubernetes-$etcd-$helm3-$helm4
  bin=$cache/bin
  if [[ ! -x $bin/helm4 ]]; then
    command -v micromamba >/dev/null || fail "micromamba is not installed."
    install_programs "$cache" || fail "micromamba could not install the programs."
  fi
fi
for program in "${control_plane[@]}" helm3 helm4; do
  [[ -x $bin/$program ]] || fail "$bin/$program is missing."
done
bin=$(cd "$bin" && pwd)

# A newer version would pass without testing the minimum.
oldest=$(sed -n 's/^kubeVersion: ">=\([0-9]*\.[0-9]*\).*/\1/p' charts/lvs-operator/Chart.yaml)
[[ $("$bin/kube-apiserver" --version) == *" v$oldest."* ]] || fail "$bin/kube-apiserver is not version $oldest, the chart's minimum."
for major in 3 4; do
  [[ $("$bin/helm$major" version --short) == "v$major."* ]] || fail "$bin/helm$major is not Helm $major."
done

export KUBEBUILDER_ASSETS=$bin KUBECTL=$bin/kubectl
