package preflight

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// withDrainDelay is a healthyInstallation with a drain delay pod on each node. That of node b is the last pod.
func withDrainDelay() *Facts {
	f := healthyInstallation()
	pods := &f.Components.Pods.Value
	for _, i := range []int{directorA, directorB} {
		delay := pods.Items[i].DeepCopy()
		delay.Labels[componentLabel] = drainDelayLabel
		pods.Items[i].Spec.Containers = []corev1.Container{{Env: []corev1.EnvVar{{Name: "DRAIN_DELAY", Value: "10m"}}}}
		pods.Items = append(pods.Items, *delay)
		f.Directors = append(f.Directors, v1alpha1.Director{
			Name: delay.Spec.NodeName, Spec: v1alpha1.DirectorSpec{DirectorPoolName: "default"},
		})
	}
	return f
}

func drainDelayResults(f *Facts) (text string) {
	for _, r := range Evaluate(f, nil) {
		if r.Name == "drain delay" {
			text += string(r.Status) + ": " + r.Message
		}
	}
	return text
}

func TestDrainDelayPodMustRun(t *testing.T) {
	const warning = "warning: no drain delay pod runs on b,"
	for name, tc := range map[string]struct {
		change func(*corev1.Pod)
		want   string
	}{
		"running":     {func(*corev1.Pod) {}, "ok: a drain of a"},
		"pending":     {func(pod *corev1.Pod) { pod.Status.Phase = corev1.PodPending }, warning},
		"failed":      {func(pod *corev1.Pod) { pod.Status.Phase = corev1.PodFailed }, warning},
		"terminating": {func(pod *corev1.Pod) { pod.DeletionTimestamp = new(ago(0)) }, warning},
		"crashing": {func(pod *corev1.Pod) {
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{waitingFor("CrashLoopBackOff")}
		}, warning},
	} {
		f := withDrainDelay()
		pods := f.Components.Pods.Value.Items
		tc.change(&pods[len(pods)-1])
		if got := drainDelayResults(f); !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestMissingDrainDelayPod(t *testing.T) {
	arguments := func(args ...string) func(*Facts) {
		return func(f *Facts) { f.Components.Pods.Value.Items[directorB].Spec.Containers[0].Args = args }
	}
	taint := func(key string) func(*Facts) {
		return func(f *Facts) {
			f.Nodes.Value.Items[1].Spec.Taints = []corev1.Taint{{Key: key, Effect: corev1.TaintEffectNoExecute}}
		}
	}
	for name, tc := range map[string]struct {
		change func(*Facts)
		warns  bool
	}{
		"by default":             {func(*Facts) {}, true},
		"a permanent taint":      {taint("dedicated"), true},
		"the autoscaler's taint": {taint("ToBeDeletedByClusterAutoscaler"), false},
		"a cordoned node":        {func(f *Facts) { f.Nodes.Value.Items[1].Spec.Unschedulable = true }, false},
		"a dead node":            {func(f *Facts) { f.Nodes.Value.Items[1].Status.Conditions = nil }, false},
		"a starting director":    {func(f *Facts) { makeUnready(f, directorB, 0) }, false},
		"a lone director":        {func(f *Facts) { f.Directors[0].Spec.DirectorPoolName = "other" }, false},
		"without sync":           {func(f *Facts) { f.Pools.Items[0].Spec.ConnectionSync.Mode = v1alpha1.ConnectionSyncDisabled }, false},
		"the value 0":            {func(f *Facts) { f.Components.Pods.Value.Items[directorB].Spec.Containers[0].Env = nil }, false},
		"0 in extraArgs":         {arguments("--drain-delay=0s"), false},
		"hidden pods":            {func(f *Facts) { f.Components.Pods = Fact[corev1.PodList]{Gap: "forbidden"} }, false},
	} {
		f := withDrainDelay()
		pods := &f.Components.Pods.Value
		pods.Items = slices.Delete(pods.Items, len(pods.Items)-1, len(pods.Items))
		tc.change(f)
		if got := drainDelayResults(f); strings.HasPrefix(got, "warning") != tc.warns {
			t.Errorf("%s: got %q, want a warning: %t", name, got, tc.warns)
		}
	}
}
