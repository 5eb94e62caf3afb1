//go:build install && envtest

package install

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const runningObjects = `
{apiVersion: v1, kind: Node, spec: {taints: [{key: dedicated, effect: NoSchedule}]}, metadata: {name: first, labels:
  {kubernetes.io/os: linux, lvs-operator.io/director: "true", node-role.kubernetes.io/control-plane: "", zone: a}}}
---
{apiVersion: v1, kind: Node, metadata: {name: worker, labels: {kubernetes.io/os: linux, lvs-operator.io/director: "true", zone: b}}}
---
{apiVersion: lvs-operator.io/v1alpha1, kind: Director, metadata: {name: first}, spec: {nodeName: first, directorPoolName: default}}
---
{apiVersion: lvs-operator.io/v1alpha1, kind: AddressClaim, metadata: {name: 192.168.11.200},
  spec: {address: 192.168.11.200, directorPoolName: default, holders: [{namespace: shop, service: web, uid: u, ports: [80/TCP]}]}}
`

// upgrade fails the test unless a refusal contains want, or want is empty and the upgrade succeeds.
func (c cluster) upgrade(t *testing.T, values, want string) {
	t.Helper()
	_, err := run(t, "HELM",
		"upgrade", "lvs-operator", filepath.Join(root, "charts/lvs-operator"), "--namespace", namespace, "--kubeconfig", c.kubeconfig,
		"--reuse-values", "--set", "skipCRDCheck=true,"+values,
	)
	_, refusal, _ := strings.Cut(fmt.Sprint(err), "nothing was changed")
	if (err == nil) != (want == "") || !strings.Contains(refusal, want) {
		t.Errorf("%s: got %v, want the refusal %q", values, err, want)
	}
}

func TestHarmfulUpgradesAreRefused(t *testing.T) {
	c := newCluster(t)
	c.install(t, "--set", "controlPlane.address=192.168.11.100,range=",
		"--set-json", `pool.bgp={"localASN":4200000000,"peers":[{"name":"router","address":"192.168.11.1","asn":64512}]}`)
	file := filepath.Join(t.TempDir(), "objects.yaml")
	if err := os.WriteFile(file, []byte("---"+runningObjects), 0o600); err != nil {
		t.Fatal(err)
	}
	c.run(t, "KUBECTL", "apply", "-f", file)
	c.run(t, "KUBECTL", "patch", "director", "first", "--subresource=status", "--type=merge", "-p", `{"status":{"interface":"eth0"}}`)
	for values, want := range map[string]string{
		"controlPlane.address=192.168.11.101":     "delete virtualservers.lvs-operator.io control-plane",
		"controlPlane.address=":                   "set it to 192.168.11.100",
		"controlPlane.port=6433":                  "leave port 6443",
		"pool.name=other":                         "which VirtualServers use",
		"pool.election.groups=2":                  "immutable",
		"pool.election.leaseDuration=1s":          "leaseDuration must be",
		"pool.allow[0].nodes.port=80":             "nodes.port is unknown",
		"pool.allow[0].nodes.ports[0].port=65536": "from 1 to 65535",
		"range=192.168.11.200/27":                 "without host bits",
		"range=192.168.11.200-300":                "is 192.168.11.200-192.168.11.300",
		"pool.allow[0].name=control-plane":        "unique names",
		"pool.interface=eht0":                     "Verify that eht0",
		"pool.bgp.localASN=64514":                 "end all sessions",
		"pool.gateways[0].address=192.168.11.100": "another gateway",
		"director.nodeSelector.zone=b":            "all of first",
		"realServer.tolerations[0].key=other":     "all of first",
		"manager.metricsPort=7957":                "host port 7957",
		"pool.interface.name=eht0":                "Verify that eht0",
		"pool.nodeSelector.matchLabels.zone=b":    "all of first",
		"pool.guard=Disabled":                     "must stay enabled",
		"pool.ipvs.tcpTimeout=1.5h":               "tcpTimeout must be whole seconds",
		"fullnameOverride=edge":                   "Set it to lvs-operator,",
	} {
		c.upgrade(t, values, want)
	}
	c.upgrade(t, "director.nodeSelector.zone=a,pool.interface=eth0,pool.election.leaseDuration=1m,range={10.0.0.1-9,10.0.0.32/27,fd00::/120}", "")
	if got := c.run(t, "KUBECTL", "get", "directorpool", "default", "-o=jsonpath={.spec.allow[*].name}"); got != "control-plane services" {
		t.Errorf("the rules are %q, so the primary interface may move", got)
	}

	t.Log("the override lasts for one revision, and neither a recovery nor a rollback needs it")
	c.upgrade(t, "director.nodeSelector.zone=c", "forceRevision=3")
	c.upgrade(t, "director.nodeSelector.zone=c,forceRevision=3", "")
	c.upgrade(t, "controlPlane.address=", "forceRevision=4")
	c.upgrade(t, "director.nodeSelector.zone=a", "")
	c.run(t, "HELM", "rollback", "lvs-operator", "1", "--namespace", namespace)

	t.Log("the steps of the refusal")
	c.run(t, "KUBECTL", "delete", "virtualserver", "control-plane", "--namespace", namespace)
	c.upgrade(t, "controlPlane.address=192.168.11.200", "Service shop/web")
	c.upgrade(t, "controlPlane.address=192.168.11.101", "")
	if notes := c.run(t, "HELM", "get", "notes", "lvs-operator", "--namespace", namespace); strings.Contains(notes, "no DirectorPool") {
		t.Errorf("the notes deny the pool:\n%s", notes)
	}
}

