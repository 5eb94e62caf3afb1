package conditions

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Syncing is the state of connection sync. The zero value means that it has not started.
type Syncing struct {
	// Disabled means that the DirectorPool turns it off.
	Disabled bool
	Running  bool
	// Ports is the number of ports that the daemons use, or 0 if unknown.
	Ports int
	// AddressLost means that the daemons run, but have no IPv4 address to send from.
	AddressLost bool
	// Cold means that the director waits for the connections of the others.
	Cold bool
	// Incomplete is why a warm director may lack idle connections.
	Incomplete Failure
	// Failure is why it is not running.
	Failure Failure
	// Peers are the directors whose connections this one should have.
	Peers []SyncPeer
}

// SyncPeer is the connection sync of another director.
type SyncPeer struct {
	Node string
	// Source is the address that it sends from, if any. Ports is 0 if it does not report them.
	Source netip.Addr
	Ports  int
	// Failed means that it sends nothing, and Forwards that it gets client traffic.
	Failed, Forwards bool
}

// starting reports whether this process has yet to configure the daemons.
func (in Syncing) starting() bool { return !in.Disabled && !in.Running && !in.Failure.isSet() }

// connectionsSynced reports Cold before any fault of running daemons, because peers rank the director by that reason.
func (s *conditionSet) connectionsSynced(in Syncing, source netip.Addr) {
	const kind = v1alpha1.ConditionConnectionsSynced
	switch fault := cmp.Or(in.addressFault(source), in.peerFault(source), in.portsFault()); {
	case in.Disabled:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonSyncDisabled,
			"connection sync is disabled in the DirectorPool; to enable it, set the chart value pool.connectionSync.mode to Enabled")
	case in.Failure.isSet():
		s.set(kind, metav1.ConditionFalse, cmp.Or(in.Failure.Reason, v1alpha1.ReasonSyncFailed), in.Failure.Message)
	case !in.Running:
		s.set(kind, metav1.ConditionUnknown, v1alpha1.ReasonStarting, "connection sync has not started yet")
	case in.Cold:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonCold, "connections of other directors are still being synchronized")
	case fault.isSet():
		s.set(kind, metav1.ConditionFalse, fault.Reason, fault.Message)
	case in.Incomplete.isSet():
		s.set(kind, metav1.ConditionTrue, in.Incomplete.Reason, in.Incomplete.Message)
	default:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonSynced, "connections of other directors are synchronized")
	}
}

func (in Syncing) addressFault(source netip.Addr) Failure {
	if !in.AddressLost {
		return Failure{}
	}
	return Failure{v1alpha1.ReasonSyncFailed, fmt.Sprintf(
		"cannot send connections: the interface has lost the address %s and has no other IPv4 address; "+
			"restore it, or, to move the whole pool to IPv6, disable connection sync and enable it again", source)}
}

func (in Syncing) peerFault(source netip.Addr) Failure {
	for _, peer := range in.Peers {
		switch {
		case !peer.Forwards:
		case peer.Failed:
			return Failure{v1alpha1.ReasonPeerNotSyncing, fmt.Sprintf(
				"%s forwards traffic, but does not send its connections; see its condition ConnectionsSynced", peer.Node)}
		case peer.Source.IsValid() && peer.Source.Is4() != source.Is4():
			return Failure{v1alpha1.ReasonPeerNotSyncing, fmt.Sprintf(
				"%s sends its connections from %s, but this director uses the other address family; give all directors an IPv4 address, or none",
				peer.Node, peer.Source)}
		}
	}
	return Failure{}
}

func (in Syncing) portsFault() Failure {
	if len(in.Peers) == 0 || in.Ports == 0 {
		return Failure{}
	}
	peer := slices.MaxFunc(in.Peers, func(a, b SyncPeer) int { return cmp.Compare(a.Ports, b.Ports) })
	if peer.Ports <= in.Ports {
		return Failure{}
	}
	return Failure{v1alpha1.ReasonTooFewSyncPorts, fmt.Sprintf(
		"connections of %[1]s are missing, because its sync daemons run with net.ipv4.vs.sync_ports=%[2]d and those of this director with %[3]d; "+
			"on this node, run: sysctl -w net.ipv4.vs.sync_ports=%[2]d; ipvsadm --stop-daemon master; ipvsadm --stop-daemon backup",
		peer.Node, peer.Ports, in.Ports)}
}
