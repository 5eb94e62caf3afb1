# Publishes a tag whose tests pass. docs/dev/releasing.md describes the result.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
concurrency: release-${{ github.ref }}
jobs:
  test:
    uses: ./.github/workflows/ci.yaml
  publish:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 90
    permissions:
      attestations: write
      contents: write
      id-token: write
      packages: write
    steps:
    - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
      with:
        persist-credentials: false
    - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
      with:
        go-version: "1.27"
        check-latest: true
        cache: false
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
        generate-run-shell: false
    - id: upload
      env:
        GH_TOKEN: ${{ github.token }}
      run: |
        docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
        hack/publish.sh upload "$GITHUB_REF_NAME" ghcr.io "$GITHUB_REPOSITORY"
    # If the release is already published, the upload has no outputs, and there is nothing to sign.
    - if: steps.upload.outputs.digest
      uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
    - if: steps.upload.outputs.digest
      env:
        IMAGE: ${{ steps.upload.outputs.image }}@${{ steps.upload.outputs.digest }}
        CHART: ${{ steps.upload.outputs.chart }}
      run: |
        cosign sign --yes "$IMAGE"
        cosign sign --yes "$CHART"
    - if: steps.upload.outputs.digest
      uses: actions/attest-build-provenance@96278af6caaf10aea03fd8d33a09a777ca52d62f # v3.2.0
      with:
        subject-path: out/release/${{ github.ref_name }}/*
    - if: steps.upload.outputs.digest
      uses: actions/attest-build-provenance@96278af6caaf10aea03fd8d33a09a777ca52d62f # v3.2.0
      with:
        subject-name: ${{ steps.upload.outputs.image }}
        subject-digest: ${{ steps.upload.outputs.digest }}
        push-to-registry: true
    - env:
        GH_TOKEN: ${{ github.token }}
      run: hack/publish.sh finish "$GITHUB_REF_NAME" ghcr.io "$GITHUB_REPOSITORY"
  # A new package can be private. This job has no credentials, like a user, and can be repeated alone.
  pull:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions: {}
    steps:
    - run: |
        registry=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}
        docker pull "$registry/lvs-operator:$GITHUB_REF_NAME"
        helm pull "oci://$registry/charts/lvs-operator" --version "${GITHUB_REF_NAME#v}"
    - if: failure()
      run: echo "::error::Make the packages lvs-operator and charts/lvs-operator public, and repeat this job."
