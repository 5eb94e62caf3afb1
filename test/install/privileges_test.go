//go:build install

package install

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/lvs-operator/lvs-operator/controllers/director"
)

var update = flag.Bool("update", false, "regenerate the golden files")

// TestRBACMatchesGoldenFile pins every permission, so that a new one is visible in code review.
func TestRBACMatchesGoldenFile(t *testing.T) {
	const golden = "testdata/rbac.golden"
	got := allPermissions(t)
	if *update {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("RBAC rules differ; run with -update to accept them (-want +got):\n%s", diff)
	}
}

// allPermissions lists the permissions of all components, helm test and the Jobs.
func allPermissions(t *testing.T) string {
	t.Helper()
	testing := hooks(t, "--set", "services.enabled=true,crds.enabled=true")
	maps.DeleteFunc(testing, func(key string, _ *unstructured.Unstructured) bool { return strings.HasSuffix(key, "-uninstall") })
	return permissions(t, testing) + permissions(t, kustomize(t, "config/default")) + permissions(t, kustomize(t, "config/manager")) + permissions(t, kustomize(t, "config/uninstall"))
}

// permissions returns one line for each resource of each rule, and for each binding.
func permissions(t *testing.T, rendered objects) string {
	t.Helper()
	var lines []string
	for _, key := range slices.Sorted(maps.Keys(rendered)) {
		kind, _, _ := strings.Cut(key, "/")
		switch kind {
		case "ClusterRole":
			lines = append(lines, rules(key, typed[rbacv1.ClusterRole](t, rendered, key).Rules)...)
		case "Role":
			lines = append(lines, rules(key, typed[rbacv1.Role](t, rendered, key).Rules)...)
		case "ClusterRoleBinding":
			binding := typed[rbacv1.ClusterRoleBinding](t, rendered, key)
			lines = append(lines, bound(key, binding.RoleRef, binding.Subjects)...)
		case "RoleBinding":
			binding := typed[rbacv1.RoleBinding](t, rendered, key)
			lines = append(lines, bound(key, binding.RoleRef, binding.Subjects)...)
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

func rules(key string, rules []rbacv1.PolicyRule) []string {
	var lines []string
	for _, rule := range rules {
		for _, url := range rule.NonResourceURLs {
			lines = append(lines, fmt.Sprintf("%s: %s %s", key, strings.Join(rule.Verbs, ","), url))
		}
		for _, group := range rule.APIGroups {
			for _, resource := range rule.Resources {
				line := fmt.Sprintf("%s: %s %s", key, strings.Join(rule.Verbs, ","), strings.TrimPrefix(group+"/"+resource, "/"))
				if len(rule.ResourceNames) > 0 {
					line += " named " + strings.Join(rule.ResourceNames, ",")
				}
				lines = append(lines, line)
			}
		}
	}
	return lines
}

func bound(key string, role rbacv1.RoleRef, subjects []rbacv1.Subject) []string {
	var lines []string
	for _, subject := range subjects {
		lines = append(lines, fmt.Sprintf("%s: %s %s/%s is %s/%s", key, subject.Kind, subject.Namespace, subject.Name, role.Kind, role.Name))
	}
	return lines
}

// ownSecret lists the only Secret permissions that the operator may have.
var ownSecret = []string{
	"Role/lvs-operator-director: get,list,watch secrets named " + director.KeysSecret,
	"Role/lvs-operator-director: create secrets",
	"Role/lvs-operator-director: get secrets named lvs-bgp",
}

// TestNoDangerousPermissions rejects wildcards and privilege escalation, regardless of the golden
// file.
func TestNoDangerousPermissions(t *testing.T) {
	for line := range strings.SplitSeq(allPermissions(t), "\n") {
		if strings.Contains(line, "secrets") && !slices.Contains(ownSecret, line) {
			t.Errorf("%q grants access to other Secrets", line)
		}
		for _, word := range []string{"*", "escalate", "impersonate", " bind", "deletecollection", "pods/exec"} {
			if strings.Contains(line, word) {
				t.Errorf("%q has %q", line, word)
			}
		}
	}
}

func TestSecurityPageListsEveryAccount(t *testing.T) {
	page, err := os.ReadFile(root + "/docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed, rendered []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(lvs-operator-[a-z-]+)`").FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, row[1])
	}
	text, err := template(t, "--set", "services.enabled=true,crds.enabled=true,controlPlane.address=192.168.11.100")
	if err != nil {
		t.Fatal(err)
	}
	for key := range decode(t, text) {
		if name, ok := strings.CutPrefix(key, "ServiceAccount/"); ok {
			rendered = append(rendered, name)
		}
	}
	slices.Sort(listed)
	slices.Sort(rendered)
	if diff := cmp.Diff(rendered, listed); diff != "" {
		t.Errorf("the accounts differ (-chart +docs/security.md):\n%s", diff)
	}
}

// TestDirectorPod pins the director's privileges on its node.
func TestDirectorPod(t *testing.T) {
	set := typed[appsv1.DaemonSet](t, kustomize(t, "config/default"), "DaemonSet/lvs-operator-director")
	pod := set.Spec.Template.Spec
	if len(pod.InitContainers) != 0 || len(pod.Containers) != 1 {
		t.Fatalf("got %d and %d containers, want 1 and no init container", len(pod.Containers), len(pod.InitContainers))
	}
	if !pod.HostNetwork || pod.HostPID || pod.HostIPC {
		t.Error("want hostNetwork without hostPID or hostIPC")
	}

	yes, no, user := true, false, int64(0)
	wantContext := &corev1.SecurityContext{
		RunAsUser:                &user,
		AllowPrivilegeEscalation: &no,
		ReadOnlyRootFilesystem:   &yes,
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: []corev1.Capability{"NET_ADMIN", "NET_RAW"}},
	}
	if diff := cmp.Diff(wantContext, pod.Containers[0].SecurityContext); diff != "" {
		t.Errorf("security context differs (-want +got):\n%s", diff)
	}
	if options := pod.SecurityContext.SELinuxOptions; options == nil || options.Type != "spc_t" {
		t.Errorf("SELinux options %v, want the type spc_t for the host's /run", options)
	}
	if profile := pod.SecurityContext.SeccompProfile; profile == nil || profile.Type != corev1.SeccompProfileTypeRuntimeDefault {
		t.Errorf("seccomp profile %v, want RuntimeDefault", profile)
	}

	paths := map[string]corev1.HostPathType{}
	for _, volume := range pod.Volumes {
		if volume.HostPath == nil {
			t.Errorf("volume %s is not a hostPath", volume.Name)
			continue
		}
		paths[volume.HostPath.Path] = *volume.HostPath.Type
	}
	wantPaths := map[string]corev1.HostPathType{
		"/proc/sys/net":     corev1.HostPathDirectory,
		"/run/lvs-operator": corev1.HostPathDirectoryOrCreate,
	}
	if diff := cmp.Diff(wantPaths, paths); diff != "" {
		t.Errorf("host paths differ (-want +got):\n%s", diff)
	}
	if _, limited := pod.Containers[0].Resources.Limits[corev1.ResourceCPU]; limited {
		t.Error("there is a CPU limit")
	}
	if share := pod.Containers[0].Resources.Requests.Cpu(); share.MilliValue() < 200 || pod.PriorityClassName != "system-node-critical" {
		t.Errorf("got CPU request %s and priority class %q, want at least 200m and system-node-critical",
			share, pod.PriorityClassName)
	}
	if rolling := set.Spec.UpdateStrategy.RollingUpdate; rolling.MaxSurge.IntValue() != 0 || rolling.MaxUnavailable.IntValue() != 1 {
		t.Errorf("rolling update %+v, want maxUnavailable 1 and maxSurge 0", rolling)
	}
}

