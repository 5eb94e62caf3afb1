# Each pull request runs all of CI, so updates come in groups. docs/dev/releasing.md says which ones need more work.
version: 2
updates:
- package-ecosystem: gomod
  directory: /
  schedule: {interval: weekly}
  # go.mod gives the reasons for these holds. Each minor release of controller-runtime needs the next Kubernetes.
  ignore:
  - dependency-name: k8s.io/*
    update-types: ["version-update:semver-minor"]
  - dependency-name: sigs.k8s.io/controller-runtime
    update-types: ["version-update:semver-minor"]
  groups:
    kubernetes:
      patterns: [k8s.io/*, sigs.k8s.io/*]
    # The modules that talk to the kernel are in no group, so that a change in forwarding points to one of them.
    others:
      patterns: ["*"]
      exclude-patterns:
      - k8s.io/*
      - sigs.k8s.io/*
      - github.com/cilium/ebpf
      - github.com/google/nftables
      - github.com/mdlayher/*
      - github.com/moby/ipvs
      - github.com/vishvananda/*
- package-ecosystem: gomod
  directories: [/hack/tools/*, /hack/lab/flannel]
  schedule: {interval: monthly}
  # Go marks the module of a tool as indirect, and Dependabot skips those by default. Allowing all of them
  # would also update each tool's own libraries, to versions with which it may not compile.
  allow:
  - dependency-type: direct
  - dependency-name: github.com/CycloneDX/cyclonedx-gomod
  - dependency-name: github.com/cilium/cilium
  - dependency-name: github.com/containerd/containerd/v2
  - dependency-name: github.com/containernetworking/plugins
  - dependency-name: github.com/google/go-licenses/v2
  - dependency-name: github.com/goreleaser/nfpm/v2
  - dependency-name: github.com/k3s-io/kine
  - dependency-name: github.com/opencontainers/runc
  - dependency-name: github.com/rhysd/actionlint
  - dependency-name: go.universe.tf/metallb
  - dependency-name: golang.org/x/vuln
  - dependency-name: gotest.tools/gotestsum
  - dependency-name: helm.sh/helm/v4
  - dependency-name: sigs.k8s.io/controller-tools
  - dependency-name: sigs.k8s.io/krew
  - dependency-name: sigs.k8s.io/kube-api-linter
  # Kubernetes needs a replace directive for each of its libraries, which Dependabot does not update.
  ignore:
  - dependency-name: k8s.io/*
  groups:
    tools:
      patterns: ["*"]
- package-ecosystem: github-actions
  directory: /
  schedule: {interval: monthly}
  groups:
    actions:
      patterns: ["*"]
- package-ecosystem: docker
  directory: /
  schedule: {interval: monthly}
- package-ecosystem: npm
  directory: /hack/site
  schedule: {interval: monthly}
  groups:
    site:
      patterns: ["*"]
