package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// DirectorPool is a set of directors that provide high availability for VirtualServers: one
// director announces each VIP, and the others are standbys. It also defines which addresses and
// real servers each namespace may use.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=dp,categories=lvs
// +kubebuilder:printcolumn:name="Interface",type=string,JSONPath=`.spec.interface.name`
// +kubebuilder:printcolumn:name="Guard",type=string,JSONPath=`.spec.guard`
// +kubebuilder:printcolumn:name="Used",type=string,JSONPath=`.status.used`
// +kubebuilder:printcolumn:name="Removal",type=string,JSONPath=`.metadata.annotations.lvs-operator\.io/removal`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 63 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="the name must be a DNS label: at most 63 lowercase letters, digits and hyphens"
type DirectorPool struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitzero"`

	// spec defines the pool's nodes, permissions and settings.
	// +required
	Spec DirectorPoolSpec `json:"spec,omitzero"`

	// status reports how many addresses are assigned to Services. The manager writes it.
	// +optional
	Status DirectorPoolStatus `json:"status,omitzero"`
}

// DirectorPoolStatus reports the usage of the address ranges for Services.
type DirectorPoolStatus struct {
	// used is the number of assigned addresses out of all addresses for Services, such as 4/21.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Used string `json:"used,omitempty"`

	// ranges reports the usage of each entry of spec.allow that provides addresses to Services.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=32
	// +optional
	Ranges []RangeStatus `json:"ranges,omitempty"`
}

// RangeStatus reports the usage of one entry of spec.allow.
type RangeStatus struct {
	// name is the name of the entry.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +required
	Name string `json:"name,omitempty"`

	// addresses is the number of addresses in the entry, capped at 2147483647.
	// +kubebuilder:validation:Minimum=0
	// +required
	Addresses int32 `json:"addresses"`

	// used is the number of addresses assigned to Services.
	// +kubebuilder:validation:Minimum=0
	// +required
	Used int32 `json:"used"`
}

// DirectorPoolList is a list of DirectorPools.
//
// +kubebuilder:object:root=true
type DirectorPoolList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`
	Items           []DirectorPool `json:"items"`
}

// DirectorPoolSpec defines a pool's nodes, permissions and settings.
//
// +kubebuilder:validation:XValidation:rule="!has(self.gateways) || self.gateways.size() == 0 || self.election.groups == 1",message="gateways require election.groups 1, because replies must reach the director that has the VIP"
// +kubebuilder:validation:XValidation:rule="!has(self.gateways) || self.gateways.size() == 0 || !has(self.guard) || self.guard != 'Disabled'",message="gateways require the guard"
type DirectorPoolSpec struct {
	// nodeSelector selects the pool's nodes among those that run a director. An empty selector
	// selects all of them. A node that several pools select belongs to the oldest pool.
	// +required
	NodeSelector metav1.LabelSelector `json:"nodeSelector"`

	// interface is the network interface on which all VIPs are announced. If omitted, each VIP is
	// announced on the interface whose network contains it and the start of an allowed range. Other
	// VIPs use the interface of the first such range.
	// +optional
	Interface *Interface `json:"interface,omitempty"`

	// gateways are the addresses through which real servers reply with the forwarding method NAT.
	// The active director announces each one on the interface whose network contains it. Without a
	// gateway, NAT requires nat.clientAddress Masqueraded.
	// +listType=map
	// +listMapKey=address
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Gateways []Gateway `json:"gateways,omitempty"`

	// bgp makes the directors advertise each VIP to routers as a host route, in addition to ARP and
	// NDP. VIPs may then be on any network, and all directors forward those whose scheduler is mh.
	// +optional
	BGP *BGP `json:"bgp,omitempty"`

	// egress is required if an entry of allow grants egress.
	// +optional
	Egress *PoolEgress `json:"egress,omitempty"`

	// allow grants VIPs and real servers to namespaces. Anything that no entry grants is rejected,
	// so that users cannot take over arbitrary addresses on the network. With no entries, all
	// VirtualServers are rejected.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:XValidation:rule="self.all(a, !has(a.name) || self.exists_one(b, has(b.name) && b.name == a.name))",message="entry names must be unique"
	// +optional
	Allow []AllowRule `json:"allow,omitempty"`

	// election configures how the active director of each VIP group is elected. The active director
	// holds the Lease POOL-GROUP, such as default-0, in the operator's namespace.
	// +kubebuilder:default={}
	// +optional
	Election Election `json:"election,omitzero"`

	// connectionSync configures the replication of IPVS connections between directors, which lets
	// open connections survive a takeover.
	// +kubebuilder:default={}
	// +optional
	ConnectionSync ConnectionSync `json:"connectionSync,omitzero"`

	// announcement configures ARP and NDP announcements.
	// +kubebuilder:default={}
	// +optional
	Announcement Announcement `json:"announcement,omitzero"`

	// gossip configures how directors monitor each other without the API server.
	// +kubebuilder:default={}
	// +optional
	Gossip Gossip `json:"gossip,omitzero"`

	// notify configures a webhook for events and role changes. It replaces keepalived's notify_*,
	// quorum_up and quorum_down scripts. If omitted, no notifications are sent.
	// +optional
	Notify *Notify `json:"notify,omitempty"`

	// ipvs configures IPVS timeouts and persistence. They apply to all IPVS services on a director's node.
	// +kubebuilder:default={}
	// +optional
	IPVS IPVSSettings `json:"ipvs,omitzero"`

	// guard controls the directors' nftables table. With Enabled, the default, packets for VIPs
	// bypass the NAT rules and connection tracking of kube-proxy and the network plugin, and
	// packets for unconfigured ports are dropped. Use Disabled only on nodes without such rules. It
	// rules out sourceRanges, deniedSources, the forwarding methods Node and NAT, port ranges,
	// passive detection, egress, and directors as real servers.
	// +kubebuilder:default=Enabled
	// +optional
	Guard GuardMode `json:"guard,omitempty"`

	// passiveDetection applies to the pool's VirtualServers that do not set their own. With Enabled,
	// the default, a real server whose new TCP connections fail is taken out of service within about
	// a second, before its health checks fail. It requires the guard.
	// +optional
	PassiveDetection PassiveDetection `json:"passiveDetection,omitempty"`
}

// Interface identifies a network interface.
type Interface struct {
	// name is the name of the interface. It must be the same on every node of the pool.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=15
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_][A-Za-z0-9_.@+-]*$`
	// +kubebuilder:validation:XValidation:rule="!(self in ['lo', 'dummy-lvs'])",message="must be a network-facing interface, not lo or dummy-lvs"
	// +required
	Name string `json:"name,omitempty"`
}

