package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// VirtualServer balances connections to one or more virtual IP addresses (VIPs) over a set of real
// servers, using IPVS.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=vs,categories=lvs
// +kubebuilder:printcolumn:name="VIP",type=string,JSONPath=`.spec.addresses[0]`
// +kubebuilder:printcolumn:name="Addresses",type=string,priority=1,JSONPath=`.status.display.addresses`
// +kubebuilder:printcolumn:name="Ports",type=string,JSONPath=`.status.display.ports`
// +kubebuilder:printcolumn:name="Scheduler",type=string,JSONPath=`.spec.scheduler`
// +kubebuilder:printcolumn:name="Method",type=string,JSONPath=`.status.display.methods`
// +kubebuilder:printcolumn:name="Real Servers",type=string,JSONPath=`.status.display.realServers`
// +kubebuilder:printcolumn:name="Director",type=string,JSONPath=`.status.display.directors`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Health",type=string,JSONPath=`.status.display.health`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type VirtualServer struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitzero"`

	// spec defines the VIPs, ports, real servers and balancing behavior.
	// +required
	Spec VirtualServerSpec `json:"spec,omitzero"`

	// status is the state observed by the directors. It affects forwarding only through activeServer, and if two namespaces
	// use the same address: a rejected VirtualServer then stays rejected. It defaults to an observedGeneration of 0, so that
	// Helm and Flux wait for a director.
	// +kubebuilder:default={observedGeneration: 0}
	// +optional
	Status VirtualServerStatus `json:"status,omitzero"`
}

