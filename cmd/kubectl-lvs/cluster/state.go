package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Values of the label app.kubernetes.io/component.
const (
	Director = "director"
	Agent    = "realserver"
	Manager  = "manager"
)

var ownObjects = client.MatchingLabels{"app.kubernetes.io/name": "lvs-operator"}

// ErrNotInstalled means that the API server does not know VirtualServers.
var ErrNotInstalled = errors.New("lvs-operator is not installed in this cluster; kubectl lvs check tests whether it can be")

// State holds the API objects that the user may read.
type State struct {
	// Operator is the operator's namespace.
	Operator        string
	VirtualServers  []v1alpha1.VirtualServer
	Directors       []v1alpha1.Director
	RealServerNodes []v1alpha1.RealServerNode
	// Pools is empty unless SeesPools.
	Pools []v1alpha1.DirectorPool
	// BGP has the settings of the readable pools that use BGP, by name.
	BGP map[string]*v1alpha1.BGP
	// Racks has the value of the pool's rackLabel for each director whose Node is readable.
	Racks map[string]string
	// UnreadyNodes has the directors whose Node is readable and not Ready.
	UnreadyNodes map[string]bool
	// Pods are the operator's own.
	Pods      []corev1.Pod
	Installer Installer
	// AllNamespaces, SeesDirectors, SeesPools and SeesPods mean that VirtualServers, Directors, Pools and Pods are complete.
	AllNamespaces, SeesDirectors, SeesPools, SeesPods bool
	Gaps                                              []string
}

// State reads the VirtualServers of the first of the namespaces that the user may read, where ""
// stands for all, and the operator's objects. Only the VirtualServers are required.
func (c *Client) State(ctx context.Context, namespaces ...string) (*State, error) {
	var (
		servers                                  v1alpha1.VirtualServerList
		directors                                v1alpha1.DirectorList
		nodes                                    v1alpha1.RealServerNodeList
		pools                                    v1alpha1.DirectorPoolList
		directorsGap, nodesGap, poolsGap, podGap string
		wg                                       sync.WaitGroup
		err                                      error
	)
	s := &State{Operator: c.Operator}
	wg.Go(func() { directorsGap = Gap(c.List(ctx, &directors), "list directors.lvs-operator.io") })
	wg.Go(func() { nodesGap = Gap(c.List(ctx, &nodes), "list realservernodes.lvs-operator.io") })
	wg.Go(func() { poolsGap = Gap(c.List(ctx, &pools), "list directorpools.lvs-operator.io") })
	wg.Go(func() { s.Pods, podGap = c.operatorPods(ctx) })
	wg.Go(func() { s.Installer = c.installer(ctx) })
	for _, namespace := range namespaces {
		s.AllNamespaces = namespace == ""
		if err = c.List(ctx, &servers, client.InNamespace(namespace)); !apierrors.IsForbidden(err) {
			break
		}
		s.Gaps = MergeGaps(s.Gaps, Gap(err, "list virtualservers.lvs-operator.io in all namespaces"))
	}
	wg.Wait()
	if apierrors.IsNotFound(err) {
		return nil, ErrNotInstalled
	}
	if err != nil {
		return nil, err
	}
	s.VirtualServers = servers.Items
	s.Directors = directors.Items
	s.RealServerNodes = nodes.Items
	s.SeesDirectors = directorsGap == ""
	s.Pools = pools.Items
	s.SeesPools = poolsGap == ""
	s.SeesPods = podGap == ""
	s.Gaps = MergeGaps(s.Gaps, directorsGap, nodesGap, podGap)
	if slices.ContainsFunc(s.Directors, UsesBGP) {
		// Otherwise the pools affect only the wording of remedies, and the roles for users cannot read them.
		s.Gaps = MergeGaps(s.Gaps, poolsGap)
		s.addBGP()
	}
	c.readNodes(ctx, s)
	return s, nil
}

