package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// BGPSecret is the Secret in the operator's namespace that holds the passwords of BGP peers.
const BGPSecret = "lvs-bgp"

// BGP configures how directors advertise VIPs to routers.
//
// +kubebuilder:validation:XValidation:rule="!has(self.ranges) || self.ranges.all(r, !has(r.peers) || r.peers.all(n, self.peers.exists(p, p.name == n)))",message="ranges[].peers must be names in peers"
// +kubebuilder:validation:XValidation:rule="!has(self.ranges) || self.ranges.all(r, !has(r.aggregate) || !has(r.aggregate.peers) || r.aggregate.peers.all(n, self.peers.exists(p, p.name == n)))",message="ranges[].aggregate.peers must be names in peers"
type BGP struct {
	// localASN is the directors' AS number, unless a peer sets another. Changing it restarts all sessions. The valid range
	// is 1 to 4294967294.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967294
	// +required
	LocalASN int64 `json:"localASN,omitempty"`

	// communities are attached to every route: A:B, a large community A:B:C, no-export or
	// no-advertise.
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Communities []BGPCommunity `json:"communities,omitempty"`

	// localPreference is sent to peers in the directors' own AS. Defaults to 100. The valid range is
	// 1 to 4294967295.
	// +kubebuilder:default=100
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	// +optional
	LocalPreference int64 `json:"localPreference,omitempty"`

	// peers are the routers. Directors connect to them, and accept neither connections nor routes.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +required
	Peers []BGPPeer `json:"peers,omitempty"`

	// withdraw determines whether a VIP without a usable real server loses its route. Defaults to Never.
	// +optional
	Withdraw BGPWithdraw `json:"withdraw,omitempty"`

	// ranges override these settings for some VIPs. The first range that contains a VIP applies.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Ranges []BGPRange `json:"ranges,omitempty"`

	// rackLabel is the key of a node label whose value names the node's L2 network. Setting it lets directors
	// be on several networks, between which they use IP tunnels. Setting or removing it can end open connections.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	// +kubebuilder:validation:Pattern=`^([a-z0-9][-a-z0-9.]*/)?[A-Za-z0-9][-A-Za-z0-9_.]{0,62}$`
	// +optional
	RackLabel string `json:"rackLabel,omitempty"`
}

// BGPCommunity is a community (RFC 1997) or a large community (RFC 8092).
//
// +kubebuilder:validation:MinLength=3
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:XValidation:rule="self in ['no-export', 'no-advertise'] || self.matches('^[0-9]{1,10}(:[0-9]{1,10}){1,2}$') && self.split(':', 3).all(n, int(n) <= (self.indexOf(':') == self.lastIndexOf(':') ? 65535 : 4294967295))",message="must be A:B with numbers up to 65535, A:B:C with numbers up to 4294967295, no-export or no-advertise"
type BGPCommunity string

