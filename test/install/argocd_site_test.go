//go:build install && envtest && gitops

package install

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const argoSettings = `{apiVersion: v1, kind: Namespace, metadata: {name: argocd}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: argocd-cm, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: argocd-secret, namespace: argocd}, stringData: {server.secretkey: test}}
---
{apiVersion: argoproj.io/v1alpha1, kind: AppProject, metadata: {name: default, namespace: argocd}, spec: {
  sourceRepos: ["*"], destinations: [{server: "*", namespace: "*"}], clusterResourceWhitelist: [{group: "*", kind: "*"}]}}`

// argoSite runs Argo CD's application controller and repository server. No director runs.
type argoSite struct {
	runningCluster
	// repository is a Git repository with the product's chart and samples.
	repository string
}

func newArgoSite(t *testing.T) argoSite {
	t.Helper()
	s := argoSite{runningCluster: newRunningCluster(t), repository: t.TempDir()}
	s.addCRDs(t, "argoproj.io", "v1alpha1", "Application", "AppProject")
	s.apply(t, argoSettings)
	health := saved(t, codeBlock(t, "gitops.md", "yaml argocd-cm"))
	s.run(t, "KUBECTL", "patch", "configmap", "argocd-cm", "--namespace=argocd", "--patch-file", health)
	s.start(t, "kube-controller-manager", "--controllers=garbagecollector")
	s.simulateWorkloads(t)
	s.startArgo(t)
	for _, directory := range []string{"charts", "config/samples"} {
		must(t, os.CopyFS(filepath.Join(s.repository, directory), os.DirFS(filepath.Join(*product, directory))))
	}
	s.git(t, "init", "--initial-branch=main")
	return s
}

func freePort(t *testing.T) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	must(t, listener.Close())
	return strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
}

func (s argoSite) startArgo(t *testing.T) {
	t.Helper()
	home := t.TempDir()
	must(t, os.Symlink(os.Getenv("HELM3"), filepath.Join(home, "helm")))
	redis := freePort(t)
	background(t, nil, os.Getenv("REDIS"), "--bind", "127.0.0.1", "--port", redis, "--save", "")
	start := func(component string, arguments ...string) {
		background(t, []string{
			"ARGOCD_BINARY_NAME=" + component, "ARGOCD_FAKE_IN_CLUSTER=true", "ARGOCD_GPG_ENABLED=false",
			"ARGOCD_ASK_PASS_SOCK=" + home + "/askpass", "ARGOCD_SYNC_WAVE_DELAY=0",
			"KUBECONFIG=" + s.kubeconfig, "HOME=" + home, "TMPDIR=" + home, "PATH=" + home + ":" + os.Getenv("PATH"),
		}, os.Getenv("ARGOCD"), append(arguments, "--redis=127.0.0.1:"+redis, "--metrics-port=0", "--loglevel=warn")...)
	}
	server := freePort(t)
	start("argocd-repo-server", "--address=127.0.0.1", "--metrics-address=127.0.0.1", "--port="+server)
	eventually(t, func() error {
		connection, err := new(net.Dialer).DialContext(t.Context(), "tcp", "127.0.0.1:"+server)
		if err != nil {
			return err
		}
		return connection.Close()
	})
	start("argocd-application-controller", "--namespace=argocd", "--repo-server=127.0.0.1:"+server)
}

func (s argoSite) git(t *testing.T, arguments ...string) string {
	t.Helper()
	settings := []string{"-C", s.repository, "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"}
	output, err := exec.CommandContext(t.Context(), "git", append(settings, arguments...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("git %q: %v: %s", arguments, err, output)
	}
	return strings.TrimSpace(string(output))
}

// commit commits all changes, with this values.yaml.
func (s argoSite) commit(t *testing.T, values string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(s.repository, "values.yaml"), []byte(values), 0o600))
	s.git(t, "add", "--all")
	s.git(t, "commit", "--message=change")
}

// create creates the guide's Application for the site's repository, after these JSON merge patches.
func (s argoSite) create(t *testing.T, patches ...string) *unstructured.Unstructured {
	t.Helper()
	text := toYAML(t, guideObject(t, "Application").Object)
	for _, patch := range append(patches, fmt.Sprintf(`spec: {source: {repoURL: "file://%s"}}`, s.repository)) {
		text = s.run(t, "KUBECTL", "patch", "--local", "--type=merge", "-o=json", "-f", saved(t, text), "--patch", patch)
	}
	app := &unstructured.Unstructured{}
	must(t, app.UnmarshalJSON([]byte(text)))
	s.apply(t, text)
	return app
}

func (s argoSite) patch(t *testing.T, app client.Object, patch string) {
	t.Helper()
	must(t, s.Client.Patch(t.Context(), app, client.RawPatch(types.MergePatchType, []byte(patch))))
}

// await waits until Argo CD has compared the last commit, is idle, and reports this sync status and health.
func (s argoSite) await(t *testing.T, app *unstructured.Unstructured, want string) {
	t.Helper()
	const refresh = "argocd.argoproj.io/refresh"
	revision := s.git(t, "rev-parse", "HEAD")
	var refreshed time.Time
	eventually(t, func() error {
		// Argo CD polls Git and its untracked objects, such as CRDs, only every few minutes.
		if time.Since(refreshed) > 5*time.Second && app.GetAnnotations()[refresh] == "" {
			s.patch(t, app, `{"metadata":{"annotations":{"`+refresh+`":"normal"}}}`)
			refreshed = time.Now()
		}
		s.runJobs(t)
		must(t, s.Client.Get(t.Context(), client.ObjectKeyFromObject(app), app))
		got := field(app, "status.sync.status") + " " + field(app, "status.health.status")
		current := field(app, "status.sync.revision") == revision && app.GetAnnotations()[refresh] == ""
		idle := app.Object["operation"] == nil && field(app, "status.operationState.phase") != "Failed"
		if got == want && current && idle {
			return nil
		}
		return fmt.Errorf("the Application is %s, want %s at %s\nconditions: %s\noperation: %s\nobjects: %s", got, want, revision,
			field(app, "status.conditions"), field(app, "status.operationState.message"), unsynced(app))
	})
}

func unsynced(app *unstructured.Unstructured) []any {
	resources, _, _ := unstructured.NestedSlice(app.Object, "status", "resources")
	return slices.DeleteFunc(resources, func(resource any) bool { return resource.(map[string]any)["status"] == "Synced" })
}

func (s argoSite) delete(t *testing.T, app *unstructured.Unstructured) {
	t.Helper()
	must(t, s.Client.Delete(t.Context(), app))
	eventually(t, func() error {
		s.runJobs(t)
		if apierrors.IsNotFound(s.Client.Get(t.Context(), client.ObjectKeyFromObject(app), app)) {
			return nil
		}
		return fmt.Errorf("the Application has the finalizers %q: %s", app.GetFinalizers(), field(app, "status.conditions"))
	})
}