// TestAgentPod pins the agent's privileges on its node.
func TestAgentPod(t *testing.T) {
	set := typed[appsv1.DaemonSet](t, kustomize(t, "config/default"), "DaemonSet/lvs-operator-realserver")
	pod := set.Spec.Template.Spec
	if len(pod.InitContainers) != 0 || len(pod.Containers) != 1 {
		t.Fatalf("got %d and %d containers, want 1 and no init container", len(pod.Containers), len(pod.InitContainers))
	}
	if !pod.HostNetwork || pod.HostPID || pod.HostIPC {
		t.Error("want hostNetwork without hostPID or hostIPC")
	}

	yes, no, user := true, false, int64(0)
	wantContext := &corev1.SecurityContext{
		RunAsUser:                &user,
		AllowPrivilegeEscalation: &no,
		ReadOnlyRootFilesystem:   &yes,
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: []corev1.Capability{"NET_ADMIN", "NET_RAW", "SYS_ADMIN"}},
	}
	if diff := cmp.Diff(wantContext, pod.Containers[0].SecurityContext); diff != "" {
		t.Errorf("security context differs (-want +got):\n%s", diff)
	}
	if options := pod.SecurityContext.SELinuxOptions; options == nil || options.Type != "spc_t" {
		t.Errorf("SELinux options %v, want the type spc_t for the host's /run", options)
	}
	if profile := pod.SecurityContext.SeccompProfile; profile == nil || profile.Type != corev1.SeccompProfileTypeRuntimeDefault {
		t.Errorf("seccomp profile %v, want RuntimeDefault", profile)
	}
	wantMounts := []string{
		"/run/containerd from /run/containerd (DirectoryOrCreate), read-only",
		"/run/crio from /run/crio (DirectoryOrCreate), read-only",
		"/run/k3s/containerd from /run/k3s/containerd (DirectoryOrCreate), read-only",
		"/run/netns from /run/netns (DirectoryOrCreate), read-only, HostToContainer",
		"/host/proc/sys/net from /proc/sys/net (Directory)",
		"/run/lvs-operator/agent from /run/lvs-operator/agent (DirectoryOrCreate)",
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(wantMounts)), mounts(pod)); diff != "" {
		t.Errorf("mounts differ (-want +got):\n%s", diff)
	}
	if _, limited := pod.Containers[0].Resources.Limits[corev1.ResourceCPU]; limited {
		t.Error("there is a CPU limit")
	}
	if surge := set.Spec.UpdateStrategy.RollingUpdate.MaxSurge; surge.IntValue() != 0 {
		t.Errorf("max surge %v, want no two agents on one node", surge)
	}
}

