package conditions

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

// DirectorOutcome is the input for a Director's status.
type DirectorOutcome struct {
	// Director is the object with its current status.
	Director *v1alpha1.Director
	Now      time.Time

	// Address and IPv6Address are the node's addresses on the announcement interface, which
	// Interface and MAC identify.
	Address, IPv6Address netip.Addr
	// Addresses are the node's addresses on all interfaces, without VIPs.
	Addresses []netip.Prefix
	// SyncAddress is the source address of connection sync, if it runs.
	SyncAddress         netip.Addr
	Interface           string
	MAC                 string
	Version             string
	BootID              string
	KernelVersion       string
	Schedulers          []string
	ConnectionTableSize int64
	// MissingModules is sorted by name.
	MissingModules []v1alpha1.MissingModule

	// RolePending means that a restarted director does not know yet whether it is still active, so
	// Groups is incomplete.
	RolePending bool
	// Groups are the groups for which the director is active, out of TotalGroups.
	Groups         []v1alpha1.GroupStatus
	TotalGroups    int32
	Counts         v1alpha1.DirectorCounts
	LastTransition *v1alpha1.DirectorTransition
	// Transitions holds the last transition of each group.
	Transitions map[int32]v1alpha1.DirectorTransition

	// Programmed means that all planned VIPs are in the kernel.
	Programmed bool
	// Failure prevents the director from forwarding at all, such as having no DirectorPool.
	Failure Failure
	// Waiting prevents a working director from becoming active.
	Waiting Failure
	// Lacking is a kernel feature, such as a scheduler, that some VIPs need. Others are unaffected.
	Lacking Failure
	// Refused is why the kernel has persistently rejected some VIPs.
	Refused Failure
	// Occupied are the new VIPs that another host already uses, sorted.
	Occupied      []netip.Addr
	KubeProxyMode v1alpha1.KubeProxyMode
	// ControlPlane means that the director has the flag --control-plane.
	ControlPlane bool
	// Uptime is that of the process.
	Uptime    time.Duration
	IPVS      IPVS
	API       API
	Answering Answering
	// Conflicts are the VIPs that other hosts answer for.
	Conflicts []Conflict
	// Unseen maps groups whose announcements do not arrive to their active director.
	Unseen     map[int32]string
	Syncing    Syncing
	Takeover   Takeover
	Interfaces Interfaces
	// Gateways has an entry for each gateway of the pool: why it cannot be announced, or the zero Failure.
	Gateways []Failure
	// Routing is nil if the pool does not use BGP.
	Routing *Routing
}

// IPVS is the availability of IPVS in the kernel.
type IPVS int

// The values of IPVS.
const (
	IPVSUnknown IPVS = iota
	IPVSAvailable
	IPVSMissing
)

// API is the reachability of the API server.
type API int

// The values of API.
const (
	APIUnknown API = iota
	APIReachable
	APIUnreachable
)

// Answering is whether the kernel itself answers ARP and NDP for the VIPs, and why.
type Answering int

// The values of Answering.
const (
	AnsweringStandby    Answering = iota // no: the director is not active
	AnsweringPeer                        // no: a peer could take over
	AnsweringAlone                       // yes: no peer could take over
	AnsweringUnsafe                      // no: another program would take the VIPs for the node's addresses
	AnsweringRestricted                  // no: some VIPs are only for BGP
)

// Conflict is a VIP that another host answers for.
type Conflict struct {
	Addr netip.Addr
	MAC  string
	// Peer names the node if the host is a director whose process has died.
	Peer string
}