// BGPPeer is a router. Changing its address, AS numbers, port, families, sourceNetwork, hops, password or
// gracefulRestart restarts its sessions.
//
// +kubebuilder:validation:XValidation:rule="!has(self.bfd) || !has(self.gracefulRestart)",message="gracefulRestart cannot be combined with bfd"
type BGPPeer struct {
	// name identifies the peer in statuses and metrics.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +required
	Name string `json:"name,omitempty"`

	// address is the router's address. Defaults to the default gateway on each director's primary
	// interface, preferably of IPv4.
	// +optional
	Address IPAddress `json:"address,omitempty"`

	// asn is the router's AS number. The valid range is 1 to 4294967294.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967294
	// +required
	ASN int64 `json:"asn,omitempty"`

	// localASN is the directors' AS number in this session. Defaults to the pool's. The valid range is 1 to 4294967294.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967294
	// +optional
	LocalASN int64 `json:"localASN,omitempty"`

	// port is the router's TCP port. Defaults to 179.
	// +kubebuilder:default=179
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port int32 `json:"port,omitempty"`

	// nodeSelector selects the directors that connect to this peer. Defaults to all.
	// +optional
	NodeSelector *metav1.LabelSelector `json:"nodeSelector,omitempty"`

	// families are the families of the VIPs that the peer receives. Defaults to the family of its
	// address. The next hop is the director's address of that family on its primary interface, or on
	// the network that it shares with a router in another AS. The router needs a route to it.
	// +listType=set
	// +kubebuilder:validation:MaxItems=2
	// +optional
	Families []BGPFamily `json:"families,omitempty"`

	// sourceNetwork is a CIDR. Each director connects from its own address in that network. By
	// default the kernel chooses the address.
	// +kubebuilder:validation:MaxLength=49
	// +kubebuilder:validation:XValidation:rule="isCIDR(self)",message="must be a network in CIDR notation"
	// +optional
	SourceNetwork string `json:"sourceNetwork,omitempty"`

	// hops is the TTL of a session with another AS. Defaults to 1, which reaches only a router on
	// the director's own network. With bfd, a higher value selects multihop BFD and counts as 255.
	// The valid range is 1 to 255.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=255
	// +optional
	Hops int32 `json:"hops,omitempty"`

	// ttlSecurity set to Enabled sends a TTL of 255, and accepts only packets from within hops (RFC 5082). The
	// router must do the same. Defaults to Disabled.
	// +optional
	TTLSecurity TTLSecurity `json:"ttlSecurity,omitempty"`

	// passwordKey is a key of the Secret lvs-bgp in the operator's namespace. Its value, of at most
	// 80 bytes, is the TCP MD5 password. Directors do not connect while the key is missing.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	// +optional
	PasswordKey string `json:"passwordKey,omitempty"`

	// holdTime is how long the router keeps sending traffic to a dead director without BFD, in whole
	// seconds. Defaults to 9s. A change applies to the next session. The valid range is 3s to 240s.
	// +kubebuilder:default="9s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(s|m))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('3s') && duration(self) <= duration('240s')",message="must be from 3s to 240s"
	// +optional
	HoldTime metav1.Duration `json:"holdTime,omitzero"`

	// bfd enables Bidirectional Forwarding Detection, which the router must enable too. It then
	// detects a dead director after interval times multiplier.
	// +optional
	BFD *BFD `json:"bfd,omitempty"`

	// gracefulRestart makes the router keep a director's routes while its process restarts. It is off by
	// default, and meant for a pool with one director, because it slows the takeover after a crash. It
	// cannot be combined with bfd, with which routers differ in whether they keep the routes.
	// +optional
	GracefulRestart *BGPGracefulRestart `json:"gracefulRestart,omitempty"`
}

// BGPGracefulRestart configures graceful restart (RFC 4724).
type BGPGracefulRestart struct {
	// restartTime is how long the router keeps the routes of a stopped or killed director, in whole seconds.
	// It must cover the start of the next pod, including the image pull. Defaults to 120s. The valid range
	// is 10s to 1h.
	// +kubebuilder:default="120s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('10s') && duration(self) <= duration('1h')",message="must be from 10s to 1h"
	// +optional
	RestartTime metav1.Duration `json:"restartTime,omitzero"`
}

// TTLSecurity enables or disables the Generalized TTL Security Mechanism.
//
// +kubebuilder:validation:Enum=Enabled;Disabled
type TTLSecurity string

// Values of TTLSecurity.
const (
	TTLSecurityEnabled  TTLSecurity = "Enabled"
	TTLSecurityDisabled TTLSecurity = "Disabled"
)

// BGPFamily is an address family.
//
// +kubebuilder:validation:Enum=IPv4;IPv6
type BGPFamily string

// Values of BGPFamily.
const (
	BGPFamilyIPv4 BGPFamily = "IPv4"
	BGPFamilyIPv6 BGPFamily = "IPv6"
)

// BFD configures Bidirectional Forwarding Detection (RFC 5880).
type BFD struct {
	// interval is the time between packets. Defaults to 300ms. The valid range is 50ms to 10s.
	// +kubebuilder:default="300ms"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('50ms') && duration(self) <= duration('10s')",message="must be from 50ms to 10s"
	// +optional
	Interval metav1.Duration `json:"interval,omitzero"`

	// multiplier is the number of lost packets that end the session. Defaults to 3. The valid range
	// is 2 to 50.
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=2
	// +kubebuilder:validation:Maximum=50
	// +optional
	Multiplier int32 `json:"multiplier,omitempty"`
}