// AllowRule grants VIPs and real servers to namespaces. Rules are additive: a VIP and its real
// servers can come from different rules.
//
// +kubebuilder:validation:XValidation:rule="!has(self.services) || self.services == 'Never' || has(self.name)",message="name is required if services is Automatic or OnRequest"
type AllowRule struct {
	// name identifies the entry in the Service annotation lvs-operator.io/range. It must be unique
	// in the pool, and is required if services is Automatic or OnRequest.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	Name string `json:"name,omitempty"`

	// services determines which Services of type LoadBalancer get addresses from this entry.
	// Automatic: any Service; the first matching entry with a free address is used. OnRequest: only
	// Services that request the entry or one of its addresses. Never, the default: none. Addresses
	// that end in 0 or 255 are assigned only on request. An OnRequest range also reserves its
	// addresses against larger entries, unless its entry has all of their addresses of that family.
	// +optional
	Services ServiceAddresses `json:"services,omitempty"`

	// serviceSelector restricts the entry to Services with matching labels. Defaults to all
	// Services. A Service that stops matching keeps its address. Anyone who can edit a Service can
	// label it, so use namespaceSelector to isolate tenants.
	// +optional
	ServiceSelector *metav1.LabelSelector `json:"serviceSelector,omitempty"`

	// addresses are the allowed VIPs, as single addresses, FIRST-LAST ranges or CIDRs.
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Addresses []AddressRange `json:"addresses,omitempty"`

	// realServers are the allowed real server addresses, as single addresses, FIRST-LAST ranges or
	// CIDRs. A namespace's own pods are always allowed. The namespace can direct health checks to
	// any port of these hosts.
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +optional
	RealServers []AddressRange `json:"realServers,omitempty"`

	// nodes allows VirtualServers to use nodeSelector. If omitted, no node is allowed.
	// +optional
	Nodes *NodeGrant `json:"nodes,omitempty"`

	// egress determines whether pods may open connections from this entry's addresses, and so pass the firewalls
	// that trust them. Defaults to Denied.
	// +optional
	Egress Permission `json:"egress,omitempty"`

	// namespaceSelector selects the namespaces that may use this entry. Defaults to all namespaces.
	// +kubebuilder:default={}
	// +optional
	NamespaceSelector metav1.LabelSelector `json:"namespaceSelector,omitzero"`
}

