package conditions

import (
	"net/netip"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestFaultsOfRunningSyncDaemons(t *testing.T) {
	ipv4, ipv6 := netip.MustParseAddr("198.51.100.3"), netip.MustParseAddr("fe80::3")
	for name, tc := range map[string]struct {
		in             Syncing
		want, mentions string
	}{
		"equal ports":       {Syncing{Ports: 4, Peers: []SyncPeer{{Ports: 4, Source: ipv4, Forwards: true}}}, "True Synced", ""},
		"more ports":        {Syncing{Ports: 8, Peers: []SyncPeer{{Ports: 4}}}, "True Synced", ""},
		"no peer ports":     {Syncing{Ports: 1, Peers: []SyncPeer{{Source: ipv4}}}, "True Synced", ""},
		"unknown own ports": {Syncing{Peers: []SyncPeer{{Ports: 4}}}, "True Synced", ""},
		"fewer ports": {
			Syncing{Ports: 1, Peers: []SyncPeer{{Node: "b", Ports: 2}, {Node: "c", Ports: 8}}},
			"False TooFewSyncPorts", "of c are missing, because its sync daemons run with net.ipv4.vs.sync_ports=8 and those of this director with 1",
		},
		"fewer ports while cold":        {Syncing{Ports: 1, Cold: true, Peers: []SyncPeer{{Ports: 2}}}, "False Cold", ""},
		"an incomplete transfer":        {Syncing{Incomplete: Failure{v1alpha1.ReasonWarmedUp, "idle"}}, "True WarmedUp", "idle"},
		"the same while cold":           {Syncing{Cold: true, Incomplete: Failure{v1alpha1.ReasonWarmedUp, "idle"}}, "False Cold", ""},
		"the same with a fault":         {Syncing{AddressLost: true, Incomplete: Failure{v1alpha1.ReasonTransferIncomplete, "idle"}}, "False SyncFailed", ""},
		"a standby sends nothing":       {Syncing{Peers: []SyncPeer{{Failed: true}}}, "True Synced", ""},
		"an active peer sends nothing":  {Syncing{Peers: []SyncPeer{{Node: "b", Failed: true, Forwards: true}}}, "False PeerNotSyncing", "b forwards"},
		"an active peer is starting":    {Syncing{Peers: []SyncPeer{{Forwards: true}}}, "True Synced", ""},
		"an active peer sends by IPv6":  {Syncing{Peers: []SyncPeer{{Source: ipv6, Forwards: true}}}, "False PeerNotSyncing", "fe80::3"},
		"the own IPv4 address vanished": {Syncing{AddressLost: true}, "False SyncFailed", "198.51.100.2"},
	} {
		in := healthyDirector()
		in.Syncing = tc.in
		in.Syncing.Running = true
		status := Director(in)
		got := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionConnectionsSynced)
		if string(got.Status)+" "+got.Reason != tc.want || !strings.Contains(got.Message, tc.mentions) {
			t.Errorf("%s: got %+v, want %s with %q", name, got, tc.want, tc.mentions)
		}
		if int(status.SyncPorts) != tc.in.Ports || !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionCandidate) {
			t.Errorf("%s: want a candidate with %d ports, got %+v", name, tc.in.Ports, status)
		}
	}
}

func TestOnlyAFailedTransferWarns(t *testing.T) {
	for _, reason := range []string{v1alpha1.ReasonSynced, v1alpha1.ReasonCold, v1alpha1.ReasonWarmedUp, v1alpha1.ReasonTransferIncomplete} {
		var want Event
		if reason == v1alpha1.ReasonTransferIncomplete {
			want = Event{Type: Warning, Reason: reason, Message: "why"}
		}
		now := metav1.Condition{Type: v1alpha1.ConditionConnectionsSynced, Status: metav1.ConditionTrue, Reason: reason, Message: "why"}
		if got := DirectorEvent(nil, now); got != want {
			t.Errorf("the event for %s is %+v, want %+v", reason, got, want)
		}
	}
}

func TestNewProcessKeepsTheSyncAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		in      Syncing
		source  netip.Addr
		address string
		ports   int32
	}{
		"starting": {Syncing{}, netip.Addr{}, "198.51.100.9", 4},
		"running":  {Syncing{Running: true, Ports: 2}, netip.MustParseAddr("198.51.100.2"), "198.51.100.2", 2},
		"disabled": {in: Syncing{Disabled: true}},
		"failed":   {in: Syncing{Failure: Failure{v1alpha1.ReasonSyncFailed, "no address"}}},
	} {
		in := healthyDirector()
		in.Director.Status = v1alpha1.DirectorStatus{SyncAddress: "198.51.100.9", SyncPorts: 4, BootID: "before"}
		in.Syncing, in.SyncAddress, in.BootID = tc.in, tc.source, "after"
		if got := Director(in); got.SyncAddress != tc.address || got.SyncPorts != tc.ports || got.BootID != "after" {
			t.Errorf("%s: the status has %q, %d ports and the boot ID %q", name, got.SyncAddress, got.SyncPorts, got.BootID)
		}
	}
}
