//go:build install && envtest && gitops

package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
)

const (
	// argoValues omit each default that the API server adds to an atomic list.
	argoValues = `range: 192.168.11.240-250
director: {resources: {requests: {cpu: 0.5}}}
pool: {allow: [{addresses: [192.168.11.200], nodes: {selector: {}, ports: [{port: 80}]}}]}
`
	firstImage     = "image: {tag: v1}\n"
	secondImage    = "image: {tag: v2}\n"
	apiServerVIP   = "controlPlane: {address: 192.168.11.100, extraPorts: [9345]}\n"
	serverSide     = "spec: {syncPolicy: {syncOptions: [CreateNamespace=true, ServerSideApply=true]}}"
	syncedAndReady = "Synced Healthy"
)

func TestGitOpsArgoCD(t *testing.T) {
	t.Parallel()
	s := newArgoSite(t)
	s.commit(t, argoValues+firstImage)
	app := s.create(t)
	s.await(t, app, syncedAndReady)
	wantVIPsKept := s.watchVIPs(t)

	t.Log("a later version, and its revert")
	s.addField(t, "future")
	s.commit(t, argoValues+secondImage)
	s.await(t, app, syncedAndReady)
	s.wantImage(t, "v2")
	s.git(t, "revert", "--no-edit", "HEAD")
	s.await(t, app, syncedAndReady)
	s.wantImage(t, "v1")
	if s.run(t, "KUBECTL", "get", "crd", poolCRD, "-o=jsonpath={..properties.future}") == "" {
		t.Error("the revert has downgraded a CRD")
	}

	t.Log("forgotten values")
	s.commit(t, secondImage)
	s.await(t, app, "OutOfSync Healthy")
	s.wantImage(t, "v2")
	wantVIPsKept()
	s.git(t, "revert", "--no-edit", "HEAD")

	t.Log("deleting only the Application")
	s.delete(t, app)
	wantVIPsKept()
	app = s.create(t, "metadata: {finalizers: [resources-finalizer.argocd.argoproj.io]}")
	s.await(t, app, syncedAndReady)

	t.Log("a cascading deletion")
	s.delete(t, app)
	wantVIPsKept()
	s.await(t, s.create(t), syncedAndReady)
}

// addField gives the repository's DirectorPool another field.
func (s argoSite) addField(t *testing.T, name string) {
	t.Helper()
	file := filepath.Join(s.repository, "charts/lvs-operator/crds/lvs-operator.io_directorpools.yaml")
	text, err := os.ReadFile(file)
	must(t, err)
	const indent = "\n              "
	changed := strings.Replace(string(text), indent+"guard:", indent+name+": {type: string}"+indent+"guard:", 1)
	must(t, os.WriteFile(file, []byte(changed), 0o600))
}

func TestGitOpsArgoCDWithServerSideApply(t *testing.T) {
	t.Parallel()
	s := newArgoSite(t)
	s.commit(t, argoValues+firstImage)
	app := s.create(t, serverSide)
	s.await(t, app, syncedAndReady)
	s.wantWarnings(t)

	t.Log("health follows Ready")
	s.commit(t, argoValues+apiServerVIP+firstImage)
	s.await(t, app, "Synced Progressing")
	s.reportReady(t, "False")
	s.await(t, app, "Synced Degraded")
	s.reportReady(t, "True")
	s.commit(t, argoValues+apiServerVIP+secondImage)
	s.await(t, app, syncedAndReady)
	s.wantImage(t, "v2")

	t.Log("the samples")
	samples := s.create(t, serverSide, "metadata: {name: samples}", "spec: {destination: {namespace: default}}",
		`spec: {source: {path: config/samples, helm: null, directory: {exclude: "{kustomization,directorpool}.yaml"}}}`)
	s.await(t, samples, "Synced Progressing")

	t.Log("imported VirtualServers")
	options := importertest.Options(fstest.MapFS{"keepalived.conf": {Data: []byte(importertest.Classic)}})
	options.Format = importer.FormatVirtualServers
	result, err := importer.Import([]string{"keepalived.conf"}, options)
	must(t, err)
	manifest, err := result.Output()
	must(t, err)
	must(t, os.CopyFS(s.repository, fstest.MapFS{"imported/lvs.yaml": {Data: manifest}}))
	s.commit(t, argoValues+apiServerVIP+secondImage)
	imported := s.create(t, serverSide, "metadata: {name: imported}", "spec: {destination: {namespace: default}}",
		"spec: {source: {path: imported, helm: null}}")
	s.await(t, imported, "Synced Progressing")
}
