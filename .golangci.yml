version: "2"
run:
  build-tags: [kernel, envtest, install, compat, gitops, programs, e2e, rig, release, plugins, rollback, site]
linters:
  default: none
  enable:
    - containedctx
    - depguard
    - errcheck
    - errorlint
    - exhaustive
    - forbidigo
    - funlen
    - gocognit
    - godot
    - govet
    - kubeapilinter
    - misspell
    - nestif
    - nolintlint
    - revive
    - staticcheck
    - unparam
    - unused
  settings:
    custom:
      kubeapilinter:
        type: module
        description: conventions of Kubernetes APIs
        settings:
          linters:
            enable: [maxlength, nobools, nofloats, nomaps, nonullable, statussubresource]
            disable:
              - arrayofstruct # An empty rule or check is meaningful.
              - defaults # controller-gen reads +kubebuilder:default
              - nodurations # see docs/dev/design-control-plane.md
              - optionalfields # Zero means absent in status fields. Tests cover the spec.
              - requiredfields
          lintersConfig:
            conditions: {usePatchStrategy: Ignore, useProtobuf: Ignore}
    exhaustive:
      default-signifies-exhaustive: true
    funlen:
      lines: 60
      statements: 40
    gocognit:
      min-complexity: 20
    misspell:
      locale: US
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: blank-imports
        - name: context-as-argument
        - name: error-naming
        - name: error-strings
        - name: receiver-naming
        - name: unexported-return
        - name: var-naming
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^os\.Getenv$
          msg: environment is read in main only
        - pattern: ^time\.Sleep$
          msg: wait for the event, or use a timer that can be canceled
        - pattern: ^fmt\.Print(|f|ln)$
          msg: programs write to a writer that they are given
        - pattern: ^exec\.Command
          msg: the product executes no program
        - pattern: ^sort\.
          msg: use slices
    # docs/dev/code-layout.md explains these import rules.
    depguard:
      rules:
        names:
          files: ["**/*.go"]
          deny:
            - {pkg: github.com/pkg/errors, desc: "use errors and fmt"}
            - {pkg: io/ioutil, desc: "use os and io"}
        api:
          files: ["**/api/**/*.go"]
          list-mode: strict
          allow: [$gostd, k8s.io/apimachinery, sigs.k8s.io/controller-runtime/pkg/scheme]
        netstate:
          files: ["**/internal/netstate/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd, github.com/lvs-operator/lvs-operator/internal/netstate]
        plan:
          files: ["**/internal/plan/*.go", "**/internal/plan/**/*.go", "!$test"]
          list-mode: strict
          allow:
            - $gostd
            - k8s.io/api
            - k8s.io/apimachinery
            - github.com/lvs-operator/lvs-operator/api
            - github.com/lvs-operator/lvs-operator/internal/health
            - github.com/lvs-operator/lvs-operator/internal/netstate
            - github.com/lvs-operator/lvs-operator/internal/plan
            - github.com/lvs-operator/lvs-operator/internal/telemetry
        ipam:
          files: ["**/internal/ipam/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd, k8s.io/apimachinery/pkg/types]
        conditions:
          files: ["**/internal/conditions/*.go", "!$test"]
          list-mode: strict
          allow:
            - $gostd
            - k8s.io/api
            - k8s.io/apimachinery
            - github.com/lvs-operator/lvs-operator/api
            - github.com/lvs-operator/lvs-operator/internal/flowcache$
            - github.com/lvs-operator/lvs-operator/internal/platform/abbreviate
            - github.com/lvs-operator/lvs-operator/internal/health
            - github.com/lvs-operator/lvs-operator/internal/telemetry
            - github.com/lvs-operator/lvs-operator/internal/netstate
            - github.com/lvs-operator/lvs-operator/internal/plan
        kernel:
          files: ["**/internal/kernel/*.go", "**/internal/kernel/**/*.go"]
          deny:
            - {pkg: k8s.io, desc: "the kernel packages must not depend on Kubernetes"}
            - {pkg: sigs.k8s.io, desc: "the kernel packages must not depend on Kubernetes"}
            - {pkg: github.com/lvs-operator/lvs-operator/api, desc: "the kernel packages must not depend on Kubernetes"}
        announce:
          files: ["**/internal/l2/announce/*.go", "**/internal/checkpoint/*.go", "**/internal/health/*.go", "!$test"]
          deny:
            - {pkg: k8s.io/client-go, desc: "no Kubernetes here"}
            - {pkg: sigs.k8s.io/controller-runtime, desc: "no Kubernetes here"}
            - {pkg: github.com/lvs-operator/lvs-operator/internal/kernel, desc: "only internal/director combines these packages"}
            - {pkg: github.com/vishvananda/netlink, desc: "use internal/kernel"}
        bgp:
          files: ["**/*.go", "!**/internal/bgp/speaker/*.go"]
          deny:
            - {pkg: github.com/osrg/gobgp, desc: "use internal/bgp/speaker"}
        gossip:
          files: ["**/internal/gossip/**/*.go"]
          deny:
            - {pkg: k8s.io, desc: "gossip must not depend on Kubernetes"}
            - {pkg: sigs.k8s.io, desc: "gossip must not depend on Kubernetes"}
            - {pkg: github.com/lvs-operator/lvs-operator/api, desc: "gossip must not depend on Kubernetes"}
        controllers:
          files: ["**/controllers/**/*.go", "**/internal/conditions/*.go", "**/internal/health/*.go", "!$test"]
          deny:
            - {pkg: github.com/lvs-operator/lvs-operator/internal/kernel, desc: "controllers decide; internal/director acts"}
            - {pkg: github.com/vishvananda/netlink, desc: "use internal/kernel"}
            - {pkg: github.com/moby/ipvs, desc: "use internal/kernel"}
            - {pkg: github.com/google/nftables, desc: "use internal/kernel"}
        programmer:
          files: ["**/internal/programmer/*.go", "!$test"]
          deny:
            - {pkg: sigs.k8s.io/controller-runtime, desc: "no Kubernetes client here"}
            - {pkg: k8s.io/client-go/kubernetes, desc: "no Kubernetes client here"}
            - {pkg: github.com/vishvananda/netlink, desc: "use internal/kernel"}
            - {pkg: github.com/lvs-operator/lvs-operator/internal/l2/announce, desc: "only internal/director combines these packages"}
            - {pkg: github.com/lvs-operator/lvs-operator/internal/checkpoint, desc: "only internal/director combines these packages"}
        director:
          files: ["**/internal/director/*.go", "**/internal/director/**/*.go", "!$test"]
          deny:
            - {pkg: sigs.k8s.io/controller-runtime/pkg/client, desc: "through an interface of internal/director"}
            - {pkg: k8s.io/client-go/kubernetes, desc: "through an interface of internal/director"}
  exclusions:
    generated: strict
    rules:
      - path-except: ^api/
        linters: [kubeapilinter]
      # The lab and other tooling run programs, and are programs themselves.
      - path: ^hack/
        linters: [forbidigo]
      # Tools do not need the errors of their final cleanup.
      - path: ^hack/
        text: "(Close|RemoveAll)` is not checked"
        linters: [errcheck]
      # Each side of the protocol handles only the frames that it can receive.
      - path: ^hack/lab/wire/
        linters: [exhaustive]
      - path: _test\.go$
        linters: [funlen, gocognit, forbidigo, containedctx]
      - path: ^(cmd|test)/
        text: "^use of `(os\\.Getenv|fmt\\.Print)"
        linters: [forbidigo]
formatters:
  enable: [gci, gofumpt]
  settings:
    gci:
      sections: [standard, default, prefix(github.com/lvs-operator/lvs-operator)]
