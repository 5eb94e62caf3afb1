//go:build e2e

package e2e

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// This file defines the pods and Services of TestKubeProxy.

const (
	// cniPort is where pods of the network plugin listen, and hostPort where pods in the host
	// network do. Both ports have the name web.
	cniPort, hostPort = 8080, 8087
	// readinessGate lets a test change a pod's readiness while its program keeps running.
	readinessGate = "example.com/open"
)

var clusterNodes = []string{director1, director2, worker}

// gatedPod returns a pod that answers with its name on a port, even while it terminates. Its label
// "kind" has the given value.
func gatedPod(kind, name, node string, port int32) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "default", Name: name, Labels: map[string]string{"kind": kind},
		Spec: corev1.PodSpec{
			NodeName: node, TerminationGracePeriodSeconds: new(int64(3600)), AutomountServiceAccountToken: new(false),
			ReadinessGates: []corev1.PodReadinessGate{{ConditionType: readinessGate}},
			Containers: []corev1.Container{{
				Name: "responder", Image: cluster.ResponderImage, ImagePullPolicy: corev1.PullIfNotPresent,
				Args:  []string{"--name=" + name, "--grace=1h", fmt.Sprintf("--udp=:%d", port), fmt.Sprintf("--tcp=:%d", port)},
				Ports: []corev1.ContainerPort{{Name: "web", ContainerPort: port}},
			}},
		},
	}
}

// readyPod returns the pod KIND-NODE without a readiness gate. Its label "node" names its node.
func readyPod(kind, node string) *corev1.Pod {
	pod := gatedPod(kind, kind+"-"+node, node, cniPort)
	pod.Labels["node"] = node
	pod.Spec.ReadinessGates = nil
	return pod
}

// comparedPods returns, for each node, a pod of the network plugin, a pod in the host network that
// is bound to its pod IP, and a client.
func comparedPods() []*corev1.Pod {
	var pods []*corev1.Pod
	for _, node := range clusterNodes {
		cni, host := gatedPod("cni", "cni-"+node, node, cniPort), gatedPod("host", "host-"+node, node, hostPort)
		cni.Labels["named"], host.Labels["named"], host.Spec.HostNetwork = "web", "web", true
		responder := &host.Spec.Containers[0]
		responder.Env = []corev1.EnvVar{{Name: "POD_IP", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "status.podIP"}}}}
		responder.Args = append(responder.Args, fmt.Sprintf("--tcp=$(POD_IP):%d", hostPort))
		pods = append(pods, cni, host, gatedPod("client", "client-"+node, node, cniPort))
	}
	return pods
}

// comparedService is a Service whose first port is compared with kube-proxy.
type comparedService struct {
	*corev1.Service

	// kinds are the kinds of pods that it selects.
	kinds []string
	// fixedAnswer is the only server of a Service without a selector. Pod states do not affect it.
	fixedAnswer string
}

func loadBalancer(name string, port int32, target intstr.IntOrString, selector map[string]string, changes ...func(*corev1.Service)) *corev1.Service {
	service := &corev1.Service{
		Namespace: "default", Name: name,
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: selector,
			Ports: []corev1.ServicePort{{Name: "http", Port: port, TargetPort: target}},
		},
	}
	for _, change := range changes {
		change(service)
	}
	return service
}

