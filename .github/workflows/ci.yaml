name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    # The tests install Debian's packages and kernel, and create network namespaces.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        # The second job has the checks for which the script has no time.
        command: [.ci/run, make test-properties test-compat test-gitops]
    env:
      RAPID_SEED: "1"
      # The checkout belongs to another user than the container's.
      GIT_CONFIG_COUNT: "1"
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
    - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
      with:
        fetch-depth: 0
        persist-credentials: false
    # micromamba installs prebuilt versions of Kubernetes and Helm.
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
        generate-run-shell: false
    - run: ${{ matrix.command }}
