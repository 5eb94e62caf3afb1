//go:build e2e

package kubeadm

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

const (
	newCluster     = "A new kubeadm cluster"
	operator       = "kubectl --request-timeout=20s -n lvs-operator-system "
	upgrade        = "helm upgrade lvs-operator charts/lvs-operator -n lvs-operator-system --reuse-values "
	apiAnswers     = "curl -fsk -m 10 https://192.168.11.100:6443/readyz"
	serviceAnswers = "curl -fs -m 10 http://192.168.11.200"
	// The stub image has no programs for kube-proxy.
	useNodePrograms = `kubectl -n kube-system patch daemonset kube-proxy -p '{"spec": {"template": {"spec": {
		"volumes": [{"name": "usr", "hostPath": {"path": "/usr"}}],
		"containers": [{"name": "kube-proxy", "volumeMounts": [{"name": "usr", "mountPath": "/usr"},
			{"name": "usr", "mountPath": "/lib", "subPath": "lib"}, {"name": "usr", "mountPath": "/lib64", "subPath": "lib64"}]}]}}}}'`
)

type walkthrough struct {
	*site
	secrets *strings.Replacer
}

func TestKubeadm(t *testing.T) {
	w := &walkthrough{site: newSite(t)}
	step := func(name string, run func(*testing.T)) {
		if !t.Run(name, run) {
			t.Log(w.try(t, admin, operator+"-s https://"+addresses[first]+":6443 get -A -o wide nodes,pods,directors,virtualservers"))
			t.FailNow()
		}
	}
	step("init", w.initialize)
	step("install without a network plugin", w.install)
	step("join", w.join)
	step("a Service beside the VIP", w.expose)
	step("a mistyped address", w.mistype)
	step("a deleted VirtualServer", w.restore)
	step("a power cut", w.cutPower)
	step("a cold start", w.coldStart)
	step("reset and join", w.rejoin)
	step("another owner", w.leave)
}

func (w *walkthrough) initialize(t *testing.T) {
	w.sh(t, first, guide(t, newCluster, "ip address add"))
	w.secrets = w.kubeadmInit(t, guide(t, newCluster, "kubeadm init"))
	must(t, os.WriteFile(w.kubeconfig(), []byte(w.sh(t, first, "cat /etc/kubernetes/admin.conf")), 0o600))
	w.sh(t, admin, useNodePrograms)
}

func (w *walkthrough) install(t *testing.T) {
	w.sh(t, admin, guide(t, newCluster, "kubectl apply"))
	w.sh(t, admin, guide(t, newCluster, "helm install")+" --set "+w.deployment.ImageValues())
	w.sh(t, admin, guide(t, newCluster, "HandoverReady"))
	w.sh(t, first, guide(t, newCluster, "ip address del"))
	w.awaitServers(t, "1")
	w.sh(t, admin, "kubectl wait node/"+first+" --for=condition=Ready=False --timeout=20s")
}

func (w *walkthrough) awaitServers(t *testing.T, count string) {
	t.Helper()
	w.await(t, admin, apiAnswers)
	w.await(t, admin, operator+"wait virtualserver/control-plane --for=jsonpath={.status.realServerCounts.ready}="+count)
}

func (w *walkthrough) joinSecond(t *testing.T) {
	t.Helper()
	w.sh(t, second, w.secrets.Replace(guide(t, newCluster, "--certificate-key"))+labFlags)
}

func (w *walkthrough) join(t *testing.T) {
	w.joinSecond(t)
	w.sh(t, worker, w.secrets.Replace(guide(t, newCluster, "kubeadm join"))+labFlags)
	w.sh(t, worker, "grep server:.*192.168.11.100 /etc/kubernetes/kubelet.conf")
	// Two directors leave the host enough CPU time.
	w.await(t, admin, "kubectl label node "+worker+" lvs-operator.io/director=false")
	for node := range addresses {
		w.sh(t, node, cluster.InstallPlugin)
	}
	w.awaitServers(t, "2")
	w.await(t, admin, "kubectl wait nodes --all --for=condition=Ready")
	report := w.sh(t, admin, guide(t, "Before you begin", "kubectl lvs check"))
	if strings.Contains(report, "power failure") || !strings.Contains(report, "their own API server") {
		t.Errorf("the check does not confirm the installation:\n%s", report)
	}
}

