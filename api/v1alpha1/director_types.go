package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Director reports the state of the director on one node. That director creates and updates it. It
// has the node's name and is deleted with the node.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=dir,categories=lvs
// +kubebuilder:printcolumn:name="Pool",type=string,JSONPath=`.spec.directorPoolName`
// +kubebuilder:printcolumn:name="State",type=string,JSONPath=`.status.display.state`
// +kubebuilder:printcolumn:name="VIPs",type=integer,JSONPath=`.status.counts.virtualIPs`
// +kubebuilder:printcolumn:name="Alive",type=string,JSONPath=`.status.conditions[?(@.type=="Alive")].status`
// +kubebuilder:printcolumn:name="Active",type=string,priority=1,JSONPath=`.status.display.active`
// +kubebuilder:printcolumn:name="Ready",type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Address",type=string,priority=1,JSONPath=`.status.address`
// +kubebuilder:printcolumn:name="Interface",type=string,priority=1,JSONPath=`.status.interface`
// +kubebuilder:printcolumn:name="Kernel",type=string,priority=1,JSONPath=`.status.kernelVersion`
// +kubebuilder:printcolumn:name="Version",type=string,priority=1,JSONPath=`.status.version`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name == self.spec.nodeName",message="metadata.name must equal spec.nodeName"
type Director struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitzero"`

	// spec identifies the director.
	// +required
	Spec DirectorSpec `json:"spec,omitzero"`

	// status is the observed state of the director.
	// +optional
	Status DirectorStatus `json:"status,omitzero"`
}

// AnnotationStandby on a Director, with any value, ranks it as if its node were cordoned. It hands
// its VIPs over to an equally healthy director, and still takes over if the others fail.
const AnnotationStandby = "lvs-operator.io/standby"