// Director returns the complete status of a Director.
func Director(in DirectorOutcome) v1alpha1.DirectorStatus {
	set := &conditionSet{previous: in.Director.Status.Conditions, generation: in.Director.Generation, now: in.Now}
	ready := set.directorReady(in)
	set.candidate(in, ready)
	set.earlyTakeover(in.Takeover, ready.Status == metav1.ConditionTrue && !in.Waiting.isSet())
	set.apiReachable(in.API)
	set.addressConflict(in.Conflicts)
	set.announcementsSeen(in.Unseen)
	set.kernelAnswers(in.Answering)
	set.ipvsAvailable(in.IPVS, in.Lacking)
	set.fullyProgrammed(ready, in.Refused)
	set.connectionsSynced(in.Syncing, in.SyncAddress)
	set.interfacesReady(in.Interfaces)
	set.gatewaysReady(in.Gateways)
	bgpPeers := set.routing(in.Routing)
	status := v1alpha1.DirectorStatus{
		KubeProxyMode: kubeProxyMode(in),
		// Release 0.9.0 disables these features in a pool with a director that does not list them.
		Capabilities: []v1alpha1.Capability{
			v1alpha1.CapabilityServiceDNAT, v1alpha1.CapabilityPortRanges, v1alpha1.CapabilityFailStatic, v1alpha1.CapabilityRoutePolicy,
			v1alpha1.CapabilityEgress, v1alpha1.CapabilityReservedPorts, v1alpha1.CapabilityConnectionTransfer,
		},
		Conditions:           set.conditions,
		Interface:            in.Interface,
		MAC:                  in.MAC,
		SecondaryInterfaces:  in.Interfaces.Secondary,
		BGPPeers:             bgpPeers,
		Version:              abbreviate.Text(in.Version, 64),
		BootID:               abbreviate.Text(in.BootID, 64),
		KernelVersion:        abbreviate.Text(in.KernelVersion, 64),
		Schedulers:           slices.Compact(slices.Sorted(slices.Values(in.Schedulers))),
		ConnectionTableSize:  in.ConnectionTableSize,
		SyncPorts:            int32(in.Syncing.Ports),
		MissingModules:       in.MissingModules,
		Addresses:            globalAddresses(in.Addresses),
		Groups:               groupsOf(in),
		Counts:               &in.Counts,
		LastTransition:       transitionOf(in.LastTransition),
		Display:              &v1alpha1.DirectorDisplay{Active: fmt.Sprintf("%d/%d groups", len(in.Groups), in.TotalGroups)},
		OccupiedAddresses:    texts(in.Occupied, maxAddresses),
		ConflictingAddresses: conflictingAddresses(in.Conflicts),
	}
	if in.ControlPlane {
		status.Capabilities = append(status.Capabilities, v1alpha1.CapabilityControlPlane)
	}
	if in.Address.IsValid() {
		status.Address = in.Address.String()
	}
	if in.IPv6Address.IsValid() {
		status.IPv6Address = in.IPv6Address.String()
	}
	if in.SyncAddress.IsValid() {
		status.SyncAddress = in.SyncAddress.String()
	}
	// The daemons outlive a process. Peers would drop their messages until the next one has found them.
	if in.Syncing.starting() {
		status.SyncAddress, status.SyncPorts = in.Director.Status.SyncAddress, in.Director.Status.SyncPorts
	}
	return status
}

// kubeProxyStartTimeout is how long after a director's start kube-proxy may still be waiting for the API server's VIP.
const kubeProxyStartTimeout = 30 * time.Minute

// kubeProxyMode keeps the ipvs mode across a reboot. Directors would otherwise program the API server's VIP without
// a firewall mark, and kube-proxy would delete that service as soon as it has started.
func kubeProxyMode(in DirectorOutcome) v1alpha1.KubeProxyMode {
	starting := in.ControlPlane && in.KubeProxyMode == "" && in.Uptime < kubeProxyStartTimeout
	if starting && in.Director.Status.KubeProxyMode == v1alpha1.KubeProxyIPVS {
		return v1alpha1.KubeProxyIPVS
	}
	return in.KubeProxyMode
}

// maxAddresses is the API's limit for address lists in a status.
const maxAddresses = 64

func conflictingAddresses(conflicts []Conflict) []string {
	var vips []netip.Addr
	for _, conflict := range conflicts {
		if conflict.Peer == "" {
			vips = append(vips, conflict.Addr)
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return texts(slices.Compact(vips), maxAddresses)
}

// globalAddresses returns the global unicast addresses, sorted.
func globalAddresses(all []netip.Prefix) []string {
	all = slices.DeleteFunc(slices.Clone(all), func(p netip.Prefix) bool { return !p.Addr().IsGlobalUnicast() })
	slices.SortFunc(all, func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
	})
	return texts(slices.Compact(all), maxAddresses)
}

func groupsOf(in DirectorOutcome) []v1alpha1.GroupStatus {
	groups := slices.SortedFunc(slices.Values(in.Groups), func(a, b v1alpha1.GroupStatus) int {
		return cmp.Compare(a.Group, b.Group)
	})
	for i := range groups {
		if !groups[i].Since.IsZero() {
			groups[i].Since = seconds(groups[i].Since.Time)
		}
	}
	return groups
}

func transitionOf(last *v1alpha1.DirectorTransition) *v1alpha1.DirectorTransition {
	if last == nil {
		return nil
	}
	transition := *last.DeepCopy()
	transition.Reason = abbreviate.Text(transition.Reason, 256)
	transition.Time = seconds(transition.Time.Time)
	return &transition
}

const noIPVS = "IPVS is not available in the kernel; load the ip_vs module on the node"

func (s *conditionSet) directorReady(in DirectorOutcome) metav1.Condition {
	const kind = v1alpha1.ConditionReady
	switch {
	case in.IPVS == IPVSMissing:
		return s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonIPVSUnavailable, noIPVS)
	case in.Failure.isSet():
		return s.set(kind, metav1.ConditionFalse, cmp.Or(in.Failure.Reason, v1alpha1.ReasonKernelError), in.Failure.Message)
	case !in.Programmed:
		return s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonStarting, "the director is still programming its VIPs into the kernel")
	default:
		return s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonReady, "the director has programmed its VIPs into the kernel")
	}
}