// TestManagerPod checks that the manager has no privileges on its node.
func TestManagerPod(t *testing.T) {
	pod := typed[appsv1.Deployment](t, kustomize(t, "config/manager"), "Deployment/lvs-operator-manager").Spec.Template.Spec
	yes, no := true, false
	wantContext := &corev1.SecurityContext{
		AllowPrivilegeEscalation: &no, ReadOnlyRootFilesystem: &yes, Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
	if diff := cmp.Diff(wantContext, pod.Containers[0].SecurityContext); diff != "" || !*pod.SecurityContext.RunAsNonRoot || len(pod.Volumes) != 0 {
		t.Errorf("the manager has unnecessary privileges (-want +got):\n%s", diff)
	}
}

// mounts returns a sorted description of the first container's volume mounts.
func mounts(pod corev1.PodSpec) []string {
	from := map[string]string{}
	for _, volume := range pod.Volumes {
		if volume.HostPath != nil {
			from[volume.Name] = fmt.Sprintf("%s (%s)", volume.HostPath.Path, *volume.HostPath.Type)
		}
	}
	var found []string
	for _, mount := range pod.Containers[0].VolumeMounts {
		line := mount.MountPath + " from " + from[mount.Name]
		if mount.ReadOnly {
			line += ", read-only"
		}
		if mount.MountPropagation != nil {
			line += ", " + string(*mount.MountPropagation)
		}
		found = append(found, line)
	}
	slices.Sort(found)
	return found
}

func TestNamespaceIsPrivileged(t *testing.T) {
	got := typed[corev1.Namespace](t, kustomize(t, "config/default"), "Namespace/"+namespace)
	for _, mode := range []string{"enforce", "warn", "audit"} {
		if level := got.Labels["pod-security.kubernetes.io/"+mode]; level != "privileged" {
			t.Errorf("the namespace has the level %q for %s, want privileged", level, mode)
		}
	}
}

// TestOtherBasesRender checks the kinds in the bases that are applied separately.
func TestOtherBasesRender(t *testing.T) {
	for base, want := range map[string][]string{
		"config/crd":     {"CustomResourceDefinition"},
		"config/samples": {"ConfigMap", "Deployment", "DirectorPool", "Service", "VirtualServer"},
	} {
		kinds := map[string]bool{}
		for key := range kustomize(t, base) {
			kind, _, _ := strings.Cut(key, "/")
			kinds[kind] = true
		}
		if diff := cmp.Diff(want, slices.Sorted(maps.Keys(kinds))); diff != "" {
			t.Errorf("kinds of %s differ (-want +got):\n%s", base, diff)
		}
	}
}