func (w *walkthrough) expose(t *testing.T) {
	w.sh(t, admin, upgrade+"--set range=192.168.11.200-192.168.11.220")
	w.sh(t, admin, "kubectl create deployment hello --image="+cluster.ResponderImage)
	w.sh(t, admin, "kubectl expose deployment hello --port=80 --type=LoadBalancer")
	w.await(t, admin, serviceAnswers)

	// The same pod, through the NodePort rules of the real kube-proxy on all nodes.
	w.sh(t, admin, "kubectl create service nodeport nodes --tcp=80 --node-port=30080; kubectl set selector service nodes app=hello")
	w.sh(t, admin, upgrade+`--set-json 'pool.allow=[{"addresses": ["192.168.11.230"], "nodes": {"ports": [{"port": 30080}]}}]'`)
	w.sh(t, admin, `echo '{"apiVersion": "lvs-operator.io/v1alpha1", "kind": "VirtualServer", "metadata": {"name": "nodes"}, "spec": {
		"addresses": ["192.168.11.230"], "ports": [{"port": 80, "targetPort": 30080}], "nodeSelector": {}, "scheduler": "rr",
		"passiveDetection": "Disabled", "healthChecks": [{"type": "TCP"}]}}' | kubectl apply -f -`)
	w.await(t, admin, "kubectl wait virtualserver/nodes --for=jsonpath={.status.realServerCounts.ready}=3")
	w.sh(t, admin, "for i in $(seq 9); do curl -fsS -m 10 http://192.168.11.230; done; kubectl delete virtualserver nodes")
}

func (w *walkthrough) mistype(t *testing.T) {
	for _, value := range []string{"controlPlane.address=192.168.11.101", "controlPlane.address=", "director.nodeSelector.zone=a"} {
		if _, err := w.try(t, admin, upgrade+"--set "+value); err == nil || !strings.Contains(err.Error(), "nothing was changed") {
			t.Fatalf("%s: got %v, want a refusal", value, err)
		}
	}
	w.sh(t, worker, apiAnswers)
}

func (w *walkthrough) restore(t *testing.T) {
	w.sh(t, admin, operator+"delete virtualserver control-plane")
	w.sh(t, admin, strings.ReplaceAll(guide(t, "If the VIP is gone", "helm upgrade"), "NODE", addresses[first]))
	w.awaitServers(t, "2")
}

// wantWorkerReady fails unless the worker is Ready without interruption, until its first heartbeat after an event.
func (w *walkthrough) wantWorkerReady(t *testing.T, event func()) {
	t.Helper()
	const readySince = `kubectl get node ` + worker + ` -o 'jsonpath={.status.conditions[?(@.status=="True")].lastTransitionTime}'`
	before := w.sh(t, admin, readySince)
	event()
	w.awaitHeartbeat(t)
	if after := w.sh(t, admin, readySince); before == "" || after != before {
		t.Errorf("the worker has been Ready since %q, want since %q", after, before)
	}
}

// awaitHeartbeat waits until the worker's kubelet renews its Lease, which it does through the VIP.
func (w *walkthrough) awaitHeartbeat(t *testing.T) {
	t.Helper()
	const renewed = "kubectl --request-timeout=20s -n kube-node-lease get lease " + worker + " -o jsonpath={.spec.renewTime}"
	w.await(t, admin, "expr $("+renewed+") '>' "+time.Now().UTC().Format(time.RFC3339))
}

func (w *walkthrough) cutPower(t *testing.T) {
	w.await(t, admin, "kubectl wait directors "+first+" "+second+" --for=condition=ConnectionsSynced")
	active := w.sh(t, admin, operator+"get virtualserver control-plane -o jsonpath={.status.addresses[0].director}")
	w.wantWorkerReady(t, func() {
		w.powerOff(t, active)
		w.awaitServers(t, "1")
		w.await(t, admin, serviceAnswers)
		w.await(t, admin, "kubectl wait node/"+active+" --for=condition=Ready=Unknown")
	})
	// The cold start follows.
	w.powerOff(t, map[string]string{first: second, second: first}[active], worker)
}

func (w *walkthrough) coldStart(t *testing.T) {
	w.sh(t, admin, "! "+apiAnswers)
	w.powerOn(t, worker, first, second)
	w.awaitServers(t, "2")
	w.awaitHeartbeat(t)
	w.await(t, admin, "kubectl wait nodes --all --for=condition=Ready")
	w.await(t, admin, serviceAnswers)
}

func (w *walkthrough) rejoin(t *testing.T) {
	const section = "Reset a node"
	w.wantWorkerReady(t, func() {
		w.sh(t, second, guide(t, section, "kubeadm reset"))
		_, err := w.try(t, second, "ip address show dummy-lvs >&2; ipvsadm --clear; "+apiAnswers)
		t.Logf("the VIP from the node before its reboot: %v", err)
		guide(t, section, "reboot")
		w.powerOff(t, second)
		w.awaitServers(t, "1")
		w.sh(t, admin, strings.ReplaceAll(guide(t, section, "kubectl delete"), "NAME", second))
		w.powerOn(t, second)
		w.joinSecond(t)
		w.awaitServers(t, "2")
	})
}

func (w *walkthrough) leave(t *testing.T) {
	const section = "Give the address up"
	w.wantWorkerReady(t, func() {
		w.sh(t, first, guide(t, section, "ip address add"))
		w.await(t, admin, guide(t, section, "wait"))
		w.sh(t, admin, strings.ReplaceAll(guide(t, section, "helm uninstall"), "NODE", addresses[first]))
		w.sh(t, first, "ip address show eth0 | grep 192.168.11.100/ && ! ip link show dummy-lvs")
	})
}
