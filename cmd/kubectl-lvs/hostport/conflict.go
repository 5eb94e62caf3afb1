package hostport

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Path is the reason why packets for a VIP pass a director's NAT rules.
type Path int

const (
	// Delegated means that kube-proxy handles all clients.
	Delegated Path = iota
	// Unguarded means that the pool has no guard, which affects all clients.
	Unguarded
)

// Conflict is a host port on a director's node that is also a port of a VIP.
type Conflict struct {
	VirtualServer *v1alpha1.VirtualServer
	Node          string
	Path          Path
	Pod           *corev1.Pod
	Port          telemetry.Target
	// LocalPods has the addresses of all pods on the node.
	LocalPods []netip.Addr
}

// pathOf reports whether a director exposes a VirtualServer's ports to portmap.
func pathOf(spec *v1alpha1.VirtualServerSpec, mode v1alpha1.KubeProxyMode, unguarded bool) (_ Path, exposed bool) {
	if spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy {
		return Delegated, mode == v1alpha1.KubeProxyNFTables
	}
	return Unguarded, unguarded
}

// onNode returns a copy of base for each pod that has one of the ports as a host port.
func onNode(base Conflict, port *telemetry.Port, pods []corev1.Pod) (conflicts []Conflict) {
	for i := range pods {
		base.LocalPods = append(base.LocalPods, addressesOf(&pods[i])...)
	}
	for i := range pods {
		if target, found := mappedPort(&pods[i], port); found {
			base.Pod, base.Port = &pods[i], target
			conflicts = append(conflicts, base)
		}
	}
	return conflicts
}

func addressesOf(pod *corev1.Pod) (addresses []netip.Addr) {
	if pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed {
		return nil
	}
	for _, ip := range pod.Status.PodIPs {
		if addr, err := netip.ParseAddr(ip.IP); err == nil {
			addresses = append(addresses, addr)
		}
	}
	return addresses
}

// mappedPort returns the first of the ports that portmap translates to a pod.
func mappedPort(pod *corev1.Pod, port *telemetry.Port) (_ telemetry.Target, found bool) {
	hasFamily := slices.ContainsFunc(addressesOf(pod), func(addr netip.Addr) bool { return addr.Is4() == port.VIP.Is4() })
	// A pod in the host network needs no translation.
	if pod.Spec.HostNetwork || !hasFamily {
		return telemetry.Target{}, false
	}
	ranges := append([]telemetry.PortRange{{Protocol: port.Protocol, First: port.Port, Last: port.Port}}, port.Ranges...)
	for i := range pod.Spec.Containers {
		for _, p := range pod.Spec.Containers[i].Ports {
			target := telemetry.Target{VIP: port.VIP, Port: uint16(p.HostPort), Protocol: string(cmp.Or(p.Protocol, corev1.ProtocolTCP))}
			inRange := slices.ContainsFunc(ranges, func(r telemetry.PortRange) bool {
				return r.Protocol == target.Protocol && r.First <= target.Port && target.Port <= r.Last
			})
			if p.HostPort != 0 && inRange && coversAddress(p.HostIP, port.VIP) {
				return target, true
			}
		}
	}
	return telemetry.Target{}, false
}

func coversAddress(hostIP string, vip netip.Addr) bool {
	addr, _ := netip.ParseAddr(hostIP)
	coversFamily := addr.IsUnspecified() && addr.Is4() == vip.Is4()
	return hostIP == "" || addr == vip || coversFamily
}

// isBackend reports whether a pod is one of the VirtualServer's own, as with an ingress controller that has both a
// Service and host ports. The right application then answers.
func isBackend(pod *corev1.Pod, vs *v1alpha1.VirtualServer, serviceSelector map[string]string) bool {
	own := labels.Set(pod.Labels)
	byService := len(serviceSelector) > 0 && labels.SelectorFromSet(serviceSelector).Matches(own)
	selector, err := metav1.LabelSelectorAsSelector(vs.Spec.PodSelector)
	byPodSelector := err == nil && selector.Matches(own)
	selected := byService || byPodSelector
	return selected && pod.Namespace == vs.Namespace
}

// String describes the conflict and whom it affects.
func (c *Conflict) String() string {
	return fmt.Sprintf("pod %s/%s has the host port %d, and can answer for %s to all clients that reach %s",
		c.Pod.Namespace, c.Pod.Name, c.Port.Port, c.Port, c.Node)
}

// Remedy returns a sentence that introduces a command.
func (c *Conflict) Remedy() (remedy, command string) {
	if c.Path == Unguarded {
		return "Enable the guard, for the chart's pool with the value pool.guard. This shows the pool",
			"kubectl describe directorpools.lvs-operator.io " + c.VirtualServer.Spec.DirectorPoolName
	}
	return "Remove the host port from that pod's workload, keep the pod off the directors, or use another port for the VIP",
		fmt.Sprintf("kubectl -n %s describe pod %s", c.Pod.Namespace, c.Pod.Name)
}
