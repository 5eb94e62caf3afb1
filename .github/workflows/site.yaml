# Tests the manual's site, and publishes it from main. docs/dev/manual.md describes the site.
name: Site
on:
  push:
    branches: [main]
  pull_request:
    paths: [docs/**, hack/site/**, test/site/**, Makefile, .github/workflows/site.yaml]
permissions:
  contents: read
concurrency: site-${{ github.ref }}
jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    # The test installs Debian's Chromium.
    container:
      image: golang:1.27-bookworm
      options: --init
    env:
      SITE_BASE: /${{ github.event.repository.name }}/
      SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}
    steps:
    - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
      with:
        persist-credentials: false
    - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
      with:
        node-version: "26"
    - run: make test-site
    - if: github.event_name == 'push'
      uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
      with:
        path: out/site
  publish:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      id-token: write
      pages: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
    - id: deploy
      uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
