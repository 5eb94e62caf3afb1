//go:build rig

package robustness

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
)

var podLabels = map[string]string{"app": string(robustness.Node)}

// pod is a routed dual-stack pod with an EndpointSlice of its own in each family.
type pod struct {
	server
	site   *site
	link   string
	object *corev1.Pod
	slices []*discoveryv1.EndpointSlice
}

// addPod starts a pod whose addresses end in number.
func (s *site) addPod(t *testing.T, node string, number int) *pod {
	subnet := slices.Index(robustness.Nodes, node) + 1
	p := &pod{site: s, link: fmt.Sprintf("pod%d", number), server: server{
		host: fmt.Sprintf("pod%d-%d", subnet, number), name: node,
		addresses: []string{fmt.Sprintf("10.244.%d.%d", subnet, number), fmt.Sprintf("fd00:244:%d::%d", subnet, number)},
	}}
	p.boot(t)
	p.publish(t)
	return p
}

func (p *pod) boot(t *testing.T) {
	ctx := t.Context()
	rigtest.Must(t, network.Batch(ctx, "ip", []string{"netns add " + p.host, "link add " + p.link + " netns " + p.name + " type veth peer name eth0 netns " + p.host}))
	rigtest.Must(t, network.Sysctl(p.host, "net.ipv6.conf.eth0.accept_dad=0"))
	rigtest.Must(t, network.Batch(ctx, "ip", []string{
		"link set " + p.link + " up", "address add 169.254.1.1/32 dev " + p.link, "address add fe80::1/64 dev " + p.link,
		"route add " + p.addresses[0] + " dev " + p.link, "route add " + p.addresses[1] + " dev " + p.link,
	}, "-n", p.name))
	rigtest.Must(t, network.Batch(ctx, "ip", []string{
		"link set lo up", "link set eth0 up", "address add " + p.addresses[0] + " dev eth0", "address add " + p.addresses[1] + " dev eth0 nodad",
		"route add default via 169.254.1.1 dev eth0 onlink", "route add default via fe80::1 dev eth0",
	}, "-n", p.host))
	p.start(t)
}

func (p *pod) powerOff(t *testing.T) {
	p.stop()
	// The link is already gone if the node is.
	_, _ = network.Run(t.Context(), p.host, "", "ip", "link", "del", "eth0")
	rigtest.Must(t, network.PowerOff(t.Context(), p.host))
}

func (p *pod) publish(t *testing.T) {
	p.object = objects.Pod(metav1.NamespaceDefault, p.host, p.site.nodes[p.name].Host, p.addresses[0])
	p.object.Labels = podLabels
	p.object.Status.PodIPs = []corev1.PodIP{{IP: p.addresses[0]}, {IP: p.addresses[1]}}
	p.object.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	rigtest.Must(t, p.site.API.AddPod(t.Context(), p.object))
	p.slices = nil
	for i, family := range []discoveryv1.AddressType{discoveryv1.AddressTypeIPv4, discoveryv1.AddressTypeIPv6} {
		slice := &discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: metav1.NamespaceDefault, GenerateName: p.host, Labels: map[string]string{discoveryv1.LabelServiceName: string(robustness.Node)},
			},
			AddressType: family,
			Ports: []discoveryv1.EndpointPort{
				{Name: new("tcp"), Port: new(int32(80))}, {Name: new("udp"), Port: new(int32(80)), Protocol: new(corev1.ProtocolUDP)},
			},
			Endpoints: []discoveryv1.Endpoint{{
				Addresses: p.addresses[i : i+1], NodeName: &p.name, Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
				TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: metav1.NamespaceDefault, Name: p.host, UID: p.object.UID},
			}},
		}
		rigtest.Must(t, p.site.API.Create(t.Context(), slice))
		p.slices = append(p.slices, slice)
	}
}

func (p *pod) setReady(t *testing.T, status corev1.ConditionStatus) {
	rigtest.Must(t, p.site.API.SetPodReady(t.Context(), p.object, status))
	for _, slice := range p.slices {
		slice.Endpoints[0].Conditions.Ready = new(status == corev1.ConditionTrue)
		rigtest.Must(t, p.site.API.Update(t.Context(), slice))
	}
}

// terminate deletes the pod, which keeps answering for a grace period.
func (p *pod) terminate(t *testing.T) {
	p.setReady(t, corev1.ConditionFalse)
	time.Sleep(2 * time.Second)
	p.powerOff(t)
	for _, object := range []client.Object{p.slices[0], p.slices[1], p.object} {
		rigtest.Must(t, p.site.API.Delete(t.Context(), object, client.GracePeriodSeconds(0)))
	}
}
