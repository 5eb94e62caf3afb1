package preflight

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

var now = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

func ago(minutes int) metav1.Time {
	return metav1.NewTime(now.Add(-time.Duration(minutes) * time.Minute))
}

// The indexes of the pods of healthyInstallation.
const (
	directorA = iota
	directorB
	agentA
	agentB
	managerA
)

// healthyInstallation is a release named edge, which has run on the nodes a and b for an hour.
func healthyInstallation() *Facts {
	object := func(component, suffix string) metav1.ObjectMeta {
		name := "edge-" + component + suffix
		return metav1.ObjectMeta{
			Namespace: "lvs", Name: name, UID: types.UID(name), CreationTimestamp: ago(60),
			Labels: map[string]string{nameLabel: "lvs-operator", componentLabel: component, "helm.sh/chart": "lvs-operator-0.9.0"},
		}
	}
	f := &Facts{Operator: "lvs", Now: now}
	addPod := func(component, node string) {
		f.Components.Pods.Value.Items = append(f.Components.Pods.Value.Items, corev1.Pod{
			ObjectMeta: object(component, "-"+node), Spec: corev1.PodSpec{NodeName: node},
			Status: corev1.PodStatus{
				Phase:      corev1.PodRunning,
				Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: ago(60)}},
			},
		})
	}
	for _, component := range []string{"director", "realserver"} {
		status := appsv1.DaemonSetStatus{DesiredNumberScheduled: 2, NumberReady: 2}
		f.Components.DaemonSets.Items = append(f.Components.DaemonSets.Items, appsv1.DaemonSet{ObjectMeta: object(component, ""), Status: status})
		addPod(component, "a")
		addPod(component, "b")
	}
	f.Components.Deployments.Items = []appsv1.Deployment{{ObjectMeta: object("manager", ""), Status: appsv1.DeploymentStatus{ReadyReplicas: 1}}}
	addPod("manager", "a")
	for _, name := range []string{"a", "b"} {
		status := corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}
		f.Nodes.Value.Items = append(f.Nodes.Value.Items, corev1.Node{Name: name, Status: status})
	}
	f.Pools.Items = []v1alpha1.DirectorPool{{Name: "default"}}
	return f
}

func makeUnready(f *Facts, index, minutes int, containers ...corev1.ContainerStatus) *corev1.Pod {
	pod := &f.Components.Pods.Value.Items[index]
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: ago(minutes)}}
	pod.Status.ContainerStatuses = containers
	return pod
}

func waitingFor(reason string) corev1.ContainerStatus {
	return corev1.ContainerStatus{Name: "main", Image: "example.com/lvs:typo", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}}
}

// restarted is a running container whose previous run failed a minute ago.
func restarted(startedMinutesAgo int) corev1.ContainerStatus {
	last := &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled", StartedAt: ago(startedMinutesAgo), FinishedAt: ago(1)}
	return corev1.ContainerStatus{Name: "main", RestartCount: 4, LastTerminationState: corev1.ContainerState{Terminated: last}}
}

func removeChartLabels(f *Facts) {
	for i := range f.Components.DaemonSets.Items {
		delete(f.Components.DaemonSets.Items[i].Labels, "helm.sh/chart")
	}
}