// VirtualServerList is a list of VirtualServers.
//
// +kubebuilder:object:root=true
type VirtualServerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`
	Items           []VirtualServer `json:"items"`
}

// VirtualServerSpec defines the VIPs, ports, real servers and balancing behavior of a
// VirtualServer.
//
// +kubebuilder:validation:XValidation:rule="self.addresses == oldSelf.addresses",message="addresses is immutable: create a new VirtualServer"
// +kubebuilder:validation:XValidation:rule="self.directorPoolName == oldSelf.directorPoolName",message="directorPoolName is immutable: create a new VirtualServer"
// +kubebuilder:validation:XValidation:rule="!has(self.schedulerFlags) || self.schedulerFlags.size() == 0 || self.scheduler in ['sh', 'mh']",message="schedulerFlags can be set only with the schedulers sh and mh"
// +kubebuilder:validation:XValidation:rule="has(self.realServers) || has(self.podSelector) || has(self.serviceName) || has(self.nodeSelector)",message="at least one of realServers, podSelector and serviceName is required, or nodeSelector"
// +kubebuilder:validation:XValidation:rule="!has(self.internalClients) || self.internalClients != 'ClusterProxy' || has(self.serviceName)",message="internalClients ClusterProxy requires serviceName"
// +kubebuilder:validation:XValidation:rule="!has(self.slowStart) || !(self.scheduler in ['fo', 'ovf'])",message="slowStart cannot be set with the schedulers fo and ovf, which do not distribute connections in proportion to weight"
// +kubebuilder:validation:XValidation:rule="!has(self.realServers) || self.realServers.all(r, r.port == 0) || has(self.forwardingMethod) && self.forwardingMethod == 'NAT' && self.ports.size() == 1 && !has(self.ports[0].endPort)",message="realServers[].port must be omitted, because connections keep the port in spec.ports; only forwardingMethod NAT with a single port can change it"
// +kubebuilder:validation:XValidation:rule="!has(self.sorryServer) || !has(self.sorryServer.port) || has(self.forwardingMethod) && self.forwardingMethod == 'NAT' && self.ports.size() == 1 && !has(self.ports[0].endPort)",message="sorryServer.port must be omitted, because connections keep the port in spec.ports; only forwardingMethod NAT with a single port can change it"
// +kubebuilder:validation:XValidation:rule="!has(self.nat) || has(self.forwardingMethod) && self.forwardingMethod == 'NAT'",message="nat requires forwardingMethod NAT"
// +kubebuilder:validation:XValidation:rule="!(has(self.forwardingMethod) && self.forwardingMethod in ['NAT', 'TUN']) || !has(self.podSelector)",message="forwardingMethod NAT and TUN are for hosts; use Node with podSelector"
// +kubebuilder:validation:XValidation:rule="!(has(self.forwardingMethod) && self.forwardingMethod == 'TUN' || has(self.persistence) && has(self.persistence.scope) && self.persistence.scope == 'VirtualServer') || self.ports.all(p, !has(p.targetPort))",message="targetPort cannot be combined with forwardingMethod TUN or persistence.scope VirtualServer, which cannot change ports"
// +kubebuilder:validation:XValidation:rule="!(has(self.forwardingMethod) && self.forwardingMethod == 'ClusterProxy') || self.ports.all(p, !has(p.endPort)) && !(has(self.persistence) && has(self.persistence.scope) && self.persistence.scope == 'VirtualServer')",message="forwardingMethod ClusterProxy cannot be combined with endPort or persistence.scope VirtualServer"
// +kubebuilder:validation:XValidation:rule="!has(self.healthChecks) || self.ports.all(p, !has(p.endPort)) || self.healthChecks.all(c, has(c.port) || c.type == 'ICMP')",message="with endPort, each health check except ICMP must have a port"
// +kubebuilder:validation:XValidation:rule="!has(self.realServers) || self.addresses.all(a, self.realServers.all(r, a.contains(':') == r.address.contains(':')))",message="all realServers and addresses must have the same address family"
// +kubebuilder:validation:XValidation:rule="!has(self.sorryServer) || self.addresses.all(a, a.contains(':') == self.sorryServer.address.contains(':'))",message="sorryServer and all addresses must have the same address family"
// +kubebuilder:validation:XValidation:rule="!has(self.forwardingMethod) || self.forwardingMethod != 'DR' || self.ports.all(p, !has(p.targetPort))",message="targetPort cannot be combined with forwardingMethod DR, which cannot change ports"
// +kubebuilder:validation:XValidation:rule="!has(self.forwardingMethod) || self.forwardingMethod != 'Node' || !(self.scheduler in ['dh', 'fo', 'ovf'])",message="forwardingMethod Node does not support the schedulers dh, fo and ovf"
// +kubebuilder:validation:XValidation:rule="!has(self.forwardingMethod) || self.forwardingMethod != 'ClusterProxy' || has(self.serviceName) && !has(self.realServers) && !has(self.podSelector) && self.ports.all(p, !has(p.targetPort))",message="forwardingMethod ClusterProxy requires serviceName, and cannot be combined with realServers, podSelector or targetPort"
// +kubebuilder:validation:XValidation:rule="!has(self.sorryServer) || !has(self.realServers) || !self.realServers.exists(r, r.address == self.sorryServer.address)",message="the sorry server cannot be one of the real servers"
// +kubebuilder:validation:XValidation:rule="!has(self.sourceRanges) || self.addresses.all(a, self.sourceRanges.exists(r, r.contains(':') == a.contains(':')))",message="sourceRanges must have an entry for the address family of every VIP; use 0.0.0.0/0 or ::/0 to allow all clients"
// +kubebuilder:validation:XValidation:rule="!has(self.sourceRanges) || self.sourceRanges.size() * self.ports.size() * self.addresses.size() <= 16384",message="the product of the numbers of sourceRanges, ports and addresses must be at most 16384: split the VirtualServer"
// +kubebuilder:validation:XValidation:rule="!has(self.deniedSources) || self.deniedSources.size() * self.ports.size() * self.addresses.size() <= 16384",message="the product of the numbers of deniedSources, ports and addresses must be at most 16384: split the VirtualServer"
// +kubebuilder:validation:XValidation:rule="!has(self.healthChecks) || !has(self.podSelector) && !has(self.serviceName) || self.healthChecks.all(c, !has(c.http) || !has(c.http.endpoint))",message="http.endpoint cannot be combined with podSelector or serviceName"
// +kubebuilder:validation:XValidation:rule="!has(self.nodeSelector) || !has(self.realServers) && !has(self.podSelector) && !has(self.serviceName)",message="nodeSelector cannot be combined with realServers, podSelector or serviceName"
// +kubebuilder:validation:XValidation:rule="!has(self.nodeSelector) || (!has(self.forwardingMethod) || self.forwardingMethod == 'Node') && !(self.scheduler in ['dh', 'fo', 'ovf'])",message="nodeSelector supports only forwardingMethod Node, and not the schedulers dh, fo and ovf"
// +kubebuilder:validation:XValidation:rule="!has(self.floating) || !has(self.podSelector) && !has(self.serviceName) && !has(self.persistence) && !has(self.slowStart) && self.scheduler == 'wlc'",message="floating cannot be combined with podSelector, serviceName, persistence, slowStart or a scheduler"
// +kubebuilder:validation:XValidation:rule="!has(self.floating) || has(self.healthChecks) && self.healthChecks.size() > 0",message="floating requires a health check"
// +kubebuilder:validation:XValidation:rule="!has(self.egress) || has(self.podSelector) || has(self.serviceName) && has(self.egress.podSelector)",message="egress requires podSelector, or serviceName and egress.podSelector"
type VirtualServerSpec struct {
	// directorPoolName is the name of the DirectorPool that handles this VirtualServer. Defaults to
	// "default". It is immutable.
	// +kubebuilder:default=default
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	DirectorPoolName string `json:"directorPoolName,omitempty"`

	// addresses are the VIPs that clients connect to. Each VIP has all the ports. The DirectorPool
	// must allow them for this namespace. The list is immutable.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +required
	Addresses []IPAddress `json:"addresses,omitempty"`

	// ports are the ports exposed on each VIP. Traffic to other ports is dropped. Port names must
	// be unique.
	// +listType=map
	// +listMapKey=port
	// +listMapKey=protocol
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:XValidation:rule="self.transformMapEntry(i, p, has(p.name), {p.name: i}).size() <= self.size()",message="port names must be unique"
	// +required
	// ---
	// The rule builds a map by name, which fails at a duplicate key. Comparing all pairs
	// would exceed the API server's cost limit.
	Ports []Port `json:"ports,omitempty"`

	// sourceRanges restricts clients by source address, as single addresses, FIRST-LAST ranges or
	// CIDRs. Other traffic is dropped. If omitted, all clients are allowed. Clients inside the
	// cluster connect from their pod's or their node's address. The pool's directors are always
	// allowed, so that they can probe the VIP. It requires the DirectorPool's guard.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +optional
	SourceRanges []AddressRange `json:"sourceRanges,omitempty"`

	// deniedSources lists clients whose traffic is dropped even if sourceRanges allows it, in the same formats. Their
	// open connections stall too. The pool's directors are never denied. It requires the DirectorPool's guard.
	// If omitted, no client is denied.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +optional
	DeniedSources []AddressRange `json:"deniedSources,omitempty"`

	// internalClients determines what handles connections from pods and processes on director
	// nodes. With Directors, the default, IPVS does. With ClusterProxy, kube-proxy does, and the
	// VIP must be an address of the Service in serviceName. Real servers then see the client pod's
	// address, and the scheduler, weights and health checks do not apply to these clients.
	// +optional
	InternalClients InternalClients `json:"internalClients,omitempty"`

	// scheduler is the IPVS algorithm that selects a real server for a new connection: rr (round
	// robin), wrr (weighted round robin), lc (least connection), wlc (weighted least connection),
	// lblc and lblcr (locality-based), sh and dh (source and destination hashing), mh (Maglev
	// hashing), sed (shortest expected delay), nq (never queue), fo (weighted failover), ovf
	// (weighted overflow) or twos (power of two choices). Defaults to wlc. rr and lc treat all
	// nonzero weights as equal. With mh, open TCP connections survive a director crash even without
	// connection sync, unless the condition Accepted reports a connectionLimit that prevents it. dh, fo and
	// ovf cannot use pods with the method Node.
	// +kubebuilder:default=wlc
	// +optional
	Scheduler Scheduler `json:"scheduler,omitempty"`

	// schedulerFlags modify the schedulers sh and mh. Port includes the client's port in the hash.
	// Fallback selects another real server if the hashed one is down, drained or overloaded, instead of
	// refusing the connection. mh always falls back.
	// +listType=set
	// +kubebuilder:validation:MaxItems=2
	// +optional
	SchedulerFlags []SchedulerFlag `json:"schedulerFlags,omitempty"`

	// forwardingMethod determines how connections reach real servers. By default, hosts and pods on
	// the directors' network use DR, and other pods use Node. Both preserve the client's address,
	// and replies bypass the director.
	//
	// DR (direct routing) sends packets unchanged to the real server's MAC address. The server must
	// be on the directors' L2 network, and must have the VIP without answering ARP for it.
	//
	// Node reaches a pod through its node. Hosts in realServers still use DR.
	//
	// NAT translates the destination to a host's address and port. The host needs no VIP, and its
	// replies pass through the director: see nat. It requires the DirectorPool's guard.
	//
	// TUN sends packets through an IPIP tunnel to a host, which may be behind a router. The host
	// must run realserver with --tunnel, and its network must accept replies from the VIP.
	//
	// ClusterProxy only announces the VIPs and delegates connections to kube-proxy, or its
	// replacement, on the director's node. It reaches any endpoint of serviceName, but the
	// scheduler, health checks and persistence have no effect, and servers may see a node's
	// address. The Service must have the VIPs in its status or externalIPs.
	// +optional
	ForwardingMethod ForwardingMethod `json:"forwardingMethod,omitempty"`

	// nat configures the forwarding method NAT. If omitted, the client's address is preserved.
	// +optional
	NAT *NAT `json:"nat,omitempty"`

	// persistence sends all connections of a client to the same real server (session affinity). If
	// omitted, each connection is scheduled independently.
	// +optional
	Persistence *Persistence `json:"persistence,omitempty"`

	// realServers lists backend hosts by address. Without nodeSelector, one of realServers, podSelector and
	// serviceName is required, and their servers are combined. If several of them select the same
	// address, the entry in this list applies. An empty list is valid; without other real servers,
	// the VirtualServer is not Ready.
	// +listType=map
	// +listMapKey=address
	// +listMapKey=port
	// +kubebuilder:validation:MaxItems=256
	// +optional
	RealServers []RealServer `json:"realServers,omitzero"`

	// podSelector selects pods in this namespace as real servers. An empty selector selects all
	// pods. A pod receives new connections while it is Ready, prepared by its node's agent, and not
	// terminating. It must listen on targetPort, or else on port. The pod annotation
	// lvs-operator.io/weight sets its weight, from 0 to 65535; the default is 1. The annotation
	// lvs-operator.io/state: Drained, on the pod or its node, stops new connections.
	// +kubebuilder:validation:XValidation:rule="(!has(self.matchLabels) || self.matchLabels.size() <= 64) && (!has(self.matchExpressions) || self.matchExpressions.size() <= 64 && self.matchExpressions.all(e, !has(e.values) || e.values.size() <= 64))",message="must have at most 64 labels, 64 expressions and 64 values per expression"
	// +kubebuilder:validation:XValidation:rule="!has(self.matchExpressions) || self.matchExpressions.all(e, e.operator in ['In', 'NotIn'] ? has(e.values) && e.values.size() > 0 : e.operator in ['Exists', 'DoesNotExist'] && (!has(e.values) || e.values.size() == 0))",message="each operator must be In or NotIn with values, or Exists or DoesNotExist without values"
	// +optional
	PodSelector *metav1.LabelSelector `json:"podSelector,omitempty"`

	// serviceName is the name of a Service in this namespace whose endpoints are real servers. Pod
	// annotations apply as for podSelector. Each port is matched to a Service port by name, then by
	// number; if both sides have only one port, that port is used. With DR, endpoints must listen
	// on the port that clients connect to. The DirectorPool must allow endpoints that are not pods.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	ServiceName string `json:"serviceName,omitempty"`

	// nodeSelector selects nodes as real servers. Connections reach targetPort, or else port, on a node's
	// InternalIP, with the client's address. The DirectorPool must grant the nodes and the ports, and each node
	// needs an agent. The node annotations lvs-operator.io/weight and lvs-operator.io/state apply as for pods.
	// +kubebuilder:validation:XValidation:rule="(!has(self.matchLabels) || self.matchLabels.size() <= 64) && (!has(self.matchExpressions) || self.matchExpressions.size() <= 64 && self.matchExpressions.all(e, !has(e.values) || e.values.size() <= 64))",message="must have at most 64 labels, 64 expressions and 64 values per expression"
	// +kubebuilder:validation:XValidation:rule="!has(self.matchExpressions) || self.matchExpressions.all(e, e.operator in ['In', 'NotIn'] ? has(e.values) && e.values.size() > 0 : e.operator in ['Exists', 'DoesNotExist'] && (!has(e.values) || e.values.size() == 0))",message="each operator must be In or NotIn with values, or Exists or DoesNotExist without values"
	// +optional
	NodeSelector *metav1.LabelSelector `json:"nodeSelector,omitempty"`

	// floating sends the new connections of all ports to the one healthy real server with the highest weight,
	// and among equals to the lowest address. Each VIP selects its server separately. Several ports cannot have
	// a targetPort. If omitted, connections are balanced.
	// +optional
	Floating *Floating `json:"floating,omitempty"`

	// healthChecks are run by each director against every real server. A server receives new
	// connections only while all checks pass. Without checks, only passive detection and the
	// readiness of pods take a server out of service. Several checks need different names.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:XValidation:rule="self.filter(c, c.name == 'default').size() <= 1",message="each health check needs its own name; a check without one is named default"
	// +optional
	// ---
	// The list's key already rejects what the rule does, but its message shows a name that the user never wrote.
	HealthChecks []HealthCheck `json:"healthChecks,omitempty"`

	// onFailure determines what happens to a real server that fails a health check or whose pod is
	// not ready. Remove, the default, removes the server and ends its connections. Quiesce stops
	// new connections and keeps existing ones open (keepalived: inhibit_on_failure). Persistent
	// clients move to another server, unless the DirectorPool's ipvs.persistenceAtZeroWeight is Keep.
	// For TCP and SCTP, the scheduler mh uses Quiesce, unless a server with the forwarding method Node fails a check.
	// +kubebuilder:default=Remove
	// +optional
	OnFailure OnFailure `json:"onFailure,omitempty"`

	// onNodeFailure replaces onFailure for a real server with the forwarding method Node whose node stops
	// answering the directors, which they notice within 2s. With Remove, clients get a reset and can
	// reconnect. With Quiesce, clients wait for the node or for their own timeouts. By default,
	// such a node gets no new connections, and keeps its open ones for 30s, or for longer if onFailure is
	// Quiesce. With health checks, UDP or a floating address, and where clients would not leave a server at
	// weight 0, it defaults to onFailure. The scheduler mh always uses Quiesce for TCP.
	// +optional
	OnNodeFailure OnFailure `json:"onNodeFailure,omitempty"`

	// whenAllFail determines what happens when all real servers of a port fail their health checks.
	// Stop, the default, sends new connections only to the sorry server, if there is one, as keepalived
	// does. Overrule keeps the servers in service, except unready pods and pods on dead nodes, and
	// reports ChecksOverruled. With a check that selects a database primary, Overrule sends writes to replicas.
	// +optional
	WhenAllFail WhenAllFail `json:"whenAllFail,omitempty"`

	// passiveDetection controls passive failure detection on TCP ports. With Enabled, a real server
	// gets no new connections if its clients' handshakes and a probe fail. It does not cover port ranges,
	// persistence across ports, the scheduler dh, sh without Fallback, or servers that never answer probes
	// of their own address. Defaults to the DirectorPool's passiveDetection.
	// +optional
	PassiveDetection PassiveDetection `json:"passiveDetection,omitempty"`

	// flowCache has an effect only if the chart value flowCache.enabled is set. With Enabled, the default,
	// most packets of open flows bypass IPVS and netfilter. With Disabled, firewall rules see every packet.
	// +optional
	FlowCache FlowCache `json:"flowCache,omitempty"`

	// connectionLimit limits the rate of new connections. It requires the DirectorPool's guard and the kernel module
	// nft_limit. If omitted, there is no limit.
	// +optional
	ConnectionLimit *ConnectionLimit `json:"connectionLimit,omitempty"`

	// egress makes pods open their connections from the lowest VIP of their family. The DirectorPool must grant it.
	// The condition EgressReady reports the result, which does not affect incoming traffic.
	// +optional
	Egress *Egress `json:"egress,omitempty"`

	// quorum is the total weight of healthy real servers below which the VirtualServer is not Ready
	// and the sorry server takes over. If omitted, one healthy server is enough.
	// +optional
	Quorum *Quorum `json:"quorum,omitempty"`

	// sorryServer receives all new connections while the quorum is lost. Healthy real servers keep
	// their existing connections. When the quorum returns, the sorry server keeps its own for up to
	// drain.timeout. If omitted, the remaining healthy servers keep receiving connections.
	// +optional
	SorryServer *SorryServer `json:"sorryServer,omitempty"`

	// drain configures how long a removed real server keeps its connections. Defaults to 30s.
	// +optional
	Drain *Drain `json:"drain,omitempty"`

	// slowStart gradually increases the weight of a real server that becomes healthy. If omitted,
	// the server gets its full weight immediately. The scheduler mh ignores it.
	// +optional
	SlowStart *SlowStart `json:"slowStart,omitempty"`
}

// Quorum defines the minimum healthy capacity. It applies separately to each VIP and port.
//
// +kubebuilder:validation:XValidation:rule="!has(self.hysteresis) || type(self.minimumWeight) != int || self.hysteresis < int(self.minimumWeight)",message="hysteresis must be less than minimumWeight"
type Quorum struct {
	// minimumWeight is the required total weight of healthy real servers (keepalived: quorum). It
	// is a number, or a percentage, rounded up, of the total weight of all real servers that are
	// not excluded. Defaults to 1.
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:MaxLength=4
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? int(self) >= 1 && int(self) <= 16777215 : string(self).matches('^([1-9][0-9]?|100)%$')",message="must be a number from 1 to 16777215, or a percentage from \"1%\" to \"100%\""
	// +kubebuilder:default=1
	// +optional
	MinimumWeight intstr.IntOrString `json:"minimumWeight,omitzero"`

	// hysteresis is a weight that keeps the quorum from flapping, as in keepalived. The quorum is
	// lost when the healthy weight is below minimumWeight - hysteresis, or no server is up. It is
	// regained at minimumWeight + hysteresis, or when all servers are up. If minimumWeight is a
	// percentage, hysteresis is capped at one less than the resulting weight. Defaults to 0.
	// +kubebuilder:default=0
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=16777215
	// +optional
	Hysteresis int32 `json:"hysteresis"`
}

// SorryServer is the fallback host that receives connections while the quorum is lost.
type SorryServer struct {
	// address is the sorry server's IP address. Like a real server, it must be allowed by the
	// DirectorPool and be prepared for the forwarding method. It is not health checked.
	// +required
	Address IPAddress `json:"address,omitempty"`

	// port is the sorry server's port. It requires the forwarding method NAT and a single port.
	// Defaults to the port of a real server that sets none.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port int32 `json:"port,omitempty"`
}

// SlowStart configures the gradual increase of a real server's weight.
type SlowStart struct {
	// duration is the time that a newly healthy real server takes to reach its full weight, in
	// equal steps. Defaults to 0s, which disables slow start. The schedulers fo and ovf do not
	// support it. The valid range is 0s to 1h.
	// +kubebuilder:default="0s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('0s') && duration(self) <= duration('1h')",message="must be from 0s to 1h"
	// +optional
	Duration metav1.Duration `json:"duration,omitzero"`
}

// Port is a port or a range of ports exposed on every VIP of a VirtualServer.
//
// +kubebuilder:validation:XValidation:rule="!has(self.endPort) || self.endPort >= self.port",message="endPort must not be less than port"
// +kubebuilder:validation:XValidation:rule="!has(self.endPort) || !has(self.targetPort)",message="targetPort cannot be combined with endPort"
type Port struct {
	// name identifies the port. With serviceName, it selects the Service port of the same name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	Name string `json:"name,omitempty"`

	// port is the port that clients connect to. With DR, real servers must listen on it too.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +required
	Port int32 `json:"port,omitempty"`

	// endPort makes this entry the range from port to endPort, inclusive; 1 to 65535 is all ports.
	// Real servers see the port that the client used. A range shares its scheduler state, persistence
	// and health, and requires the DirectorPool's guard. Metrics count it under port, and changing port ends
	// its connections. At most 64 entries can be ranges.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	EndPort int32 `json:"endPort,omitempty"`

	// targetPort is the port that pods listen on, as a number or as the name of a container or
	// Service port. Defaults to port, or to the Service's target port with serviceName. Pods with a
	// different target port use the forwarding method Node. It applies to realServers and the
	// sorry server only with NAT; otherwise the condition Accepted says that it has no effect on them.
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^([a-z0-9][-a-z0-9]*)?[a-z]([-a-z0-9]*[a-z0-9])?$`
	// +kubebuilder:validation:XValidation:rule="type(self) in [string] || int(self) >= 1 && int(self) <= 65535",message="must be a number from 1 to 65535, or the name of a port"
	// +optional
	// ---
	// Kubernetes 1.33 ignores the maxLength of an int-or-string when it estimates a rule's
	// cost, so matches() and even type(self) == int exceed its budget. "in" has constant cost.
	TargetPort intstr.IntOrString `json:"targetPort,omitzero"`

	// protocol is the transport protocol. Defaults to TCP.
	// +kubebuilder:default=TCP
	// +optional
	Protocol Protocol `json:"protocol,omitempty"`
}