// DirectorList is a list of Directors.
//
// +kubebuilder:object:root=true
type DirectorList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`
	Items           []Director `json:"items"`
}

// DirectorSpec identifies a director. It is immutable: a director that joins another pool recreates
// its Director.
//
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec is immutable"
type DirectorSpec struct {
	// nodeName is the name of the node that the director runs on.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +required
	NodeName string `json:"nodeName,omitempty"`

	// directorPoolName is the name of the DirectorPool that the director belongs to.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +required
	DirectorPoolName string `json:"directorPoolName,omitempty"`
}

// DirectorStatus is the observed state of a director.
type DirectorStatus struct {
	// conditions are Ready, Candidate, APIReachable, AddressConflict, AnnouncementsSeen,
	// KernelAnswers, IPVSAvailable, FullyProgrammed, ConnectionsSynced and Alive, and where they apply
	// EarlyTakeover, InterfacesReady, GatewaysReady, RoutesAdvertised, RoutePolicyEnforced and TablesMatch. The active director
	// writes Alive for all directors. While Alive is False, the rest of the status is stale.
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=32
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// address is the node's address on the announcement interface.
	// +kubebuilder:validation:MaxLength=45
	// +optional
	Address string `json:"address,omitempty"`

	// ipv6Address is the node's IPv6 address on the announcement interface, if it has one.
	// +kubebuilder:validation:MaxLength=45
	// +optional
	IPv6Address string `json:"ipv6Address,omitempty"`

	// syncAddress is the source address of this director's connection sync messages. Peers accept
	// these messages only from this address. It is empty if connection sync is disabled or has failed.
	// +kubebuilder:validation:MaxLength=45
	// +optional
	SyncAddress string `json:"syncAddress,omitempty"`

	// syncPorts is the number of UDP ports that this director's sync daemons use, from the sysctl
	// net.ipv4.vs.sync_ports.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=64
	// +optional
	SyncPorts int32 `json:"syncPorts,omitempty"`

	// addresses are up to 64 addresses of the node's interfaces, with prefix lengths, such as
	// 192.168.11.31/24. VIPs, loopback addresses and link-local addresses are omitted.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=49
	// +optional
	Addresses []string `json:"addresses,omitempty"`

	// interface is the primary announcement interface, which address, ipv6Address and mac describe.
	// +kubebuilder:validation:MaxLength=15
	// +optional
	Interface string `json:"interface,omitempty"`

	// mac is the MAC address of the announcement interface.
	// +kubebuilder:validation:MaxLength=59
	// +optional
	MAC string `json:"mac,omitempty"`

	// secondaryInterfaces are the other interfaces on which VIPs or gateways are announced.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +optional
	SecondaryInterfaces []SecondaryInterface `json:"secondaryInterfaces,omitempty"`

	// bgpPeers are the director's sessions with the peers that select its node.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +optional
	BGPPeers []BGPPeerStatus `json:"bgpPeers,omitempty"`

	// version is the version of the director's program, such as v0.9.0.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Version string `json:"version,omitempty"`

	// bootID identifies the boot of the node during which this status was written, like nodeInfo.bootID of a Node.
	// After a reboot, the status is outdated until this field has changed.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	BootID string `json:"bootID,omitempty"`

	// kernelVersion is the node's kernel release.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	KernelVersion string `json:"kernelVersion,omitempty"`

	// occupiedAddresses are up to 64 new VIPs, sorted, that the director has not programmed because
	// another host answers for them. The manager assigns a different address to a new Service.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=45
	// +optional
	OccupiedAddresses []string `json:"occupiedAddresses,omitempty"`

	// conflictingAddresses are up to 64 announced VIPs for which a host outside the pool also answers.
	// Some clients reach that host instead. The condition AddressConflict names its MAC address.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=45
	// +optional
	ConflictingAddresses []string `json:"conflictingAddresses,omitempty"`

	// capabilities are the behaviors that this director supports. Only ControlPlane depends on its
	// settings. Version 0.9.0 disables the others unless every director lists them.
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Capabilities []Capability `json:"capabilities,omitempty"`

	// kubeProxyMode is the mode of kube-proxy on the node. If any director reports ipvs, all
	// directors in the pool identify their IPVS services by firewall mark, so that kube-proxy does
	// not delete them. It is empty if kube-proxy is absent or uses iptables-legacy.
	// +optional
	KubeProxyMode KubeProxyMode `json:"kubeProxyMode,omitempty"`

	// schedulers are the IPVS schedulers found in the kernel. The kernel may load others on demand.
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=16
	// +optional
	Schedulers []string `json:"schedulers,omitempty"`

	// missingModules are the kernel modules that the node lacks, with the affected features. The
	// director checks again every 30 seconds, so it needs no restart after a module is loaded.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=48
	// +optional
	MissingModules []MissingModule `json:"missingModules,omitempty"`

	// connectionTableSize is the maximum number of buckets in the IPVS connection table. Since
	// Linux 7.1, the table grows to this size on demand.
	// +kubebuilder:validation:Minimum=0
	// +optional
	ConnectionTableSize int64 `json:"connectionTableSize,omitempty"`

	// groups are the VIP groups for which this director is active.
	// +listType=map
	// +listMapKey=group
	// +kubebuilder:validation:MaxItems=32
	// +optional
	Groups []GroupStatus `json:"groups,omitempty"`

	// counts are the numbers of objects programmed in the kernel.
	// +optional
	Counts *DirectorCounts `json:"counts,omitempty"`

	// lastTransition describes the director's most recent change between active and standby.
	// +optional
	LastTransition *DirectorTransition `json:"lastTransition,omitempty"`

	// display holds preformatted values for the columns of kubectl get.
	// +optional
	Display *DirectorDisplay `json:"display,omitempty"`
}

// MissingModule is a kernel module or build option that a node lacks.
type MissingModule struct {
	// name is the module name, such as nft_socket, or the build option, such as
	// CONFIG_IP_VS_PROTO_SCTP.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	// +required
	Name string `json:"name,omitempty"`

	// feature describes the feature that needs the module, and the effect of its absence.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	// +required
	Feature string `json:"feature,omitempty"`
}

// KubeProxyMode is a kube-proxy mode that directors can detect.
//
// +kubebuilder:validation:Enum=ipvs;iptables;nftables
type KubeProxyMode string

// KubeProxyIPVS is the mode in which kube-proxy uses IPVS itself.
const KubeProxyIPVS KubeProxyMode = "ipvs"

// The modes in which kube-proxy uses NAT rules, which ignore untracked packets.
const (
	KubeProxyIPTables KubeProxyMode = "iptables"
	KubeProxyNFTables KubeProxyMode = "nftables"
)

// GroupStatus describes a VIP group for which a director is active.
type GroupStatus struct {
	// group is the group's number.
	// +kubebuilder:validation:Minimum=0
	// +required
	Group int32 `json:"group"`

	// epoch increases each time that the group changes its active director. If two directors report
	// the same group, the higher epoch is current.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Epoch int64 `json:"epoch,omitempty"`

	// since is the time at which the director became active for the group.
	// +optional
	Since metav1.Time `json:"since,omitzero"`
}

// DirectorCounts are the numbers of objects that a director has programmed.
type DirectorCounts struct {
	// virtualIPs is the number of VIPs.
	// +kubebuilder:validation:Minimum=0
	// +required
	VirtualIPs int32 `json:"virtualIPs"`

	// services is the number of IPVS services.
	// +kubebuilder:validation:Minimum=0
	// +required
	Services int32 `json:"services"`

	// destinations is the number of IPVS destinations.
	// +kubebuilder:validation:Minimum=0
	// +required
	Destinations int32 `json:"destinations"`
}

// DirectorTransition describes a change between active and standby.
type DirectorTransition struct {
	// reason describes the change and its cause.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	// +required
	Reason string `json:"reason,omitempty"`

	// time is the time of the change.
	// +required
	Time metav1.Time `json:"time,omitzero"`

	// gap is how long no director announced the VIPs, as measured by this director.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +optional
	Gap *metav1.Duration `json:"gap,omitempty"`
}

// DirectorDisplay holds preformatted values for the columns of kubectl get.
type DirectorDisplay struct {
	// active is the number of active groups out of all groups, such as "1/1 groups". It is stale
	// while the Alive condition is False.
	// +kubebuilder:validation:MaxLength=32
	// +optional
	Active string `json:"active,omitempty"`

	// state is Active, Standby or Down. The first two are followed by ",NotReady" unless the director is ready and a
	// candidate. The writer of the Alive condition writes it, so it is stale only while no director of the pool runs.
	// +kubebuilder:validation:MaxLength=32
	// +optional
	State string `json:"state,omitempty"`
}
