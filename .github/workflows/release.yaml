# Builds the artifacts of a tag and attaches them to the run. It publishes nothing.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
    - uses: actions/checkout@v5
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
    - run: make release VERSION="$GITHUB_REF_NAME"
    - uses: actions/upload-artifact@v4
      with:
        name: release
        path: out/release/
