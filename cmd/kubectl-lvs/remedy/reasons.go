package remedy

import (
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// ForReason returns the Remedy for a reason of a VirtualServer's Accepted, Programmed or Ready, or of an excluded real server.
func (s *Site) ForReason(reason string) Remedy {
	return choose(reason, s.describe(), s.rejections(), s.programming(), s.readiness(), s.exclusions())
}

// ForEgress returns the Remedy for a reason of EgressReady.
func (s *Site) ForEgress(reason string) Remedy { return choose(reason, s.describe(), s.egress()) }

// ForAddress returns the Remedy for a reason of a Service's AddressReady.
func (s *Site) ForAddress(reason string) Remedy {
	return choose(reason, Run(s.kubectlService("describe")), s.addresses())
}

const unknownReason = "This plugin does not know the reason, so follow the message, or use the plugin of the operator's version"

func choose(reason string, describe Run, tables ...map[string]Remedy) Remedy {
	for _, table := range tables {
		if r, known := table[reason]; known {
			return r
		}
	}
	return Remedy{NotReady, unknownReason, describe}
}

func (s *Site) describe() Run { return Run(s.Kubectl("describe")) }

func (s *Site) rejections() map[string]Remedy {
	return map[string]Remedy{
		v1alpha1.ReasonInvalid:  {NotReady, "Correct the setting that the message names", SetField{}},
		v1alpha1.ReasonConflict: {NotReady, "Use another port or address", SetField{Field: Ports}},
		v1alpha1.ReasonTooLarge: {NotReady, "Split the ports or the real servers among several objects, or use fewer health checks", SetField{}},
		v1alpha1.ReasonNoDirectorPool: {
			NotReady, "Create that pool, or recreate the VirtualServer for one of these", Run("kubectl get directorpools.lvs-operator.io"),
		},
		v1alpha1.ReasonAddressNotAllowed:    s.grant(),
		v1alpha1.ReasonRealServerNotAllowed: s.grantServers(),
		v1alpha1.ReasonAddressInUse:         {NotReady, "Request another address", SetField{Field: Addresses}},
		v1alpha1.ReasonAddressReserved: {
			NotReady, "If the address is a VIP that was left on a node, remove it from that node. Otherwise, request another", SetField{Field: Addresses},
		},
		v1alpha1.ReasonAddressClaimed: {TwoHosts, "Use another VIP, or remove this one from that host", Runf("ip address flush to %s", s.VIP)},
		v1alpha1.ReasonGuardDisabled: {
			NotReady, "Set the guard to Enabled with", SetPoolField{Field: "guard", Patch: `--type=merge -p '{"spec":{"guard":"Enabled"}}'`},
		},
	}
}

func (s *Site) programming() map[string]Remedy {
	loadListed := Remedy{NotReady, "Load these modules with modprobe", loadModule("")}
	return map[string]Remedy{
		v1alpha1.ReasonNotAccepted:             {NotReady, "Resolve the condition Accepted", s.describe()},
		v1alpha1.ReasonIPVSUnavailable:         {NotReady, "Load the module on each director's node", loadModule("ip_vs")},
		v1alpha1.ReasonSchedulerUnavailable:    s.missingScheduler(),
		v1alpha1.ReasonModuleMissing:           loadListed,
		v1alpha1.ReasonSourceRangesNotEnforced: loadListed,
		v1alpha1.ReasonKernelError: {
			NotReady, "Read the directors' logs", Runf("kubectl -n %s logs -l app.kubernetes.io/component=director --prefix --tail=50", s.State.Operator),
		},
		v1alpha1.ReasonNoBGPSession: {
			BGP, "Compare these settings with the router's",
			Runf("kubectl get directorpools.lvs-operator.io %s -o 'jsonpath={.spec.bgp}'", s.VirtualServer.Spec.DirectorPoolName),
		},
		v1alpha1.ReasonRouteDamped: {NotReady, "Wait for the route, and find out why the servers fail repeatedly", s.describe()},
		v1alpha1.ReasonDifferentNetwork: {
			NotReady, "Give the directors of that rack a higher priority with", SetPoolField{Field: "election.priorities"},
		},
		v1alpha1.ReasonForwardingDisabled: {NAT, "Run this on each director's node", s.EnableForwarding("all")},
	}
}

// EnableForwarding lets an interface forward the VIP's family. IPv6 has only a setting for all interfaces.
func (s *Site) EnableForwarding(link string) RunOnNode {
	if s.VIP.Is6() {
		return "sysctl -w net/ipv6/conf/all/forwarding=1"
	}
	return RunOnNode("sysctl -w net/ipv4/conf/" + link + "/forwarding=1")
}

func (s *Site) readiness() map[string]Remedy {
	repairLink := Remedy{ToDirector, "Repair the interface that the condition InterfacesReady names", Run("kubectl describe directors.lvs-operator.io")}
	runFromMessage := Remedy{NAT, "Run the message's command on each director's node, and check Ready", s.describe()}
	return map[string]Remedy{
		v1alpha1.ReasonNotProgrammed:     {NotReady, "Resolve the condition Programmed", s.describe()},
		v1alpha1.ReasonLinkDown:          repairLink,
		v1alpha1.ReasonNeighborsSilent:   repairLink,
		v1alpha1.ReasonRepliesDropped:    runFromMessage,
		v1alpha1.ReasonFTPHelperLoaded:   runFromMessage,
		v1alpha1.ReasonDroppedBeforeIPVS: {ToDirector, "Find the rule on the active director that drops packets for the VIP", ListRules},
		v1alpha1.ReasonConnectionTableFull: {
			NotReady, "Find the source of the connections. Set a connectionLimit, or raise the DirectorPool's ipvs.maxEntries", Run("kubectl lvs top -A"),
		},
		v1alpha1.ReasonNoRealServers:       s.selectServers(),
		v1alpha1.ReasonAllRealServersDown:  {NotReady, "Repair the servers, or correct the health check", SetField{Field: HealthChecks}},
		v1alpha1.ReasonQuorumLost:          {NotReady, "Restore the servers, or lower the quorum", SetField{Field: Quorum, Value: `{"minimumWeight":1}`}},
		v1alpha1.ReasonTunnelBroken:        AllowTunnel("NODE"),
		v1alpha1.ReasonReversePathFiltered: {ReversePath, "Follow the message, and check Ready", s.describe()},
		v1alpha1.ReasonNoReadyEndpoints:    {NotReady, "Check that the Service has the VIP and ready endpoints", Run(s.kubectlService("describe"))},
		v1alpha1.ReasonNoReply: {
			NAT, "Route the server's replies through one of the pool's spec.gateways", Run("ip route replace default via GATEWAY"),
		},
	}
}

// AllowTunnel is the Remedy for the broken tunnel to a node.
func AllowTunnel(node string) Remedy {
	return Remedy{NAT, "Allow IPIP (IP protocols 4 and 41) to the node, and the VIP as a source from it", Drain{Node: node}}
}

func (s *Site) selectServers() Remedy {
	switch spec := &s.VirtualServer.Spec; {
	case spec.NodeSelector != nil:
		return Remedy{NotReady, "Label the nodes, or correct nodeSelector", SetField{}}
	case spec.ServiceName != "":
		return Remedy{NotReady, "Start the pods, or correct the Service's selector", Run(s.kubectlService("edit"))}
	default:
		return Remedy{NotReady, "Start the pods, or correct podSelector or realServers", SetField{}}
	}
}

func (s *Site) exclusions() map[string]Remedy {
	return map[string]Remedy{
		v1alpha1.ReasonNotPrepared: {
			NotReady, "Make sure that an agent runs on each real server's node",
			Runf("kubectl -n %s get pods -l app.kubernetes.io/component=realserver -o wide", s.State.Operator),
		},
		v1alpha1.ReasonOwnNetworkStack: {NotReady, "Reach the pods through their nodes", SetField{Field: ForwardingMethod, Value: `"Node"`}},
		v1alpha1.ReasonNotAdjacent: {
			NotReady, "Give the directors a route to the servers. Outside their network, a host needs the forwarding method TUN, " +
				"and a pod needs Node. Check the method", SetField{Field: ForwardingMethod},
		},
		v1alpha1.ReasonServicePortMismatch: {NotReady, "Correct the port or its targetPort", SetField{Field: Ports}},
		v1alpha1.ReasonPodNotUsable: {
			NotReady, "Correct what the message names, which is usually an annotation or the address of a pod",
			Runf("kubectl -n %s get pods -o wide", s.VirtualServer.Namespace),
		},
		v1alpha1.ReasonRealServerIsDirector: {NotReady, "Move the server off the directors, or follow the message", SetField{}},
		v1alpha1.ReasonNoGateway:            {NAT, "Add a free address of the servers' network to", SetPoolField{Field: "gateways"}},
		v1alpha1.ReasonPortNotTranslatable:  {NAT, "Use the VIP's port on the servers, or the scheduler mh instead of persistence", SetField{}},
	}
}

func (s *Site) egress() map[string]Remedy {
	correct := Remedy{Egress, "Correct the egress settings", SetField{Field: EgressSettings}}
	follow := Remedy{Egress, "Follow the message, and check EgressReady", s.describe()}
	return map[string]Remedy{
		v1alpha1.ReasonInvalid:     correct,
		v1alpha1.ReasonConflict:    correct,
		v1alpha1.ReasonNotSelected: {Egress, "Start the pods, or correct the selector", SetField{Field: EgressSettings}},
		v1alpha1.ReasonEgressNotAllowed: {
			Egress, "Use an address that no other namespace shares, and permit egress in its entry of", SetPoolField{Field: "allow"},
		},
		// The causes of these vary, so the directors' messages have the remedies.
		v1alpha1.ReasonNotAccepted: follow, v1alpha1.ReasonNotProgrammed: follow, v1alpha1.ReasonNotAdjacent: follow,
		v1alpha1.ReasonEgressUnsupported: follow, v1alpha1.ReasonNoPortRange: follow, v1alpha1.ReasonPortsExhausted: follow,
		v1alpha1.ReasonRepliesNotReturned: follow, v1alpha1.ReasonNoReply: follow, v1alpha1.ReasonReversePathFiltered: follow,
	}
}

func (s *Site) addresses() map[string]Remedy {
	ranges := SetPoolField{Field: "allow", Value: "range or pool.allow"}
	addRange := Remedy{NoAddress, "Add free addresses of the directors' network to", ranges}
	request := Remedy{NoAddress, "Request another address", SetField{Field: Addresses}}
	return map[string]Remedy{
		ipam.ReasonNoRange: addRange, ipam.ReasonRangeExhausted: addRange, ipam.ReasonRangeUnreachable: addRange,
		ipam.ReasonAddressInUse: request, ipam.ReasonAddressNotAllowed: request,
		v1alpha1.ReasonInvalid: {NoAddress, "Correct the Service", SetField{}},
		ipam.ReasonPortInUse:   {NoAddress, "Use another port, or stop sharing the address", SetField{Field: Ports}},
		ipam.ReasonAnotherLoadBalancer: {
			NoAddress, "Follow the message. This command lists the other load balancers that still run", Run("kubectl lvs check"),
		},
		ipam.ReasonTooManyRequests: {
			NoAddress, "Delete the pending Services that cannot get an address", Runf("kubectl -n %s get services", s.VirtualServer.Namespace),
		},
		// Package controllers/service defines these three.
		"SourceRangesInvalid": {NoAddress, "Correct the Service's source ranges", SetField{Field: SourceRanges}},
		"TooLong":             {NoAddress, "Shorten the setting that the message names", SetField{}},
		"NameInUse": {
			NoAddress, "Delete the VirtualServer that the message names, or recreate it with another name",
			Runf("kubectl -n %s get virtualservers.lvs-operator.io", s.VirtualServer.Namespace),
		},
		v1alpha1.ReasonNotAnnounced:        {NoDirector, "Resolve the directors' conditions", Run("kubectl describe directors.lvs-operator.io")},
		v1alpha1.ReasonAddressOutsideRange: {NoAddress, "Move each Service to another address, or add its present one to", ranges},
		v1alpha1.ReasonTrafficPolicyLocal: {
			NotReady, "Change the traffic policy", Run(s.kubectlService("patch") + ` -p '{"spec":{"externalTrafficPolicy":"Cluster"}}'`),
		},
	}
}

func (s *Site) grantServers() Remedy {
	switch spec := &s.VirtualServer.Spec; {
	case spec.NodeSelector != nil:
		return Remedy{NotReady, "If the namespace may use these servers and ports, grant them with the field nodes of", SetPoolField{Field: "allow"}}
	case len(spec.RealServers) == 0:
		return Remedy{NotReady, "Add the host to realServers in", SetPoolField{Field: "allow"}}
	default:
		return s.grant()
	}
}

// grant adds the narrowest entry of spec.allow that permits the VirtualServer.
func (s *Site) grant() Remedy {
	vs := s.VirtualServer
	rule := v1alpha1.AllowRule{NamespaceSelector: metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: vs.Namespace}}}
	for _, address := range vs.Spec.Addresses {
		rule.Addresses = append(rule.Addresses, v1alpha1.AddressRange(address))
	}
	for _, server := range vs.Spec.RealServers {
		rule.RealServers = append(rule.RealServers, v1alpha1.AddressRange(server.Address))
	}
	if sorry := vs.Spec.SorryServer; sorry != nil {
		rule.RealServers = append(rule.RealServers, v1alpha1.AddressRange(sorry.Address))
	}
	entry, _ := json.Marshal(rule) // The type has only strings.
	return Remedy{
		NotReady, fmt.Sprintf("If the namespace may use these addresses and hosts, add the entry %s to", entry),
		SetPoolField{Field: "allow", Patch: fmt.Sprintf(`--type=json -p '[{"op":"add","path":"/spec/allow/-","value":%s}]'`, entry)},
	}
}
