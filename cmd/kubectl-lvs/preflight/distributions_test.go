package preflight

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// threeNodes has the Ready nodes a, b and c, of which some have a label.
func threeNodes(label string, labeled string) *Facts {
	f := &Facts{Version: "v1.34.0", Operator: "lvs"}
	for _, name := range []string{"a", "b", "c"} {
		node := corev1.Node{Name: name}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		if strings.Contains(labeled, name) {
			node.Labels = map[string]string{label: "x"}
		}
		f.Nodes.Value.Items = append(f.Nodes.Value.Items, node)
	}
	return f
}

// installOn adds a pool with a director on each node in a list of letters, if there is one.
func installOn(f *Facts, nodes string) {
	for name := range strings.SplitSeq(nodes, "") {
		f.Pools.Items = make([]v1alpha1.DirectorPool, 1)
		f.Directors = append(f.Directors, v1alpha1.Director{Name: name})
	}
}

// wantWarning requires that the results which are not OK are warnings with a text, or that there is none for "".
func wantWarning(t *testing.T, name string, f *Facts, want string) {
	t.Helper()
	got := ""
	for _, r := range Evaluate(f, nil) {
		if r.Status != OK {
			got += string(r.Status) + " " + r.Message
		}
	}
	if (got == "") != (want == "") || !strings.Contains(got, want) || got != "" && !strings.HasPrefix(got, string(Warning)) {
		t.Errorf("%s: got %q, want a warning with %q", name, got, want)
	}
}

func TestOneDirectorAmongSeveralNodes(t *testing.T) {
	const value, other = "services.excludedStandby: true", "services.directors above 1"
	const refusal = "--excluded-standby=false"
	for name, tc := range map[string]struct{ excluded, directors, flag, want string }{
		"beside excluded nodes":          {"bc", "a", "--excluded-standby=true", other},
		"beside refused nodes":           {"bc", "a", refusal, value},
		"beside an ordinary node":        {"c", "a", refusal, other},
		"among only excluded nodes":      {"abc", "a", refusal, other},
		"with a standby":                 {"bc", "ab", refusal, ""},
		"planned beside excluded nodes":  {"bc", "", "", ""},
		"planned on two ordinary nodes":  {"c", "", "", ""},
		"planned on only excluded nodes": {"abc", "", "", ""},
	} {
		f := threeNodes(corev1.LabelNodeExcludeBalancers, tc.excluded)
		installOn(f, tc.directors)
		if tc.flag != "" {
			f.Components.Pods.Value.Items = []corev1.Pod{{Spec: corev1.PodSpec{Containers: []corev1.Container{{Args: []string{tc.flag}}}}}}
		}
		wantWarning(t, name, f, tc.want)
	}
}

func TestTalosModules(t *testing.T) {
	for name, tc := range map[string]struct{ version, directors, missing, want string }{
		"built in":                {"v1.14.3", "", "", ""},
		"before the installation": {"v1.15.0", "", "", `"kind":"KernelModuleConfig","name":"ip_vs_mh"`},
		"loaded":                  {"v1.15.0", "ab", "nft_dup_ipv4", ""},
		"without a scheduler":     {"v1.15.0", "ab", "ip_vs_wrr", "b: Talos after 1.14"},
	} {
		f := threeNodes("", "")
		for i := range f.Nodes.Value.Items {
			f.Nodes.Value.Items[i].Status.NodeInfo.OSImage = "Talos (" + tc.version + ")"
		}
		installOn(f, tc.directors)
		if tc.missing != "" {
			f.Directors[1].Status.MissingModules = []v1alpha1.MissingModule{{Name: tc.missing}}
		}
		wantWarning(t, name, f, tc.want)
	}
}

func TestOpenShift(t *testing.T) {
	wantWarning(t, "its nodes", threeNodes("node.openshift.io/os_id", "abc"), "add-scc-to-group privileged system:serviceaccounts:lvs")
	f := threeNodes("", "")
	f.DaemonSets.Value.Items = []appsv1.DaemonSet{{Name: "ovnkube-node"}}
	wantWarning(t, "its network plugin", f, "before IPVS")
}
