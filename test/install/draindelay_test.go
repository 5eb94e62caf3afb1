//go:build install && envtest

package install

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/controllers/director"
	"github.com/lvs-operator/lvs-operator/controllers/draindelay"
)

func TestDrainDelayValue(t *testing.T) {
	for value, want := range map[string]string{`null`: "10m", `"1h30m"`: "1h30m", `0`: "", `"0"`: "", `"0s"`: "", `"0m0s"`: ""} {
		all := chart(t, "--set-json", "director.drainDelay="+value)
		container := typed[appsv1.DaemonSet](t, all, "DaemonSet/lvs-operator-director").Spec.Template.Spec.Containers[0]
		if got := variable(container, "DRAIN_DELAY"); got != want {
			t.Errorf("%s: the variable is %q, want %q", value, got, want)
		}
		if strings.Contains(strings.Join(container.Args, " "), "--drain-delay") {
			t.Errorf("%s: the image of 0.9.0 rejects the arguments %q", value, container.Args)
		}
		permitted := strings.Contains(permissions(t, all), "create,delete pods")
		restricted := all["ValidatingAdmissionPolicyBinding/lvs-operator-drain-delay"] != nil
		if enabled := want != ""; permitted != enabled || restricted != enabled {
			t.Errorf("%s: directors can create pods: %t, and a policy restricts them: %t", value, permitted, restricted)
		}
	}
}

// Argo CD keeps the directors and their Role when it deletes an Application, so it must keep the policy too.
func TestDrainDelayPolicyStaysWithTheRole(t *testing.T) {
	for key, object := range chart(t, "--set", "uninstall.hook=false") {
		if strings.Contains(key, "drain-delay") && object.GetAnnotations()["argocd.argoproj.io/sync-options"] != "Delete=false" {
			t.Errorf("Argo CD would delete %s", key)
		}
	}
}

// Kustomize does not rewrite the account in a policy's expressions.
func TestDirectorsCreateNoPodsWithoutThePolicy(t *testing.T) {
	const move = `{apiVersion: builtin, kind: NamespaceTransformer, metadata: {name: move, namespace: edge},
  setRoleBindingSubjects: allServiceAccounts, fieldSpecs: [{path: metadata/name, kind: Namespace}]}`
	c := newCluster(t)
	directory := t.TempDir()
	must(t, os.CopyFS(filepath.Join(directory, "config"), os.DirFS(root+"/config")))
	for _, tc := range []struct {
		kustomization, namespace, account string
		want                              bool
	}{
		{"{resources: [config/default], transformers: ['" + move + "']}", "edge", "lvs-operator-director", false},
		{"{resources: [config/default/namespace.yaml, config/rbac]}", namespace, "lvs-operator-director", false},
		{"{resources: [config/default], namePrefix: a-}", namespace, "a-lvs-operator-director", false},
		{"{resources: [config/default]}", namespace, "lvs-operator-director", true},
	} {
		must(t, os.WriteFile(filepath.Join(directory, "kustomization.yaml"), []byte(tc.kustomization), 0o600))
		c.run(t, "KUBECTL", "apply", "-k", directory)
		mayCreate := func(resource string) bool {
			review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
				User:               "system:serviceaccount:" + tc.namespace + ":" + tc.account,
				ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: tc.namespace, Verb: "create", Resource: resource},
			}}
			must(t, c.Client.Create(t.Context(), review))
			return review.Status.Allowed
		}
		if secrets, pods := mayCreate("secrets"), mayCreate("pods"); !secrets || pods != tc.want {
			t.Errorf("%s: directors may create Secrets: %t, and pods: %t; want true and %t", tc.kustomization, secrets, pods, tc.want)
		}
	}
}

// otherAdmission makes two of the default admission plugins change the pod.
const otherAdmission = `{apiVersion: v1, kind: LimitRange, metadata: {name: defaults, namespace: ` + namespace + `},
  spec: {limits: [{type: Container, default: {cpu: 1, ephemeral-storage: 1Gi}}]}}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: ordinary}, value: 5, globalDefault: true}`

