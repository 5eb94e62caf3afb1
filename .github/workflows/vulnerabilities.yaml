# A new entry in Go's vulnerability database can affect unchanged code, so the scan runs on a schedule and not in CI.
name: Vulnerabilities
on:
  schedule:
  - cron: "17 5 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  scan:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
    - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
      with:
        persist-credentials: false
    # The scan includes the standard library, so it uses the Go that would build a release.
    - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
      with:
        go-version: "1.27"
        check-latest: true
    - run: make vulnerabilities
