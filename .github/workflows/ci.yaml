name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The tests install Debian's packages and kernel, and create network namespaces.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        target: [test test-slow KERNEL=6.12, verify test-race, e2e]
    env:
      RAPID_SEED: "1"
      # The checkout belongs to another user than the container's.
      GIT_CONFIG_COUNT: "1"
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
    - uses: actions/checkout@v5
    - run: make ${{ matrix.target }}