func TestDrainDelayPolicy(t *testing.T) {
	c := newCluster(t)
	c.installWithReleasedValues(t)
	c.apply(t, otherAdmission)
	for _, name := range []string{"a", "b"} {
		must(t, c.Client.Create(t.Context(), &corev1.Node{
			Name: name, Labels: map[string]string{"lvs-operator.io/director": "true"},
			Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
		}))
	}
	c.run(t, "HELM", upgradeCommand("--reuse-values")...)
	old := c.startDirector(t, "a")
	// A rollout has replaced one director. The policy has also been removed in between, as by a rollback.
	c.run(t, "HELM", upgradeCommand("--reuse-values", "--set", "director.drainDelay=0")...)
	if left := c.run(t, "KUBECTL", "get", "validatingadmissionpolicies,validatingadmissionpolicybindings", "-o=name"); strings.Contains(left, "drain") {
		t.Errorf("the value 0 has left a policy:\n%s", left)
	}
	time.Sleep(2 * time.Second) // The API server reloads its policies once a second.
	c.run(t, "HELM", upgradeCommand("--reuse-values", "--set", "director.drainDelay=5m,director.healthPort=1002,image.tag=v2")...)
	current := c.startDirector(t, "b")
	awaitPolicy(t, func() error { return current.Delete(t.Context(), old.pod, client.DryRunAll) })

	oldPod, pod := old.createDelayPod(t), current.createDelayPod(t)
	if *oldPod.Spec.TerminationGracePeriodSeconds != 600 || oldPod.Spec.Containers[0].Image == pod.Spec.Containers[0].Image {
		t.Errorf("the first pod has %+v, want the default delay and the previous image", oldPod.Spec)
	}
	if pod.Spec.PriorityClassName == "" || pod.Spec.Containers[0].Resources.Limits.Cpu().IsZero() {
		t.Errorf("the admission plugins have not changed the pod: %+v", pod.Spec)
	}
	// The PodMonitor, and thus the alerts, find targets by a port's name. Argo CD finds its objects by this label.
	if len(pod.Spec.Containers[0].Ports) > 0 || pod.Labels["app.kubernetes.io/instance"] != "" {
		t.Errorf("Prometheus or Argo CD would select the pod: %+v", pod)
	}
	t.Run("creation", func(t *testing.T) { current.testCreation(t, pod, oldPod) })
	t.Run("deletion", func(t *testing.T) {
		if err := current.Delete(t.Context(), oldPod); !deniedByPolicy(err) {
			t.Errorf("the intact pod of another node: %v, want it denied", err)
		}
		if err := current.Delete(t.Context(), current.pod); !deniedByPolicy(err) {
			t.Errorf("the director's own pod: %v, want it denied", err)
		}
		must(t, c.Client.Delete(t.Context(), oldPod))
		must(t, current.Delete(t.Context(), oldPod, client.GracePeriodSeconds(0)))
		must(t, current.Delete(t.Context(), pod, client.GracePeriodSeconds(0)))
	})
	t.Run("without any director pod", func(t *testing.T) {
		must(t, c.Client.DeleteAllOf(t.Context(), &corev1.Pod{}, client.InNamespace(namespace), client.GracePeriodSeconds(0)))
		time.Sleep(time.Second) // The API server reads the policy's parameters from a cache.
		awaitPolicy(t, func() error { return c.as(t, "director").Create(t.Context(), copyOf(pod), client.DryRunAll) })
	})
}

// installWithReleasedValues installs a release whose stored defaults are those of 0.9.0, as --reuse-values finds them.
func (c cluster) installWithReleasedValues(t *testing.T) {
	t.Helper()
	directory := t.TempDir()
	must(t, os.CopyFS(directory, os.DirFS(root+"/charts/lvs-operator")))
	values, err := os.ReadFile(root + "/test/released/testdata/0.9.0/values.yaml")
	must(t, err)
	must(t, os.WriteFile(filepath.Join(directory, "values.yaml"), values, 0o600))
	c.run(t, "HELM", "install", "lvs-operator", directory, "--namespace", namespace, "--create-namespace",
		"--set", "range=192.0.2.200,image.tag=v1,imagePullSecrets[0].name=pull")
}

// podAccount is a client with the token of a director's pod.
type podAccount struct {
	client.Client
	pod *corev1.Pod
}

// startDirector creates the DaemonSet's current pod on a node.
func (c cluster) startDirector(t *testing.T, node string) podAccount {
	t.Helper()
	var set appsv1.DaemonSet
	must(t, c.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "lvs-operator-director"}, &set))
	pod := &corev1.Pod{ObjectMeta: set.Spec.Template.ObjectMeta, Spec: set.Spec.Template.Spec}
	pod.Namespace, pod.Name, pod.Spec.NodeName = namespace, set.Name+"-"+node, node
	must(t, c.Client.Create(t.Context(), pod))
	token := &authenticationv1.TokenRequest{}
	token.Spec.BoundObjectRef = &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: pod.Name}
	account := &corev1.ServiceAccount{Namespace: namespace, Name: pod.Spec.ServiceAccountName}
	must(t, c.Client.SubResource("token").Create(t.Context(), account, token))
	config := rest.AnonymousClientConfig(c.Config)
	config.BearerToken = token.Status.Token
	withToken, err := client.New(config, client.Options{Scheme: c.Scheme})
	must(t, err)
	return podAccount{Client: withToken, pod: pod}
}

