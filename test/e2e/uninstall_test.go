//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
)

// uninstalls removes the chart while two directors run and a pod is a real server. Every node must
// be restored. A DirectorPool that the chart did not create stays, and a later installation works
// again.
func uninstalls(t *testing.T, s *suite) {
	if strings.Contains(s.initialState[director1], "dummy-lvs") {
		t.Fatal("the lab is left over from an earlier run, so the initial state of its nodes is unknown; run go run ./hack/lab --name e2e down first")
	}
	const name = "uninstall"
	s.awaitNode(t, worker)
	s.labelDirector2(t, new("true"))
	t.Cleanup(func() { s.labelDirector2(t, nil) })
	kept := &v1alpha1.DirectorPool{Name: name}
	kept.Spec.NodeSelector.MatchLabels = map[string]string{"none": "such"}
	if err := s.api.Create(t.Context(), kept); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.api.Delete(context.Background(), kept) })
	s.deploy(t, workerDeployment(name))
	pod := s.awaitOnlyPod(t, name)
	initial := s.inPod(t, pod, "ip -o address show dev lo")
	s.create(t, podVirtualServer(name, name, podVIP))
	s.awaitPods(t, name, 1)
	s.awaitDirector(t, director2)

	s.logAgent(t, worker)
	if err := s.deployment.Uninstall(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Logf("%s: helm returned", time.Now().Format(time.TimeOnly))
	s.wantUninstalled(t)
	if now := s.inPod(t, pod, "ip -o address show dev lo"); now != initial {
		t.Errorf("the pod's lo was not restored:\n%s\nwant\n%s", now, initial)
	}
	if err := s.api.Get(t.Context(), types.NamespacedName{Name: name}, kept); err != nil || kept.Annotations[v1alpha1.AnnotationRemoval] == "" {
		t.Errorf("the pool has annotations %v (%v), want the removal annotation", kept.Annotations, err)
	}

	if err := s.deployment.Install(t.Context()); err != nil {
		t.Fatal(err)
	}
	var set appsv1.DaemonSet
	key := types.NamespacedName{Namespace: deploy.Namespace, Name: deploy.DaemonSet}
	if err := s.api.Get(t.Context(), key, &set); err != nil || string(set.UID) == kept.Annotations[v1alpha1.AnnotationRemoval] {
		t.Errorf("the removal annotation in %v matches the new DaemonSet (%v)", kept.Annotations, err)
	}
	s.awaitPods(t, name, 1)
	await(t, time.Minute, func() string {
		if s.announces(director1) || s.announces(director2) {
			return ""
		}
		return "no director of the new installation announces"
	})
}

// wantUninstalled fails the test unless all nodes are restored, and no Director or Lease is left.
func (s *suite) wantUninstalled(t *testing.T) {
	t.Helper()
	for node, now := range s.nodeStates(t) {
		if was := s.initialState[node]; now != was {
			t.Errorf("%s was not restored:\n%s\nwant\n%s", node, now, was)
		}
	}
	var directors v1alpha1.DirectorList
	if err := s.api.List(t.Context(), &directors); err != nil || len(directors.Items) != 0 {
		t.Errorf("%d Directors are left (%v)", len(directors.Items), err)
	}
	var leases coordinationv1.LeaseList
	// The manual lists the manager's Lease among the objects that remain.
	others := client.MatchingFieldsSelector{Selector: fields.OneTermNotEqualSelector("metadata.name", "lvs-manager")}
	if err := s.api.List(t.Context(), &leases, client.InNamespace(deploy.Namespace), others); err != nil || len(leases.Items) != 0 {
		t.Errorf("%d Leases are left (%v)", len(leases.Items), err)
	}
}

// nodeStates returns the nodeState of every node, without Calico's pod interfaces.
func (s *suite) nodeStates(t *testing.T) map[string]string {
	t.Helper()
	states := map[string]string{}
	for _, node := range s.lab.Config().Nodes() {
		var lines []string
		for line := range strings.Lines(s.nodeState(t, node.Name)) {
			if !strings.HasPrefix(line, "cali") {
				lines = append(lines, line)
			}
		}
		states[node.Name] = strings.Join(lines, "")
	}
	return states
}

// logAgent logs each status update of a node's agent, and after a failure the end of its output. A
// hard link preserves the log file, which the kubelet deletes with the pod.
func (s *suite) logAgent(t *testing.T, node string) {
	t.Helper()
	const kept = "/var/log/uninstalled-agent.log"
	s.run(t, node, "sh", "-c", "ln -f $(ls -t /var/log/pods/*/realserver/*.log | head -1) "+kept)
	t.Cleanup(func() {
		if t.Failed() {
			output, err := s.lab.Output(context.Background(), node, "tail", "-n", "20", kept)
			t.Logf("end of the agent's log:\n%s (%v)", output, err)
		}
	})
	changes, err := s.api.Watch(t.Context(), &v1alpha1.RealServerNodeList{}, client.MatchingFields{"metadata.name": node})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	t.Cleanup(func() { changes.Stop(); <-ended })
	go func() {
		defer close(ended)
		for change := range changes.ResultChan() {
			if now, is := change.Object.(*v1alpha1.RealServerNode); is {
				output, _ := json.Marshal([]any{now.Status.Counts, now.Status.Pods, now.Status.Conditions})
				t.Logf("%s: status of the agent on %s: %s", time.Now().Format(time.TimeOnly), node, output)
			}
		}
	}()
}
