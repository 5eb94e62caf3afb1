package selftest

import (
	"fmt"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// port is where the server pods listen.
const port = 8080

// name is the name of the server DaemonSet, and the sharing key. The Services append a number.
func (t Test) name() string { return t.Pod.Name + "-answers" }

func (t Test) meta(name string, labels map[string]string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: t.Pod.Namespace, Name: name, Labels: labels,
		// The test's pod owns every object, so they are deleted even if the test is killed.
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: t.Pod.Name, UID: t.Pod.UID}},
	}
}

func (t Test) labels() map[string]string {
	return map[string]string{"lvs-operator.io/test": t.Pod.Name}
}

// container runs the test's own image with other arguments, and without privileges.
func (t Test) container(args ...string) corev1.Container {
	own := t.Pod.Spec.Containers[0]
	return corev1.Container{
		Name: "test", Image: own.Image, ImagePullPolicy: own.ImagePullPolicy, Command: own.Command, Args: args,
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
	}
}

func (t Test) podSpec(container corev1.Container) corev1.PodSpec {
	return corev1.PodSpec{
		Containers: []corev1.Container{container}, ImagePullSecrets: t.Pod.Spec.ImagePullSecrets,
		AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), TerminationGracePeriodSeconds: new(int64(0)),
		NodeSelector: map[string]string{corev1.LabelOSStable: "linux"},
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), RunAsUser: new(int64(65532)), SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
	}
}

// serverDaemonSet runs a server pod on each schedulable node.
func (t Test) serverDaemonSet() *appsv1.DaemonSet {
	container := t.container(ArgServer)
	container.Ports = []corev1.ContainerPort{{Name: "answers", ContainerPort: port}}
	container.ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(port)}}}
	return &appsv1.DaemonSet{ObjectMeta: t.meta(t.name(), t.labels()), Spec: appsv1.DaemonSetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: t.labels()},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: t.labels()}, Spec: t.podSpec(container)},
	}}
}

// service selects the server pod of a single node, because clients would otherwise reach only their
// own node's pod. All Services share one address, each on its own port.
func (t Test) service(node int) *corev1.Service {
	selector := t.labels()
	selector[nodeLabel] = strconv.Itoa(node)
	service := &corev1.Service{ObjectMeta: t.meta(fmt.Sprintf("%s-%d", t.name(), node), nil), Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, LoadBalancerClass: new(v1alpha1.LoadBalancerClass), AllocateLoadBalancerNodePorts: new(false),
		Selector: selector, Ports: []corev1.ServicePort{{Name: "answers", Port: int32(port + node), TargetPort: intstr.FromInt32(port)}},
	}}
	service.Annotations = map[string]string{v1alpha1.AnnotationShare: t.name()}
	// With the default scheduler and --internal-clients=Auto, the clients would test only kube-proxy. That is
	// right only for a site that has chosen kube-proxy, usually because its network drops what directors forward.
	if t.DefaultMethod != v1alpha1.ForwardingMethodClusterProxy {
		service.Annotations[v1alpha1.AnnotationBalancing] = "scheduler: wlc"
	}
	return service
}

// nodeLabel on a server pod holds the index of its node.
const nodeLabel = "lvs-operator.io/test-node"

// clientPod connects to the addresses from one node, and lists the unanswered ones in its
// termination message.
func (t Test) clientPod(node string, addresses []string) *corev1.Pod {
	spec := t.podSpec(t.container(append([]string{ArgClient}, addresses...)...))
	spec.NodeName, spec.RestartPolicy = node, corev1.RestartPolicyNever
	pod := &corev1.Pod{ObjectMeta: t.meta("", nil), Spec: spec}
	pod.GenerateName = t.Pod.Name + "-asks-"
	return pod
}