// ServiceAddresses determines which Services get addresses from an AllowRule.
//
// +kubebuilder:validation:Enum=Automatic;OnRequest;Never
type ServiceAddresses string

// Values of ServiceAddresses.
const (
	ServicesAutomatic ServiceAddresses = "Automatic"
	ServicesOnRequest ServiceAddresses = "OnRequest"
	ServicesNever     ServiceAddresses = "Never"
)

// Election configures the election of active directors.
//
// +kubebuilder:validation:XValidation:rule="(has(self.groups) ? self.groups : 1) == (has(oldSelf.groups) ? oldSelf.groups : 1)",message="groups is immutable: create a new DirectorPool"
type Election struct {
	// groups is the number of groups into which the pool's VIPs are divided. Each group has one
	// active director, and directors of equal priority share the groups evenly. Consecutive
	// addresses fall into different groups. To use all directors, set it to about twice their
	// number. Each group needs its own Lease. Defaults to 1. It is immutable, because all directors
	// must agree on each VIP's group. The valid range is 1 to 32.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=32
	// +optional
	Groups int32 `json:"groups,omitempty"`

	// leaseDuration is how long a Lease is valid after a renewal, in whole seconds. Defaults to 3s.
	// The holder renews it every third of this time. While the API server is slow, directors extend
	// the Lease to six times its latency, up to 30s. It is the failover time if only the director
	// process dies or gossip is blocked; a dead node is replaced sooner. The valid range is 2s to 60s.
	// +kubebuilder:default="3s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('2s') && duration(self) <= duration('60s') && !self.contains('.') && !self.contains('ms')",message="must be whole seconds (no fraction, no ms), from 2s to 60s"
	// +optional
	LeaseDuration metav1.Duration `json:"leaseDuration,omitzero"`

	// priorities assigns priorities to directors by node label. The first matching entry applies,
	// and other nodes have priority 0. As in VRRP, the eligible director with the highest priority
	// becomes active. Among equals, the active director stays active, except to balance groups.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Priorities []NodePriority `json:"priorities,omitempty"`

	// preemption determines whether a director takes VIPs from a healthy director that has a lower
	// priority or more groups.
	// +kubebuilder:default={}
	// +optional
	Preemption Preemption `json:"preemption,omitzero"`
}

// NodePriority assigns a priority to the directors on a set of nodes.
type NodePriority struct {
	// nodeSelector selects the nodes.
	// +required
	NodeSelector metav1.LabelSelector `json:"nodeSelector"`

	// priority is the priority of the directors on these nodes. Higher values are preferred. The
	// valid range is 0 to 1000.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1000
	// +required
	Priority *int32 `json:"priority,omitempty"`
}

// Preemption determines whether a director takes VIPs from a healthy director.
type Preemption struct {
	// policy is HigherPriority, the default, or Never (keepalived: nopreempt). With Never, the
	// active director stays active regardless of priority, and a returning director gets no groups
	// until another director fails.
	// +kubebuilder:default=HigherPriority
	// +optional
	Policy PreemptionPolicy `json:"policy,omitempty"`

	// delay is how long a director must be ready before it preempts another (keepalived:
	// preempt_delay). It keeps an unstable node from repeatedly taking the VIPs. Defaults to 30s
	// with connection sync and 5s without. With connection sync, a newly started node also ranks
	// last until it has received the open connections, or for this long if the active director cannot
	// transfer them. The valid range is 0s to 1h.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('0s') && duration(self) <= duration('1h')",message="must be from 0s to 1h"
	// +optional
	Delay *metav1.Duration `json:"delay,omitempty"`
}

// PreemptionPolicy determines whether priorities move VIPs away from a healthy director.
//
// +kubebuilder:validation:Enum=HigherPriority;Never
type PreemptionPolicy string

// Values of PreemptionPolicy.
const (
	PreemptHigherPriority PreemptionPolicy = "HigherPriority"
	PreemptNever          PreemptionPolicy = "Never"
)