func TestComponents(t *testing.T) {
	type testCase struct {
		change func(*Facts)
		// want lists the results that are not OK, and mentions is a part of their messages.
		want, mentions string
	}
	cases := map[string]testCase{
		"healthy":       {func(*Facts) {}, "", ""},
		"not installed": {func(f *Facts) { f.Components, f.Pools.Items = Components{}, nil }, "", ""},
		"another namespace": {func(f *Facts) {
			f.DaemonSets.Value, f.Components, f.Operator = f.Components.DaemonSets, Components{}, "lvs-operator-system"
		}, "director warning", "--operator-namespace=lvs"},
		"no pool":      {func(f *Facts) { f.Pools.Items = nil }, "DirectorPool warning", "chart value range"},
		"hidden pools": {func(f *Facts) { f.Pools.Items, f.PoolsGap = nil, "forbidden" }, "", ""},
		"rollout": {func(f *Facts) {
			makeUnready(f, directorA, 1, waitingFor("ContainerCreating"))
		}, "", ""},
		"rollout of the only pod": {func(f *Facts) { makeUnready(f, managerA, 4) }, "manager warning", "yet"},
		"the only pod terminates": {func(f *Facts) {
			f.Components.Pods.Value.Items[managerA].DeletionTimestamp = new(ago(0))
		}, "manager warning", "yet"},
		"the only pod is being replaced": {func(f *Facts) {
			f.Components.Pods.Value.Items = f.Components.Pods.Value.Items[:managerA]
			f.Components.Deployments.Items[0].ManagedFields = []metav1.ManagedFieldsEntry{{Time: new(ago(0))}, {}}
		}, "manager warning", "yet"},
		"five minutes": {func(f *Facts) {
			pod := makeUnready(f, managerA, 5)
			f.Components.Warnings.Items = []corev1.Event{
				{InvolvedObject: corev1.ObjectReference{UID: pod.UID}, LastTimestamp: ago(1), Message: "Readiness probe\nfailed"},
				{InvolvedObject: corev1.ObjectReference{UID: pod.UID}, LastTimestamp: ago(9), Message: "older"},
				{LastTimestamp: ago(0), Message: "another object"},
			}
		}, "manager failed", "(Readiness probe failed); run: kubectl -n lvs describe pod edge-manager-a"},
		"init container": {func(f *Facts) {
			makeUnready(f, directorA, 0, waitingFor("PodInitializing")).Status.InitContainerStatuses = []corev1.ContainerStatus{waitingFor("ErrImagePull")}
		}, "director failed", "example.com/lvs:typo"},
		"kustomize": {func(f *Facts) {
			removeChartLabels(f)
			makeUnready(f, agentA, 0, waitingFor("ErrImagePull"))
		}, "agent failed", "your manifests"},
		"crash loop": {func(f *Facts) {
			makeUnready(f, agentB, 0, waitingFor("CrashLoopBackOff"))
		}, "agent failed", "kubectl -n lvs logs edge-realserver-b -c main --previous"},
		"between crashes": {func(f *Facts) { makeUnready(f, agentB, 0, restarted(2)) }, "agent failed", "OOMKilled"},
		"reboot":          {func(f *Facts) { makeUnready(f, agentB, 0, restarted(50)) }, "", ""},
		"dead node": {func(f *Facts) {
			f.Nodes.Value.Items[1].Status.Conditions[0].Status = corev1.ConditionUnknown
			makeUnready(f, directorB, 30)
			makeUnready(f, agentB, 30, waitingFor("CrashLoopBackOff"))
		}, "director warning, agent warning", "node b is not Ready"},
		"unschedulable": {func(f *Facts) {
			f.Components.Pods.Value.Items[managerA].Status.Conditions = []corev1.PodCondition{
				{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: "Unschedulable", Message: "no free ports"},
			}
		}, "manager failed", "Unschedulable: no free ports"},
		"rejected pods": {func(f *Facts) {
			f.Components.Pods.Value.Items = nil
			f.Components.DaemonSets.Items[0].Status.DesiredNumberScheduled = 0
			f.Components.Warnings.Items = []corev1.Event{{InvolvedObject: corev1.ObjectReference{UID: "edge-realserver"}, Message: "violates PodSecurity"}}
		}, "director warning, agent failed, manager failed", "violates PodSecurity"},
		"quota": {func(f *Facts) {
			f.Components.Pods.Value.Items[managerA].Status.Phase = corev1.PodFailed
			f.Components.Deployments.Items[0].Status.Conditions = []appsv1.DeploymentCondition{
				{Type: appsv1.DeploymentReplicaFailure, Status: corev1.ConditionTrue, Message: "exceeded quota"},
			}
		}, "manager failed", "exceeded quota"},
		"one pod is never created": {func(f *Facts) {
			f.Components.DaemonSets.Items[1].Status.DesiredNumberScheduled = 3
		}, "agent warning", "a pod is missing"},
		"no pods are wanted": {func(f *Facts) {
			f.Components.Pods.Value.Items = f.Components.Pods.Value.Items[:agentA]
			f.Components.DaemonSets.Items[1].Status = appsv1.DaemonSetStatus{}
			f.Components.Deployments.Items[0].Spec.Replicas = new(int32(0))
		}, "", ""},
		"hidden pods": {func(f *Facts) { f.Components.Pods = Fact[corev1.PodList]{Gap: "forbidden"} }, "", ""},
		"hidden pods that are not ready": {func(f *Facts) {
			f.Components.Pods = Fact[corev1.PodList]{Gap: "forbidden"}
			f.Components.DaemonSets.Items[0].Status.NumberReady = 0
		}, "director warning", "forbidden"},
		"hidden Deployments": {func(f *Facts) {
			f.Components.Deployments.Items = nil
			makeUnready(f, managerA, 0, waitingFor("ErrImagePull"))
		}, "manager failed", "image.tag"},
	}
	for _, reason := range []string{"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull"} {
		cases["a rollout stops with "+reason] = testCase{
			func(f *Facts) { makeUnready(f, directorB, 0, waitingFor(reason)) },
			"director failed", "on b cannot get the image example.com/lvs:typo (" + reason + "); check the chart values image.repository",
		}
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			f := healthyInstallation()
			tc.change(f)
			var found []string
			messages := ""
			for _, r := range f.components() {
				if r.Status != OK {
					found = append(found, r.Name+" "+string(r.Status))
					messages += r.Message + "\n"
				}
			}
			if got := strings.Join(found, ", "); got != tc.want || !strings.Contains(messages, tc.mentions) {
				t.Errorf("got %q, want %q with %q:\n%s", got, tc.want, tc.mentions, messages)
			}
		})
	}
}