func (s *conditionSet) candidate(in DirectorOutcome, ready metav1.Condition) {
	const kind = v1alpha1.ConditionCandidate
	switch {
	case ready.Status != metav1.ConditionTrue:
		s.set(kind, metav1.ConditionFalse, ready.Reason, ready.Message)
	case in.Waiting.isSet():
		s.set(kind, metav1.ConditionFalse, cmp.Or(in.Waiting.Reason, v1alpha1.ReasonWaitingForVerdicts), in.Waiting.Message)
	default:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonCandidate, "the director is eligible to become active")
	}
}

func (s *conditionSet) fullyProgrammed(ready metav1.Condition, refused Failure) {
	const kind = v1alpha1.ConditionFullyProgrammed
	switch {
	case ready.Status != metav1.ConditionTrue:
		s.set(kind, metav1.ConditionUnknown, v1alpha1.ReasonStarting, "the director is not ready; see the Ready condition")
	case refused.isSet():
		s.set(kind, metav1.ConditionFalse, cmp.Or(refused.Reason, v1alpha1.ReasonKernelError), refused.Message)
	default:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonProgrammed, "the kernel accepted all services")
	}
}

func (s *conditionSet) apiReachable(api API) {
	const kind = v1alpha1.ConditionAPIReachable
	switch api {
	case APIReachable:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonReachable, "the API server is reachable")
	case APIUnreachable:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonUnreachable, "the API server is unreachable; the director keeps forwarding with its last configuration")
	case APIUnknown:
		s.set(kind, metav1.ConditionUnknown, v1alpha1.ReasonStarting, "the director has not contacted the API server yet")
	}
}

func (s *conditionSet) addressConflict(conflicts []Conflict) {
	const kind = v1alpha1.ConditionAddressConflict
	if len(conflicts) == 0 {
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNoConflict, "no other host answers for a VIP")
		return
	}
	// An unknown host is the more serious case, and determines the reason.
	reason := v1alpha1.ReasonKernelAnswersElsewhere
	messages := make([]string, 0, len(conflicts))
	for _, conflict := range conflicts {
		if conflict.Peer == "" {
			reason = conflict.reason()
		}
		messages = append(messages, conflict.message())
	}
	slices.Sort(messages)
	s.set(kind, metav1.ConditionTrue, reason, firstFew(slices.Compact(messages)))
}

func (s *conditionSet) announcementsSeen(unseen map[int32]string) {
	const kind = v1alpha1.ConditionAnnouncementsSeen
	if len(unseen) == 0 {
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonAnnouncementsSeen, "announcements of other directors are received")
		return
	}
	missed := make([]string, 0, len(unseen))
	for _, group := range slices.Sorted(maps.Keys(unseen)) {
		missed = append(missed, fmt.Sprintf("no announcements received from %s for group %d", unseen[group], group))
	}
	s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonAnnouncementNotSeen, firstFew(missed)+"; check whether the network drops ARP or neighbor advertisements")
}

func (c Conflict) reason() string {
	if c.Peer != "" {
		return v1alpha1.ReasonKernelAnswersElsewhere
	}
	return v1alpha1.ReasonAddressClaimed
}

func (c Conflict) message() string {
	mac := strings.ToLower(c.MAC)
	if c.Peer != "" {
		return fmt.Sprintf("the kernel of node %[3]s (%[2]s) still answers for %[1]s although its director has stopped; restart that director", c.Addr, mac, c.Peer)
	}
	return fmt.Sprintf("another host (%[2]s) answers for %[1]s; remove the address from that host, or use a different VIP", c.Addr, mac)
}

func (s *conditionSet) kernelAnswers(answering Answering) {
	const kind = v1alpha1.ConditionKernelAnswers
	const remedy = "; if the pool has no standby, add one, or set the chart value pool.guard to Enabled and load the module nft_dup_netdev"
	switch answering {
	case AnsweringAlone:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonAlone, "no other director can take over, so the kernel answers for the VIPs even while the director restarts")
	case AnsweringPeer:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonPeerPresent, "another director can take over, so only the director process answers for the VIPs")
	case AnsweringUnsafe:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNodeAddressDetection,
			"Talos or Cilium would take the VIPs for addresses of the node, so only the director process answers for them"+remedy)
	case AnsweringRestricted:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonEnforced,
			"a range is only for BGP, so only the director process answers for the other VIPs"+remedy)
	case AnsweringStandby:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonStandby, "the director is a standby and does not answer for the VIPs")
	}
}

func (s *conditionSet) ipvsAvailable(ipvs IPVS, lacking Failure) {
	const kind = v1alpha1.ConditionIPVSAvailable
	switch {
	case ipvs == IPVSAvailable && lacking.isSet():
		s.set(kind, metav1.ConditionFalse, cmp.Or(lacking.Reason, v1alpha1.ReasonSchedulerUnavailable), lacking.Message)
	case ipvs == IPVSAvailable:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonIPVSAvailable, "IPVS is available in the kernel")
	case ipvs == IPVSMissing:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonIPVSUnavailable, noIPVS)
	default:
		s.set(kind, metav1.ConditionUnknown, v1alpha1.ReasonStarting, "the director has not checked the kernel yet")
	}
}