// ConnectionSync configures the IPVS sync daemon. A director sends each connection to its peers
// when the connection is established, when its state changes, and every 10s while it carries
// packets.
type ConnectionSync struct {
	// mode is Enabled, the default, or Disabled. With Disabled, a connection survives a takeover
	// only while the previous director's node is up. Enabled costs memory on each director for all
	// connections in the pool.
	//
	// Sync messages are neither encrypted nor authenticated. A host that spoofs a director's
	// address can redirect a connection to any real server of the VIP. The guard drops messages
	// from other addresses; without it, any host on the L2 network is trusted. On an untrusted
	// network, use Disabled or a dedicated interface.
	// +kubebuilder:default=Enabled
	// +optional
	Mode ConnectionSyncMode `json:"mode,omitempty"`

	// syncID distinguishes pools that use the same multicast group and port. With 0, directors
	// accept connections from any pool. Defaults to a nonzero value derived from the pool's UID.
	// Set it only if several pools have their guard disabled. The valid range is 0 to 255.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=255
	// +optional
	SyncID *int32 `json:"syncID,omitempty"`

	// interface is the network interface for sync messages. It must have an IPv4 address on all
	// directors, or only IPv6 addresses on all of them. Defaults to the announcement interface.
	// +optional
	Interface *Interface `json:"interface,omitempty"`

	// port is the UDP port for sync messages. Defaults to 8848. If the sysctl
	// net.ipv4.vs.sync_ports is greater than 1, that many consecutive ports are used.
	// +kubebuilder:default=8848
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port int32 `json:"port,omitempty"`

	// group is the IPv4 multicast address for sync messages. Defaults to 224.0.0.81. Addresses
	// outside 224.0.0.0/24 need an IGMP querier if switches use IGMP snooping. Directors without IPv4
	// use ff12:: followed by this address, such as ff12::e000:51.
	// +kubebuilder:default="224.0.0.81"
	// +kubebuilder:validation:MinLength=9
	// +kubebuilder:validation:MaxLength=15
	// +kubebuilder:validation:XValidation:rule="isIP(self) && cidr('224.0.0.0/4').containsIP(self)",message="must be an IPv4 multicast address, 224.0.0.0 to 239.255.255.255"
	// +optional
	Group string `json:"group,omitempty"`
}

// ConnectionSyncMode enables or disables connection sync.
//
// +kubebuilder:validation:Enum=Enabled;Disabled
type ConnectionSyncMode string

// Values of ConnectionSyncMode.
const (
	ConnectionSyncEnabled  ConnectionSyncMode = "Enabled"
	ConnectionSyncDisabled ConnectionSyncMode = "Disabled"
)

// Announcement configures ARP and NDP announcements.
type Announcement struct {
	// refreshInterval is the time between the gratuitous ARP packets or unsolicited neighbor
	// advertisements that the active director sends for each VIP. They correct the caches of hosts
	// that missed a takeover. Defaults to 60s. The valid range is 1s to 1h.
	// +kubebuilder:default="60s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('1h')",message="must be from 1s to 1h"
	// +optional
	RefreshInterval metav1.Duration `json:"refreshInterval,omitzero"`
}

// Gossip configures the encrypted protocol by which directors monitor each other on the
// announcement interface. If it is blocked, directors rely on the API server alone and failover is
// slower.
type Gossip struct {
	// port is the TCP and UDP port for gossip. It must be open between all directors. Defaults to
	// 7956. During a change, directors cannot reach peers that still use the old port. The valid
	// range is 1024 to 65535.
	// +kubebuilder:default=7956
	// +kubebuilder:validation:Minimum=1024
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port int32 `json:"port,omitempty"`

	// probeInterval is the time between liveness probes. Defaults to 100ms. A peer is declared dead
	// after about four intervals, and at least 300ms. An active director is replaced if it is
	// silent for 1.75 intervals, and at least 175ms, and its node does not answer ARP or NDP during
	// the last 100ms of that time. Increase the interval on lossy networks, or if nodes pause, as
	// virtual machines do during live migration. The valid range is 50ms to 1s.
	// +kubebuilder:default="100ms"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('50ms') && duration(self) <= duration('1s')",message="must be from 50ms to 1s"
	// +optional
	ProbeInterval metav1.Duration `json:"probeInterval,omitzero"`

	// heartbeatInterval is the time between an active director's heartbeats. If it is set, the
	// director is replaced after 2.5 intervals of silence, unless its node answers ARP or NDP. A
	// pause of the node or its network of 1.5 intervals can then cause a takeover. If it is unset,
	// heartbeats are 50ms apart, and probeInterval determines the silence. The valid range is 10ms to 1s.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('10ms') && duration(self) <= duration('1s')",message="must be from 10ms to 1s"
	// +optional
	HeartbeatInterval metav1.Duration `json:"heartbeatInterval,omitzero"`
}

// GuardMode enables or disables the guard, the directors' nftables table.
//
// +kubebuilder:validation:Enum=Enabled;Disabled
type GuardMode string

// Values of GuardMode.
const (
	GuardEnabled  GuardMode = "Enabled"
	GuardDisabled GuardMode = "Disabled"
)