// createDelayPod runs the director's controller with the flags of its pod, and returns the pod that it has created.
func (a podAccount) createDelayPod(t *testing.T) *corev1.Pod {
	t.Helper()
	flags := map[string]string{}
	for _, argument := range a.pod.Spec.Containers[0].Args {
		name, value, _ := strings.Cut(argument, "=")
		flags[name] = value
	}
	delay, err := time.ParseDuration(variable(a.pod.Spec.Containers[0], "DRAIN_DELAY"))
	must(t, err)
	recorder := events.NewFakeRecorder(1)
	controller := &draindelay.Controller{
		Client: a, Live: a, Installation: director.Installation{Reader: a, Namespace: namespace, PodUID: a.pod.UID},
		Node: a.pod.Spec.NodeName, Delay: delay, Address: flags["--health-bind-address"],
		WarmCandidate: func(string) bool { return false }, Events: recorder, Now: time.Now,
	}
	_, err = controller.Reconcile(t.Context(), reconcile.Request{})
	must(t, err)
	if len(recorder.Events) > 0 {
		t.Fatal(<-recorder.Events)
	}
	pod := &corev1.Pod{}
	must(t, a.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: a.pod.Name + "-" + draindelay.Component}, pod))
	return pod
}

// copyOf returns a pod that can be created beside the original.
func copyOf(pod *corev1.Pod) *corev1.Pod {
	pod = pod.DeepCopy()
	pod.Name, pod.ResourceVersion, pod.UID = "copy", "", ""
	return pod
}

// testCreation changes one part of the director's delay pod at a time. other is the delay pod of another director.
func (a podAccount) testCreation(t *testing.T, pod, other *corev1.Pod) {
	const admitted = "the changes of optional admission plugins"
	type (
		P = *corev1.Pod
		C = *corev1.Container
	)
	for name, change := range map[string]func(P, C){
		admitted: func(p P, c C) {
			c.ImagePullPolicy = corev1.PullAlways
			p.Labels[corev1.LabelTopologyZone] = "a"
			p.Spec.NodeSelector = map[string]string{"role": "edge"}
			p.Spec.ImagePullSecrets = append(p.Spec.ImagePullSecrets, corev1.LocalObjectReference{Name: "account"})
			p.Spec.Tolerations = append(p.Spec.Tolerations, corev1.Toleration{Key: "edge", Operator: corev1.TolerationOpExists})
		},
		"another component": func(p P, _ C) { p.Labels[director.ComponentLabel] = director.ComponentDirector },
		"no labels":         func(p P, _ C) { p.Labels = nil },
		"another node":      func(p P, _ C) { p.Spec.NodeName = other.Spec.NodeName },
		"no node":           func(p P, _ C) { p.Spec.NodeName = "" },
		"another owner":     func(p P, _ C) { p.OwnerReferences = other.OwnerReferences },
		"no owner":          func(p P, _ C) { p.OwnerReferences = nil },
		"a finalizer":       func(p P, _ C) { p.Finalizers = []string{"example.com/keep"} },
		"another account": func(p P, _ C) {
			p.Spec.ServiceAccountName, p.Spec.DeprecatedServiceAccount = "lvs-operator-manager", ""
		},
		"a token":           func(p P, _ C) { p.Spec.AutomountServiceAccountToken = nil },
		"a volume":          func(p P, _ C) { p.Spec.Volumes = []corev1.Volume{{Name: "data"}} },
		"hostPID":           func(p P, _ C) { p.Spec.HostPID = true },
		"root":              func(p P, _ C) { p.Spec.SecurityContext = nil },
		"an init container": func(p P, _ C) { p.Spec.InitContainers = []corev1.Container{{Name: "init", Image: "init"}} },
		"two containers": func(p P, _ C) {
			p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "more", Image: "more"})
		},
		"another image":    func(_ P, c C) { c.Image = other.Spec.Containers[0].Image },
		"another command":  func(_ P, c C) { c.Command[1] = "uninstall" },
		"a longer command": func(_ P, c C) { c.Command = append(slices.Clone(c.Command), "--help") },
		"no command":       func(_ P, c C) { c.Command = nil },
		"arguments":        func(_ P, c C) { c.Args = []string{"--help"} },
		"a variable":       func(_ P, c C) { c.Env = []corev1.EnvVar{{Name: "A"}} },
		"a port":           func(_ P, c C) { c.Ports = []corev1.ContainerPort{{Name: "metrics", ContainerPort: 1}} },
		"a capability":     func(_ P, c C) { c.SecurityContext.Capabilities.Add = []corev1.Capability{"NET_RAW"} },
	} {
		changed := copyOf(pod)
		change(changed, &changed.Spec.Containers[0])
		err := a.Create(t.Context(), changed, client.DryRunAll)
		if name == admitted {
			must(t, err)
		} else if !deniedByPolicy(err) {
			t.Errorf("%s: %v, want it denied", name, err)
		}
	}
}
