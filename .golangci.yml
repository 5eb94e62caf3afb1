version: "2"
run:
  build-tags: [kernel, envtest, install, compat, programs, e2e]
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
              - arrayofstruct # a rule or a check with nothing but defaults means something
              - defaults # controller-gen reads +kubebuilder:default
              - nodurations # docs/architecture.md says why
              - optionalfields # zero means absent in what only directors write; the rest has tests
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
          msg: wait for the event, or use a timer that can be cancelled
        - pattern: ^fmt\.Print(|f|ln)$
          msg: programs write to a writer that they are given
        - pattern: ^exec\.Command
          msg: the product executes no program
        - pattern: ^sort\.
          msg: use slices
    # Who may import whom; docs/architecture.md says why.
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
          files: ["**/internal/plan/*.go", "!$test"]
          list-mode: strict
          allow:
            - $gostd
            - k8s.io/api
            - k8s.io/apimachinery
            - github.com/lvs-operator/lvs-operator/api
            - github.com/lvs-operator/lvs-operator/internal/health
            - github.com/lvs-operator/lvs-operator/internal/netstate
            - github.com/lvs-operator/lvs-operator/internal/plan
        claims:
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
            - github.com/lvs-operator/lvs-operator/internal/health
            - github.com/lvs-operator/lvs-operator/internal/netstate
            - github.com/lvs-operator/lvs-operator/internal/plan
        kernel:
          files: ["**/internal/kernel/**/*.go"]
          deny:
            - {pkg: k8s.io, desc: "the kernel client knows no Kubernetes"}
            - {pkg: sigs.k8s.io, desc: "the kernel client knows no Kubernetes"}
            - {pkg: github.com/lvs-operator/lvs-operator/api, desc: "the kernel client knows no Kubernetes"}
        announce:
          files: ["**/internal/l2/announce/*.go", "**/internal/checkpoint/*.go", "**/internal/health/*.go", "!$test"]
          deny:
            - {pkg: k8s.io/client-go, desc: "no Kubernetes here"}
            - {pkg: sigs.k8s.io/controller-runtime, desc: "no Kubernetes here"}
            - {pkg: github.com/lvs-operator/lvs-operator/internal/kernel, desc: "only internal/director joins these"}
            - {pkg: github.com/vishvananda/netlink, desc: "kernel contact is internal/kernel's"}
        gossip:
          files: ["**/internal/gossip/**/*.go"]
          deny:
            - {pkg: k8s.io, desc: "gossip knows no Kubernetes"}
            - {pkg: sigs.k8s.io, desc: "gossip knows no Kubernetes"}
            - {pkg: github.com/lvs-operator/lvs-operator/api, desc: "gossip knows no Kubernetes"}
        controllers:
          files: ["**/controllers/**/*.go", "**/internal/conditions/*.go", "**/internal/health/*.go", "!$test"]
          deny:
            - {pkg: github.com/lvs-operator/lvs-operator/internal/kernel, desc: "controllers decide; internal/director acts"}
            - {pkg: github.com/vishvananda/netlink, desc: "kernel contact is internal/kernel's"}
            - {pkg: github.com/moby/ipvs, desc: "kernel contact is internal/kernel's"}
            - {pkg: github.com/google/nftables, desc: "kernel contact is internal/kernel's"}
        programmer:
          files: ["**/internal/programmer/*.go", "!$test"]
          deny:
            - {pkg: sigs.k8s.io/controller-runtime, desc: "no Kubernetes client here"}
            - {pkg: k8s.io/client-go/kubernetes, desc: "no Kubernetes client here"}
            - {pkg: github.com/vishvananda/netlink, desc: "kernel contact is internal/kernel's"}
            - {pkg: github.com/lvs-operator/lvs-operator/internal/l2/announce, desc: "only internal/director joins these"}
            - {pkg: github.com/lvs-operator/lvs-operator/internal/checkpoint, desc: "only internal/director joins these"}
        director:
          files: ["**/internal/director/*.go", "!$test"]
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
      # What is closed or removed at the end of a tool's step has done its work.
      - path: ^hack/
        text: "(Close|RemoveAll)` is not checked"
        linters: [errcheck]
      # A side of the protocol handles the frames that it may get, and refuses all others.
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
