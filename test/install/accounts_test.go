//go:build install && envtest

package install

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/director"
)

func TestAdmissionPoliciesRestrictTheOtherAccounts(t *testing.T) {
	c := newCluster(t)
	c.install(t)
	c.run(t, "KUBECTL", "apply", "--namespace", namespace, "-f", root+"/config/uninstall/rbac.yaml")
	t.Run("director", func(t *testing.T) { testSecretPolicy(t, c) })
	t.Run("agent", func(t *testing.T) { testAgentPolicy(t, c) })
	t.Run("uninstall", func(t *testing.T) {
		job, pool := c.as(t, "uninstall"), c.pool(t)
		awaitPolicy(t, func() error {
			return dryPatch(t, job, pool, false, `{"spec":{"allow":[{"addresses":["10.0.0.0/24"]}]}}`)
		})
		wantDenied(t, job, pool, false, newOwner, newFinalizer, newLabel, newAnnotation, `{"metadata":{"annotations":null}}`)
		for _, value := range []string{`"uid"`, `""`} {
			must(t, dryPatch(t, job, pool, false, `{"metadata":{"annotations":{"`+v1alpha1.AnnotationRemoval+`":`+value+`}}}`))
		}
	})
}

func testSecretPolicy(t *testing.T, c cluster) {
	account := c.as(t, "director")
	create := func(name string, kind corev1.SecretType) error {
		return account.Create(t.Context(), &corev1.Secret{Type: kind, ObjectMeta: metav1.ObjectMeta{
			Namespace: namespace, Name: name, Annotations: map[string]string{corev1.ServiceAccountNameKey: "lvs-operator-manager"},
		}}, client.DryRunAll)
	}
	awaitPolicy(t, func() error { return create("lvs-bgp", "") })
	if err := create(director.KeysSecret, corev1.SecretTypeServiceAccountToken); !deniedByPolicy(err) {
		t.Errorf("a token: %v, want it denied", err)
	}
	must(t, create(director.KeysSecret, ""))
}

const runningStatus = `{"status":{"phase":"Running","podIP":"10.0.0.1","hostIP":"192.0.2.1","startTime":"2026-01-01T00:00:00Z",
"conditions":[{"type":"Ready","status":"False","lastTransitionTime":"2026-01-01T00:00:00Z"},{"type":"ContainersReady","status":"True"}],
"containerStatuses":[{"name":"web","image":"web","ready":true,"state":{"running":{}},"allocatedResources":{"cpu":"0.1"}}]}}`

func testAgentPolicy(t *testing.T, c cluster) {
	agent := c.as(t, "realserver")
	newPod := func(name, node string) *corev1.Pod {
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, Labels: map[string]string{"team": "a"}},
			Spec:       corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "web", Image: "web"}}},
		}
		must(t, c.Client.Create(t.Context(), pod))
		return pod
	}
	// setGate writes as the agent does.
	setGate := func(pod *corev1.Pod, status string) error {
		text := `{apiVersion: v1, kind: Pod, metadata: {name: ` + pod.Name + `, uid: "` + string(pod.UID) + `"}, status: {conditions: [{type: ` +
			v1alpha1.PodConditionRealServerReady + `, status: "` + status + `", reason: Any, message: "", lastTransitionTime: "2026-01-01T00:00:00Z"}]}}`
		patch := client.RawPatch(types.ApplyPatchType, []byte(text))
		return agent.Status().Patch(t.Context(), pod.DeepCopy(), patch, client.FieldOwner("agent"), client.ForceOwnership)
	}
	running, pending, remote := newPod("running", "worker"), newPod("pending", "worker"), newPod("remote", "other")
	must(t, c.Client.Status().Patch(t.Context(), running, client.RawPatch(types.MergePatchType, []byte(runningStatus))))
	awaitPolicy(t, func() error { return setGate(remote, "True") })
	for _, status := range []string{"False", "True"} {
		must(t, setGate(running, status))
		must(t, setGate(pending, status))
	}
	wantDenied(t, agent, running, true, newLabel, newAnnotation, newFinalizer,
		`{"status":{"podIP":"10.0.0.2","podIPs":[{"ip":"10.0.0.2"}]}}`,
		`{"status":{"message":"new"}}`,
		`{"status":{"startTime":null}}`,
		`{"status":{"conditions":null}}`,
	)
	wantDenied(t, agent, pending, true, `{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`)

	node := &v1alpha1.RealServerNode{ObjectMeta: metav1.ObjectMeta{
		Name: "worker", OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: "worker", UID: "1"}},
	}}
	node.Spec.NodeName = node.Name
	must(t, agent.Create(t.Context(), node))
	text := `{apiVersion: lvs-operator.io/v1alpha1, kind: RealServerNode, metadata: {name: worker},
status: {conditions: [{type: Ready, status: "True", reason: Ready, message: "", lastTransitionTime: "2026-01-01T00:00:00Z"}]}}`
	must(t, agent.Status().Patch(t.Context(), node, client.RawPatch(types.ApplyPatchType, []byte(text)), client.FieldOwner("agent")))
	must(t, dryPatch(t, agent, node, true, `{"status":{"conditions":null}}`))
}