// Protocol is a transport protocol.
//
// +kubebuilder:validation:Enum=TCP;UDP;SCTP
type Protocol string

// Values of Protocol.
const (
	ProtocolTCP  Protocol = "TCP"
	ProtocolUDP  Protocol = "UDP"
	ProtocolSCTP Protocol = "SCTP"
)

// Scheduler is an IPVS scheduler, named like its kernel module without the prefix ip_vs_.
//
// +kubebuilder:validation:Enum=rr;wrr;lc;wlc;lblc;lblcr;sh;dh;mh;sed;nq;fo;ovf;twos
type Scheduler string

// Values of Scheduler.
const (
	SchedulerRoundRobin                               Scheduler = "rr"
	SchedulerWeightedRoundRobin                       Scheduler = "wrr"
	SchedulerLeastConnection                          Scheduler = "lc"
	SchedulerWeightedLeastConnection                  Scheduler = "wlc"
	SchedulerLocalityBasedLeastConnection             Scheduler = "lblc"
	SchedulerLocalityBasedLeastConnectionReplications Scheduler = "lblcr"
	SchedulerSourceHashing                            Scheduler = "sh"
	SchedulerDestinationHashing                       Scheduler = "dh"
	SchedulerMaglevHashing                            Scheduler = "mh"
	SchedulerShortestExpectedDelay                    Scheduler = "sed"
	SchedulerNeverQueue                               Scheduler = "nq"
	SchedulerWeightedFailover                         Scheduler = "fo"
	SchedulerWeightedOverflow                         Scheduler = "ovf"
	SchedulerPowerOfTwoChoices                        Scheduler = "twos"
)