func comparedServices() []comparedService {
	of := func(kind, name string, port, target int32, changes ...func(*corev1.Service)) comparedService {
		return comparedService{Service: loadBalancer(name, port, intstr.FromInt32(target), map[string]string{"kind": kind}, changes...), kinds: []string{kind}}
	}
	shared := func(s *corev1.Service) { s.Annotations = map[string]string{v1alpha1.AnnotationShare: "both"} }
	local := func(s *corev1.Service) { s.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal }
	udp := func(s *corev1.Service) {
		s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Name: "udp", Protocol: corev1.ProtocolUDP, Port: 80, TargetPort: intstr.FromInt32(cniPort)})
	}
	return []comparedService{
		of("cni", "cni-mapped", 80, cniPort, shared, udp),
		of("cni", "cni-same-port", cniPort, cniPort),
		of("cni", "cni-local", 80, cniPort, local),
		of("host", "host-mapped", 81, hostPort, shared),
		of("host", "host-same-port", hostPort, hostPort),
		of("host", "host-local", 80, hostPort, local),
		{Service: loadBalancer("named-port", 80, intstr.FromString("web"), map[string]string{"named": "web"}), kinds: []string{"cni", "host"}},
		{Service: loadBalancer("manual-host", 8000, intstr.FromInt32(80), nil), fixedAnswer: cluster.RS1},
		{Service: loadBalancer("manual-pod", 80, intstr.FromInt32(cniPort), nil), fixedAnswer: "client-" + director2},
	}
}

// manualSlice is a hand-written EndpointSlice with one endpoint.
func manualSlice(service, address string, port int32, pod *corev1.ObjectReference) *discoveryv1.EndpointSlice {
	return &discoveryv1.EndpointSlice{
		Namespace: "default", Name: service, Labels: map[string]string{discoveryv1.LabelServiceName: service},
		AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{address}, TargetRef: pod}},
		Ports: []discoveryv1.EndpointPort{{Name: new("http"), Port: &port, Protocol: new(corev1.ProtocolTCP)}},
	}
}

// mustCreate creates an object that stays until the lab is taken down.
func (s *suite) mustCreate(t *testing.T, object client.Object) {
	t.Helper()
	err := s.api.Create(t.Context(), object)
	if *keep {
		err = client.IgnoreAlreadyExists(err)
	}
	noError(t, err)
}

// startPods creates pods and waits until their containers are ready.
func (s *suite) startPods(t *testing.T, pods ...*corev1.Pod) {
	t.Helper()
	for _, pod := range pods {
		s.mustCreate(t, pod)
	}
	for _, pod := range pods {
		s.awaitPodCondition(t, pod, corev1.ContainersReady, corev1.ConditionTrue)
	}
}

func (s *suite) awaitPodCondition(t *testing.T, pod *corev1.Pod, kind corev1.PodConditionType, status corev1.ConditionStatus) {
	t.Helper()
	await(t, 5*time.Minute, func() string {
		if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(pod), pod); err != nil {
			return err.Error()
		}
		for _, condition := range pod.Status.Conditions {
			if condition.Type == kind && condition.Status == status {
				return ""
			}
		}
		return fmt.Sprintf("pod %s does not have %s=%s: %+v", pod.Name, kind, status, pod.Status)
	})
}

// setReady sets the readiness gate of pods, and waits until their Ready condition matches.
func (s *suite) setReady(t *testing.T, status corev1.ConditionStatus, names ...string) {
	t.Helper()
	patch := client.RawPatch(types.StrategicMergePatchType, fmt.Appendf(nil, `{"status":{"conditions":[{"type":%q,"status":%q}]}}`, readinessGate, status))
	pods := make([]*corev1.Pod, len(names))
	for i, name := range names {
		pods[i] = &corev1.Pod{Namespace: "default", Name: name}
		if err := s.api.Status().Patch(t.Context(), pods[i], patch); err != nil {
			t.Fatal(err)
		}
	}
	for _, pod := range pods {
		s.awaitPodCondition(t, pod, corev1.PodReady, status)
	}
}

// terminate deletes pods. Their programs keep answering for the grace period.
func (s *suite) terminate(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := s.api.Delete(t.Context(), &corev1.Pod{Namespace: "default", Name: name}); err != nil {
			t.Fatal(err)
		}
	}
}

// podNames returns the names of the pods of the given kinds on the given nodes.
func podNames(kinds []string, nodes ...string) []string {
	var names []string
	for _, kind := range kinds {
		for _, node := range nodes {
			names = append(names, kind+"-"+node)
		}
	}
	return names
}
