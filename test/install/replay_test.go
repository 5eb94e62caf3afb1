//go:build install && envtest && gitops

package install

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// These tests run neither Flux nor K3s. They replay, with Helm 4, what those controllers do for the guide's objects.

// replayFlux is one attempt of helm-controller, apart from its timeout.
func (c runningCluster) replayFlux(t *testing.T, release *unstructured.Unstructured, more ...string) error {
	t.Helper()
	action, status := "upgrade", c.releaseStatus(t)
	if status == "" {
		action = "install"
	}
	if status == "failed" && field(release, "spec.upgrade.strategy.name") != "RetryOnFailure" {
		return errors.New("the HelmRelease is stalled")
	}
	chart := filepath.Join(*product, field(release, "spec.chart.spec.chart"))
	if action == "install" || field(release, "spec.upgrade.crds") == "CreateReplace" {
		c.run(t, "KUBECTL", "apply", "--server-side", "--force-conflicts", "-f", chart+"/crds")
		c.run(t, "KUBECTL", "wait", "--for=condition=Established", "crd", "--all")
	}
	values, _, _ := unstructured.NestedMap(release.Object, "spec", "values")
	return c.helm(t, append([]string{
		action, release.GetName(), chart, "--namespace", release.GetNamespace(),
		"--values", saved(t, toYAML(t, values)), "--skip-crds", "--wait", "--force-conflicts",
	}, more...)...)
}

// releaseStatus returns the status of the last of at most nine revisions, or "".
func (c cluster) releaseStatus(t *testing.T) string {
	t.Helper()
	all := c.run(t, "KUBECTL", "get", "secrets", "--namespace", namespace, "-l=owner=helm", "-o=jsonpath={..labels.status}")
	return all[strings.LastIndex(all, " ")+1:]
}

func wantFailure(t *testing.T, err error, text string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(err), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func TestGitOpsReplayOfFlux(t *testing.T) {
	t.Parallel()
	release := guideObject(t, "HelmRelease")
	c := newRunningCluster(t)
	down := c.simulateWorkloads(t)
	c.run(t, "KUBECTL", "create", "namespace", namespace)
	must(t, c.replayFlux(t, release, "--set", "image.tag=v1"))
	wantVIPsKept := c.watchVIPs(t)
	c.patchPoolCRD(t, "add", "future")

	t.Log("a node is down, and no director has seen the VirtualServer")
	const change = "--set=image.tag=v2,controlPlane.address=192.168.11.100"
	down.Store(1)
	// The Job would have to finish within the short timeout too.
	err := c.replayFlux(t, release, change, "--timeout=15s", "--no-hooks")
	wantFailure(t, err, "lvs-operator-director")
	wantFailure(t, err, "VirtualServer")

	down.Store(0)
	c.reportReady(t, "True")
	must(t, c.replayFlux(t, release, change))
	c.wantImage(t, "v2")
	wantVIPsKept()
	if c.run(t, "KUBECTL", "get", "crd", poolCRD, "-o=jsonpath={..properties.future}") == "" {
		t.Error("the upgrade has downgraded a CRD")
	}

	c.addCRDs(t, "helm.toolkit.fluxcd.io", "v2", "HelmRelease")
	c.run(t, "KUBECTL", "label", "daemonsets", "--all", "--namespace", namespace,
		"helm.toolkit.fluxcd.io/name=lvs-operator", "helm.toolkit.fluxcd.io/namespace="+namespace)
	c.wantWarningWithout(t, release, "upgrade")
}

// replayK3s is one run of the Job of a HelmChart.
func (c runningCluster) replayK3s(t *testing.T, chart *unstructured.Unstructured, values string) error {
	t.Helper()
	target := "--namespace=" + field(chart, "spec.targetNamespace")
	action := "upgrade"
	switch status, policy := c.releaseStatus(t), field(chart, "spec.failurePolicy"); {
	case status == "":
		action = "install"
	case status == "deployed" || policy == "retry":
	case policy == "abort":
		return errors.New("the Job waits for an administrator")
	default:
		must(t, c.helm(t, "uninstall", chart.GetName(), target))
		action = "install"
	}
	return c.helm(t, action, chart.GetName(), filepath.Join(*product, "charts/lvs-operator"), target,
		"--create-namespace="+field(chart, "spec.createNamespace"), "--values", saved(t, field(chart, "spec.valuesContent")), "--set", values)
}

func TestGitOpsReplayOfK3s(t *testing.T) {
	t.Parallel()
	chart := guideObject(t, "HelmChart")
	c := newRunningCluster(t)
	must(t, c.replayK3s(t, chart, "image.tag=v1"))
	wantVIPsKept := c.watchVIPs(t)

	wantFailure(t, c.replayK3s(t, chart, "director.resources.requests.memory=1Gi"), "exceeds its limit")
	if status := c.releaseStatus(t); status != "deployed" {
		t.Errorf("the refused upgrade has left the release %s", status)
	}

	t.Log("a manual change fails the next upgrade, and the Job runs again")
	c.run(t, "KUBECTL", "set", "resources", "daemonset/lvs-operator-director", "--namespace", namespace, "--limits=memory=1Gi")
	wantFailure(t, c.replayK3s(t, chart, "image.tag=v2"), "conflict")
	wantFailure(t, c.replayK3s(t, chart, "image.tag=v2"), "administrator")
	wantVIPsKept()

	must(t, c.helm(t, strings.Fields(codeBlock(t, "gitops.md", "sh recover"))[1:]...))
	must(t, c.replayK3s(t, chart, "image.tag=v2"))
	c.wantImage(t, "v2")
	wantVIPsKept()

	c.addCRDs(t, "helm.cattle.io", "v1", "HelmChart")
	c.apply(t, "{apiVersion: v1, kind: Node, metadata: {name: server}, status: {nodeInfo: {kubeletVersion: v1.33.4+k3s1}}}")
	c.wantWarningWithout(t, chart, "failurePolicy")
}

// wantWarningWithout checks that kubectl lvs check accepts the guide's object, but only with this field of its spec.
func (c runningCluster) wantWarningWithout(t *testing.T, object *unstructured.Unstructured, name string) {
	t.Helper()
	c.apply(t, toYAML(t, object.Object))
	c.wantWarnings(t)
	unstructured.RemoveNestedField(object.Object, "spec", name)
	c.apply(t, toYAML(t, object.Object))
	c.wantWarnings(t, name)
}