func TestControlPlaneObjects(t *testing.T) {
	values := []string{"--set", "controlPlane.address=10.0.0.100,pool.allow[0].addresses={192.168.11.200}"}
	rendered := chart(t, values...)
	manager := typed[appsv1.Deployment](t, rendered, "Deployment/lvs-operator-manager").Spec.Template.Spec
	for _, key := range []string{"CriticalAddonsOnly", "node.cloudprovider.kubernetes.io/uninitialized"} {
		if !toleratesNoExecute(manager, key) {
			t.Errorf("the manager does not tolerate %s", key)
		}
	}
	if pool := typed[v1alpha1.DirectorPool](t, rendered, "DirectorPool/default"); pool.Spec.Allow[0].Name == "control-plane" {
		t.Error("the VIP's rule comes first, and moves the primary interface")
	}
	for key, want := range map[string]string{
		"VirtualServer/control-plane": "Prune=false,Delete=false", "DirectorPool/default": "Prune=false,Delete=false",
		"DaemonSet/lvs-operator-director": "Delete=false", "ClusterRoleBinding/lvs-operator-realserver": "Delete=false",
	} {
		if !strings.Contains(fmt.Sprint(rendered[key]), "argocd.argoproj.io/sync-options:"+want) {
			t.Errorf("%s lacks %s, so Argo CD could delete it", key, want)
		}
	}
	job := typed[batchv1.Job](t, hooks(t, values...), "Job/lvs-operator-uninstall").Spec.Template.Spec
	if toleratesNoExecute(job, corev1.TaintNodeUnreachable) || !toleratesNoExecute(job, corev1.TaintNodeNotReady) {
		t.Errorf("the Job must run on a node without a network plugin, but not on a dead one: %v", job.Tolerations)
	}
}

func toleratesNoExecute(pod corev1.PodSpec, key string) bool {
	return slices.ContainsFunc(pod.Tolerations, func(t corev1.Toleration) bool {
		return (t.Key == "" || t.Key == key) && t.Effect != corev1.TaintEffectNoSchedule
	})
}

func TestUnchangedValuesAreNotRefused(t *testing.T) {
	c := newCluster(t)
	c.install(t, "--values", filepath.Join(root, "test/released/testdata/0.9.0/values/control-plane.yaml"),
		"--set", "monitoring.podMonitor=false,monitoring.prometheusRule=false,services.internalClients=ClusterProxy,flowCache.enabled=true")
	c.upgrade(t, "director.logLevel=warn", "")
}

func TestUpgradesThatStopAllDirectorsAreRefused(t *testing.T) {
	c := newCluster(t)
	digest := "sha256:" + strings.Repeat("a", 64)
	c.install(t, "--set", "controlPlane.address=192.168.11.100,image.digest="+digest)
	file := filepath.Join(t.TempDir(), "objects.yaml")
	must(t, os.WriteFile(file, []byte("---"+runningObjects), 0o600))
	c.run(t, "KUBECTL", "apply", "-f", file)
	c.run(t, "KUBECTL", "patch", "daemonset", "lvs-operator-director", "--namespace", namespace, "--subresource=status", "--type=merge",
		"-p", `{"status":{"desiredNumberScheduled":3}}`)
	const unavailable = "director.updateStrategy.rollingUpdate.maxUnavailable="
	affinity := func(kind, key, operator, value string) string {
		path := "director.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0]." + kind + "[0]"
		return fmt.Sprintf("%[1]s.key=%s,%[1]s.operator=%[3]s,%[1]s.values={%[4]s}", path, key, operator, value)
	}
	c.upgrade(t, unavailable+"3", "all 3 directors")
	c.upgrade(t, unavailable+"67%", "all 3 directors")
	c.upgrade(t, affinity("matchExpressions", "zone", "NotIn", "a"), "all of first")
	c.upgrade(t, affinity("matchFields", "metadata.name", "In", "worker"), "all of first")
	c.upgrade(t, "image.tag=next", "clear the digest")
	c.upgrade(t, affinity("matchExpressions", "zone", "In", "a")+","+unavailable+"66%,image.tag=next,image.digest=,"+
		"fullnameOverride=lvs-operator,commonLabels.team=net,pool.nodeSelector.matchLabels.zone=a", "")
	c.upgrade(t, "director.updateStrategy.type=OnDelete,commonLabels.team=other", "")
}