// readNodes reads the directors' Nodes. A failure is not a gap, because the Directors usually have the same information.
func (c *Client) readNodes(ctx context.Context, s *State) {
	if len(s.Directors) == 0 {
		return
	}
	s.Racks, s.UnreadyNodes = map[string]string{}, map[string]bool{}
	nodes, errs := make([]corev1.Node, len(s.Directors)), make([]error, len(s.Directors))
	var wg sync.WaitGroup
	for i := range s.Directors {
		wg.Go(func() { errs[i] = c.Get(ctx, client.ObjectKey{Name: s.Directors[i].Name}, &nodes[i]) })
	}
	wg.Wait()
	for i := range s.Directors {
		d := &s.Directors[i]
		if pool := d.Spec.DirectorPoolName; errs[i] == nil && s.HasRacks(pool) {
			s.Racks[d.Name] = nodes[i].Labels[s.BGP[pool].RackLabel]
		}
		s.UnreadyNodes[d.Name] = slices.ContainsFunc(nodes[i].Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue
		})
	}
}

func (c *Client) operatorPods(ctx context.Context) (_ []corev1.Pod, gap string) {
	var pods corev1.PodList
	err := c.List(ctx, &pods, client.InNamespace(c.Operator), ownObjects)
	if err != nil {
		return nil, "no live data: " + Gap(err, "list pods and create pods/portforward in namespace "+c.Operator)
	}
	if len(pods.Items) == 0 && !c.isOperatorNamespace(ctx) {
		return nil, fmt.Sprintf("no live data: namespace %s has no pods of the operator; see --operator-namespace", c.Operator)
	}
	return pods.Items, ""
}

// isOperatorNamespace looks for a Lease, which outlives the pods, and for a DaemonSet, whose pods may never have started.
func (c *Client) isOperatorNamespace(ctx context.Context) bool {
	var leases coordinationv1.LeaseList
	if c.List(ctx, &leases, client.InNamespace(c.Operator), client.Limit(1)) == nil && len(leases.Items) > 0 {
		return true
	}
	var sets appsv1.DaemonSetList
	return c.List(ctx, &sets, client.InNamespace(c.Operator), ownObjects) == nil && len(sets.Items) > 0
}

// Gap describes the failure of an action such as "list nodes". It returns "" for a nil error.
func Gap(err error, action string) string {
	switch {
	case err == nil:
		return ""
	case apierrors.IsForbidden(err):
		return "you lack the permission to " + action
	default:
		return fmt.Sprintf("failed to %s: %v", action, err)
	}
}

// MergeGaps returns a sorted list without empty or repeated entries.
func MergeGaps(gaps []string, more ...string) []string {
	all := slices.DeleteFunc(slices.Concat(gaps, more), func(gap string) bool { return gap == "" })
	slices.Sort(all)
	return slices.Compact(all)
}

// Pod returns the pod in which a component runs on a node, or on any node for "". It returns nil if
// there is none, or if its container is not running.
func (s *State) Pod(component, node string) *corev1.Pod {
	for i := range s.Pods {
		pod := &s.Pods[i]
		stopped := slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running == nil })
		if pod.Labels["app.kubernetes.io/component"] == component && (node == "" || pod.Spec.NodeName == node) &&
			pod.Status.Phase == corev1.PodRunning && !stopped {
			return pod
		}
	}
	return nil
}

// Pool returns the Directors of a pool.
func (s *State) Pool(name string) []v1alpha1.Director {
	return slices.DeleteFunc(slices.Clone(s.Directors), func(d v1alpha1.Director) bool { return d.Spec.DirectorPoolName != name })
}

// NodeOf returns the node that has an address, or whose directly routed pod has it, or nil.
func (s *State) NodeOf(addr netip.Addr) *v1alpha1.RealServerNode {
	text := addr.String()
	for i := range s.RealServerNodes {
		status := &s.RealServerNodes[i].Status
		if slices.ContainsFunc(status.Addresses, func(prefix string) bool { return strings.HasPrefix(prefix, text+"/") }) ||
			slices.ContainsFunc(status.Pods, func(pod v1alpha1.PreparedPod) bool { return slices.Contains(pod.PodAddresses, text) }) {
			return &s.RealServerNodes[i]
		}
	}
	return nil
}

