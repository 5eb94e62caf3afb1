//go:build install && envtest

package install

import (
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	lvscluster "github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/preflight"
	"github.com/lvs-operator/lvs-operator/test/readme"
)

// TestProductionValues installs each file, and compares the advice of kubectl lvs check with that for the chart's defaults.
func TestProductionValues(t *testing.T) {
	c := newRunningCluster(t)
	c.addMonitoringCRDs(t)
	c.run(t, "KUBECTL", readme.Command(t, "kubectl apply -f config/")...)
	examples := filepath.Join(root, "charts/lvs-operator/examples")
	for _, tc := range []struct {
		name, values string
		want         []string
	}{
		{"L2", "--values=" + examples + "/production-l2.yaml", nil},
		{"BGP", "--values=" + examples + "/production-bgp.yaml", nil},
		{"defaults", "--set=range=192.168.11.240-250", []string{"monitoring.podMonitor", "monitoring.prometheusRule"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			must(t, c.helm(t, upgradeCommand("--install", "--set=image.tag=dev", tc.values)...))
			c.awaitServices(t, c.addExistingService(t), "")
			if diff := cmp.Diff(tc.want, c.advice(t)); diff != "" {
				t.Errorf("the advice differs (-want +got):\n%s", diff)
			}
			must(t, c.helm(t, upgradeCommand("--set=image.tag=dev", tc.values)...))
			must(t, c.helm(t, "uninstall", "lvs-operator", "--namespace", namespace, "--no-hooks"))
			c.run(t, "KUBECTL", "delete", "services,virtualservers,addressclaims", "-A", "-l", "component!=apiserver")
		})
	}
}

// advice returns the names of the checklist's items that the cluster lacks.
func (c cluster) advice(t *testing.T) (names []string) {
	t.Helper()
	plugin, err := lvscluster.Connect(c.Config, namespace)
	must(t, err)
	defer plugin.Close()
	facts, err := preflight.Gather(t.Context(), plugin, netip.Addr{})
	must(t, err)
	installation := preflight.GatherInstallation(t.Context(), plugin, facts)
	// No controller creates pods here.
	isAgents := func(set appsv1.DaemonSet) bool { return set.Name == "lvs-operator-realserver" }
	agent := facts.DaemonSets.Value.Items[slices.IndexFunc(facts.DaemonSets.Value.Items, isAgents)].Spec.Template
	var manager appsv1.Deployment
	must(t, c.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "lvs-operator-manager"}, &manager))
	installation.Pods.Items = []corev1.Pod{{ObjectMeta: agent.ObjectMeta, Spec: agent.Spec}, {ObjectMeta: manager.Spec.Template.ObjectMeta, Spec: manager.Spec.Template.Spec}}
	for _, result := range preflight.Advise(facts, installation) {
		names = append(names, result.Name)
	}
	return names
}

func TestPlaceholderImageIsRefused(t *testing.T) {
	c := newCluster(t)
	install := func(values string) error {
		_, err := template(t, "--dry-run=server", "--kubeconfig", c.kubeconfig, "--set", values)
		return err
	}
	if err := install("services.enabled=true"); err == nil || !strings.Contains(err.Error(), "is a placeholder") {
		t.Errorf("got %v, want an error about the placeholder", err)
	}
	unedited := filepath.Join(root, "charts/lvs-operator/examples/values.yaml")
	_, err := template(t, "--dry-run=server", "--kubeconfig", c.kubeconfig, "--values", unedited)
	if err == nil || !strings.Contains(err.Error(), "is a placeholder") {
		t.Errorf("got %v for the unedited example values, want an error about the placeholder", err)
	}
	for _, values := range []string{"image.tag=dev", "image.pullPolicy=Never", "image.repository=example.com/lvs"} {
		must(t, install(values))
	}
	node := &corev1.Node{Status: corev1.NodeStatus{Images: []corev1.ContainerImage{{Names: []string{"lvs-operator.local/lvs-operator:dev"}}}}}
	node.Name = "imported"
	must(t, c.Client.Create(t.Context(), node))
	must(t, install("services.enabled=true"))
}

func TestUpgradeToThePlaceholderImageIsRefused(t *testing.T) {
	c := newCluster(t)
	c.install(t)
	upgrade := func(values string, refused bool) {
		t.Helper()
		_, err := run(t, "HELM", upgradeCommand("--dry-run=server", "--kubeconfig", c.kubeconfig, "--set", "skipCRDCheck=true,"+values)...)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "replaced by the placeholder") {
			t.Errorf("%s: got %v, want refused = %t", values, err, refused)
		}
	}
	const forgetful, placeholder = "director.logLevel=debug", "lvs-operator.local/lvs-operator:dev"
	upgrade(forgetful, true)
	for _, values := range []string{"image.tag=dev", "image.pullPolicy=Never", "forceRevision=2"} {
		upgrade(values, false)
	}
	_, err := template(t, "--is-upgrade")
	must(t, err)

	t.Log("a node lists other images, has imported the placeholder, or may have omitted it")
	node := &corev1.Node{}
	node.Name = "first"
	must(t, c.Client.Create(t.Context(), node))
	other := corev1.ContainerImage{Names: []string{"other"}}
	for i, images := range [][]corev1.ContainerImage{{other}, {other, {Names: []string{placeholder}}}, slices.Repeat([]corev1.ContainerImage{other}, 50)} {
		node.Status.Images = images
		must(t, c.Client.Status().Update(t.Context(), node))
		upgrade(forgetful, i == 0)
	}
	must(t, c.Client.Delete(t.Context(), node))

	t.Log("Flux manages the release, or the placeholder already runs")
	const directors = "daemonset/lvs-operator-director"
	c.run(t, "KUBECTL", "label", directors, "--namespace", namespace, "helm.toolkit.fluxcd.io/name=lvs")
	upgrade(forgetful, false)
	c.run(t, "KUBECTL", "label", directors, "--namespace", namespace, "helm.toolkit.fluxcd.io/name-")
	c.run(t, "KUBECTL", "set", "image", directors, "--namespace", namespace, "*="+placeholder)
	upgrade(forgetful, false)
}
