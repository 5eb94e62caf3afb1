//go:build install && envtest

package install

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	lvscluster "github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/preflight"
)

// TestKustomizeStepsServeAService takes the command, the kustomization and the pool from the guide.
func TestKustomizeStepsServeAService(t *testing.T) {
	guides := filepath.Join(root, "docs/guides")
	page, err := os.ReadFile(filepath.Join(guides, "install.md"))
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Install with kustomize\n")
	steps := regexp.MustCompile("(?s)`kubectl apply -k (\\S+)`.*?\n\n((?: {7}[^\n]*\n)+).*?\\]\\((\\S+\\.yaml)\\)").FindStringSubmatch(section)
	if steps == nil {
		t.Fatalf("the guide lacks the CRDs, a kustomization or a pool:\n%s", section)
	}
	crds, kustomization, pool := steps[1], steps[2], steps[3]
	directory := t.TempDir()
	must(t, os.CopyFS(filepath.Join(directory, "lvs-operator/config"), os.DirFS(filepath.Join(root, "config"))))
	must(t, os.WriteFile(filepath.Join(directory, "kustomization.yaml"), []byte(kustomization), 0o600))

	c := newRunningCluster(t)
	c.run(t, "KUBECTL", "apply", "-k", filepath.Join(root, crds))
	c.run(t, "KUBECTL", "wait", "--for=condition=Established", "crd", "--all")
	c.run(t, "KUBECTL", "apply", "-k", directory)
	c.run(t, "KUBECTL", "apply", "-f", filepath.Join(guides, pool))

	c.addExistingService(t)
	if got := c.pool(t).Spec.IPVS.TCPTimeout.Duration; got != 3*time.Hour {
		t.Errorf("the pool's tcpTimeout is %s, want 3h", got)
	}

	// An earlier CRD has stored this default in its pools.
	c.run(t, "KUBECTL", "patch", "directorpool", "default", "--type=merge", "-p", `{"spec":{"ipvs":{"tcpTimeout":"15m"}}}`)
	t.Run("check names the cause of missing pods, and no chart value", c.checkWithoutPods)
}

// checkWithoutPods stands in for a DaemonSet controller whose pods are rejected.
func (c runningCluster) checkWithoutPods(t *testing.T) {
	const rejection = "violates PodSecurity"
	var agents appsv1.DaemonSet
	must(t, c.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "lvs-operator-realserver"}, &agents))
	agents.Status.DesiredNumberScheduled = 1
	must(t, c.Client.Status().Update(t.Context(), &agents))
	must(t, c.Client.Create(t.Context(), &corev1.Event{
		Namespace: namespace, Name: "rejected", Type: corev1.EventTypeWarning, Message: rejection,
		InvolvedObject: corev1.ObjectReference{Namespace: namespace, UID: agents.UID},
	}))
	plugin, err := lvscluster.Connect(c.Config, namespace)
	must(t, err)
	defer plugin.Close()
	facts, err := preflight.Gather(t.Context(), plugin, netip.Addr{})
	must(t, err)
	facts.Now = facts.Now.Add(5 * time.Minute)
	results := slices.Concat(preflight.Evaluate(facts, nil), preflight.Advise(facts, preflight.GatherInstallation(t.Context(), plugin, facts)))
	namesRejection := func(r preflight.Result) bool {
		return r.Name == "agent" && r.Status == preflight.Failed && strings.Contains(r.Message, rejection)
	}
	if !slices.ContainsFunc(results, namesRejection) || !strings.Contains(fmt.Sprint(results), "spec.ipvs.tcpTimeout") {
		t.Errorf("want a failure of the agent, and advice that names the pool's field: %v", results)
	}
}