// Reporters returns the directors and agents that forward traffic for the VirtualServers.
func (s *State) Reporters(servers ...v1alpha1.VirtualServer) (reporters []Reporter) {
	pools, names := map[string]bool{}, map[string]bool{}
	for i := range servers {
		pools[servers[i].Spec.DirectorPoolName] = true
		names[client.ObjectKeyFromObject(&servers[i]).String()] = true
	}
	for i := range s.Directors {
		if pools[s.Directors[i].Spec.DirectorPoolName] {
			reporters = append(reporters, Reporter{Director, s.Directors[i].Name})
		}
	}
	for i := range s.RealServerNodes {
		if slices.ContainsFunc(s.RealServerNodes[i].Status.VirtualServers, func(name string) bool { return names[name] }) {
			reporters = append(reporters, Reporter{Agent, s.RealServerNodes[i].Name})
		}
	}
	return reporters
}

// portGroups returns the ports of each IPVS service of a VirtualServer. The first one names it.
func portGroups(spec *v1alpha1.VirtualServerSpec) [][]telemetry.PortRange {
	ports := make([]telemetry.PortRange, len(spec.Ports))
	for i, p := range spec.Ports {
		ports[i] = telemetry.PortRange{
			Protocol: string(cmp.Or(p.Protocol, v1alpha1.ProtocolTCP)), First: uint16(p.Port), Last: uint16(max(p.Port, p.EndPort)),
		}
	}
	size := 1
	if spec.Floating != nil || spec.Persistence != nil && spec.Persistence.Scope == v1alpha1.PersistenceScopeVirtualServer {
		slices.SortFunc(ports, telemetry.PortRange.Compare)
		size = max(len(ports), 1)
	}
	return slices.Collect(slices.Chunk(ports, size))
}

// SpecPorts returns each IPVS service of each VIP of a VirtualServer, with only Target and Ranges set.
func SpecPorts(vs *v1alpha1.VirtualServer) (ports []telemetry.Port) {
	for _, address := range vs.Spec.Addresses {
		vip, _ := netip.ParseAddr(string(address)) // The API server has validated it.
		for _, group := range portGroups(&vs.Spec) {
			port := telemetry.Port{Target: telemetry.Target{VIP: vip, Port: group[0].First, Protocol: group[0].Protocol}}
			if len(group) > 1 || group[0].Last != port.Port {
				port.Ranges = group
			}
			ports = append(ports, port)
		}
	}
	return ports
}

// FromStatus completes one of SpecPorts from a VirtualServer's status, which combines all ports and lists
// at most 64 servers. It also returns the director that the status names, or "".
func FromStatus(vs *v1alpha1.VirtualServer, target *telemetry.Port) (port telemetry.Port, director string) {
	port = telemetry.Port{
		Target: target.Target, Ranges: target.Ranges,
		Owner:     telemetry.Owner{Namespace: vs.Namespace, VirtualServer: vs.Name, Service: vs.Spec.ServiceName},
		Scheduler: string(vs.Spec.Scheduler), Proxied: vs.Spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy,
	}
	var address v1alpha1.AddressStatus
	for _, status := range vs.Status.Addresses {
		if status.Address == target.VIP.String() {
			address = status
		}
	}
	for _, status := range vs.Status.RealServers {
		addr, err := netip.ParseAddr(status.Address)
		if err != nil || addr.Is4() != target.VIP.Is4() {
			continue
		}
		server := telemetry.Server{
			Kind: telemetry.RealServer, Address: netip.AddrPortFrom(addr, uint16(status.Port)), Pod: status.Pod,
			State: string(status.State), Reason: status.Reason, Ejected: status.Cause == v1alpha1.CauseEjected,
		}
		// The status has a spare's configured weight, and not its weight in the kernel.
		isUp := status.State == v1alpha1.ObservedUp
		server.Spare = isUp && vs.Spec.Floating != nil && status.Address != address.ActiveServer
		if isUp && !server.Spare {
			server.Weight = uint32(status.Weight)
		}
		port.Servers = append(port.Servers, server)
	}
	return port, address.Director
}

// SelectedNode returns the name of the node that is itself the real server, or "" for a pod or a host.
func SelectedNode(server *telemetry.Server) string {
	if !plan.IsNodeServer(server.Pod) {
		return ""
	}
	_, name, _ := strings.Cut(server.Pod, "/")
	return name
}