// SchedulerFlag modifies a hashing scheduler.
//
// +kubebuilder:validation:Enum=Port;Fallback
type SchedulerFlag string

// Values of SchedulerFlag. ipvsadm calls them sh-port, sh-fallback, mh-port and mh-fallback.
const (
	SchedulerFlagPort     SchedulerFlag = "Port"
	SchedulerFlagFallback SchedulerFlag = "Fallback"
)

// ForwardingMethod determines how connections reach real servers.
//
// +kubebuilder:validation:Enum=DR;Node;ClusterProxy;NAT;TUN
type ForwardingMethod string

// Values of ForwardingMethod.
const (
	// ForwardingMethodDR is direct routing, keepalived's lvs_method DR.
	ForwardingMethodDR ForwardingMethod = "DR"
	// ForwardingMethodNode uses direct routing to a pod's node, and DNAT from there to the pod.
	ForwardingMethodNode ForwardingMethod = "Node"
	// ForwardingMethodClusterProxy delegates connections to kube-proxy on the director's node.
	ForwardingMethodClusterProxy ForwardingMethod = "ClusterProxy"
	// ForwardingMethodNAT translates addresses on the director, keepalived's lvs_method NAT.
	ForwardingMethodNAT ForwardingMethod = "NAT"
	// ForwardingMethodTUN uses an IPIP tunnel, keepalived's lvs_method TUN.
	ForwardingMethodTUN ForwardingMethod = "TUN"
)

// InternalClients determines what handles connections from clients on director nodes.
//
// +kubebuilder:validation:Enum=Directors;ClusterProxy
type InternalClients string

// Values of InternalClients.
const (
	InternalClientsDirectors    InternalClients = "Directors"
	InternalClientsClusterProxy InternalClients = "ClusterProxy"
)
