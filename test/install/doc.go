// Package install tests the Helm chart, the kustomize bases and the PROJECT file. Tests with the
// build tag install run the programs in $HELM and $KUBECTL; see render_test.go. Tests that also
// have the tag envtest need an API server.
package install
