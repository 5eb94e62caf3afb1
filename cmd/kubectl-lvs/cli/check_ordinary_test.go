package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

func minutesAgo(minutes int) string {
	return time.Now().Add(-time.Duration(minutes) * time.Minute).UTC().Format(time.RFC3339)
}

// clusterOf has a node for each address, which became Ready some minutes ago. The nodes are named n0, n1 and so on.
func clusterOf(readyMinutes int, addresses ...string) map[string]string {
	var nodes []string
	for i, address := range addresses {
		nodes = append(nodes, fmt.Sprintf(`{"metadata": {"name": "n%d"}, "status": {"addresses": [{"type": "InternalIP", "address": %q}],
			"conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": %q}],
			"nodeInfo": {"kernelVersion": "6.12.0", "operatingSystem": "linux"}}}`, i, address, minutesAgo(readyMinutes)))
	}
	return map[string]string{
		"version": `{"gitVersion": "v1.34.0"}`, "nodes": list("v1", "Node", strings.Join(nodes, ",")),
		"services": list("v1", "Service", ""), "daemonsets": list("apps/v1", "DaemonSet", ""), "pods": list("v1", "Pod", ""),
		"directorpools": list(ownAPI, "DirectorPool", ""), "virtualservers": list(ownAPI, "VirtualServer", ""),
	}
}

// wantNone fails if check -o json has a result with one of the statuses.
func wantNone(t *testing.T, bodies map[string]string, args, statuses string) {
	t.Helper()
	_, output := runAgainst(t, bodies, "check -o json "+args)
	var results []struct{ Name, Status, Message string }
	if err := json.Unmarshal([]byte(output), &results); err != nil || len(results) == 0 {
		t.Fatalf("%v: %s", err, output)
	}
	for _, r := range results {
		if strings.Contains(statuses, r.Status) {
			t.Errorf("unexpected result: %+v", r)
		}
	}
}

// Scripts require every result to be ok, and neither a large network nor a working tunnel is a fault.
func TestCheckAcceptsNodesOutsideTheRangesSlash24(t *testing.T) {
	t.Run("a /22 before the installation", func(t *testing.T) {
		wantNone(t, clusterOf(60, "10.0.0.2", "10.0.1.2"), "--range=10.0.0.240/28", "advice warning failed")
	})
	t.Run("a node behind a router", func(t *testing.T) {
		const director = `{"metadata": {"name": "n%d"}, "spec": {"directorPoolName": "default"},
			"status": {"address": "10.0.0.%[2]d", "addresses": ["10.0.0.%[2]d/24"]}}`
		bodies := clusterOf(60, "10.0.0.2", "10.0.0.3", "10.0.1.2")
		bodies["directorpools"] = list(ownAPI, "DirectorPool",
			`{"metadata": {"name": "default"}, "spec": {"allow": [{"name": "lan", "services": "Automatic", "addresses": ["10.0.0.240/28"]}]}}`)
		bodies["directors"] = list(ownAPI, "Director", fmt.Sprintf(director, 0, 2)+","+fmt.Sprintf(director, 1, 3))
		bodies["realservernodes"] = list(ownAPI, "RealServerNode", `{"metadata": {"name": "n2"}, "status": {"addresses": ["10.0.1.2/24"]}}`)
		wantNone(t, bodies, "", "advice warning failed")
	})
}

// withManager adds a pool, and a manager on n0 that handles only its own class. Its pod is a day old.
func withManager(bodies map[string]string, status string) map[string]string {
	metadata := fmt.Sprintf(`"metadata": {"name": "manager", "creationTimestamp": %q, "labels": {"app.kubernetes.io/component": "manager"}}`,
		minutesAgo(24*60))
	bodies["directorpools"] = list(ownAPI, "DirectorPool", `{"metadata": {"name": "default"}}`)
	bodies["deployments"] = list("apps/v1", "Deployment", "{"+metadata+"}")
	bodies["pods"] = list("v1", "Pod", "{"+metadata+`, "spec": {"nodeName": "n0"}, "status": {`+status+"}}")
	return bodies
}

// afterBoot has the statuses through which a healthy pod passes after its node has booted.
func afterBoot() map[string]string {
	unready := func(minutes int, container string) string {
		return fmt.Sprintf(`"conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": %q}], "containerStatuses": [{%s}]`,
			minutesAgo(minutes), container)
	}
	exited := fmt.Sprintf(`"restartCount": 3, "lastState": {"terminated": {"exitCode": 1, "startedAt": %[1]q, "finishedAt": %[1]q}}`, minutesAgo(1))
	return map[string]string{
		"it was off overnight":     unready(8*60, `"state": {"waiting": {"reason": "ContainerCreating"}}`),
		"it waits for its restart": unready(1, exited+`, "state": {"waiting": {"reason": "CrashLoopBackOff"}}`),
		"it runs again":            unready(1, exited+`, "state": {"running": {}}`),
	}
}

func TestCheckDoesNotFailRightAfterABoot(t *testing.T) {
	for name, status := range afterBoot() {
		t.Run(name, func(t *testing.T) { wantNone(t, withManager(clusterOf(1, "10.0.0.2"), status), "", "failed") })
	}
}

func TestCheckFailsFiveMinutesAfterABoot(t *testing.T) {
	for name, status := range afterBoot() {
		if exit, output := runAgainst(t, withManager(clusterOf(5, "10.0.0.2"), status), "check"); exit != 1 {
			t.Errorf("%s: got the status %d, want 1:\n%s", name, exit, output)
		}
	}
}

func TestCheckExplainsPendingServicesBesideKubeVIPForTheControlPlane(t *testing.T) {
	bodies := withManager(clusterOf(60, "10.0.0.2"), `"conditions": [{"type": "Ready", "status": "True"}]`)
	bodies["daemonsets"] = list("apps/v1", "DaemonSet", `{"metadata": {"namespace": "kube-system", "name": "kube-vip-ds"},
		"spec": {"template": {"spec": {"containers": [{"image": "ghcr.io/kube-vip/kube-vip:v1.0.0"}]}}}}`)
	bodies["services"] = list("v1", "Service", `{"metadata": {"name": "web"}, "spec": {"type": "LoadBalancer"}}`)
	if _, output := runAgainst(t, bodies, "check"); !strings.Contains(output, "stay pending") {
		t.Errorf("the pending Service is not explained:\n%s", output)
	}
}
