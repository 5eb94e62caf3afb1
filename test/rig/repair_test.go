//go:build rig

package rig

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestRepair changes one thing at a time on a node with a director and an agent.
func TestRepair(t *testing.T) {
	rigtest.Long(t)
	const vip, conf = "192.168.11.200", "/proc/sys/net/ipv4/conf/"
	p := pool{rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{vip}}}
	})}
	node, worker := p.AddDirector(t), p.AddNode(t, network.Worker(1), nil)
	worker.Manager.Start(t)
	serveService(t, p.Rig, "web", vip, map[string]*rigtest.Node{"web-a": node, "web-b": worker})
	if node.HasWarning(t, "Repaired") {
		t.Error("the director reports a repair before anything has changed")
	}
	for _, tc := range []struct {
		change, read, event string
		seconds             int
	}{
		{"ip link del dummy-lvs", "ip -br address show dummy-lvs", "the device dummy-lvs", 1},
		{"ip address del " + vip + "/32 dev dummy-lvs", "ip -br address show dummy-lvs", "add address " + vip, 1},
		{"ip neigh del 169.254.77.2 dev veth-lvs0", "ip neigh show 169.254.77.2", "the neighbor entry of 169.254.77.2", 1},
		{"ip link del veth-lvs0", "ip route show 240.168.11.21", "the device veth-lvs0", 1},
		{"ip route del 240.168.11.31", "ip route show 240.168.11.31", "the route to 240.168.11.31", 1},
		{"echo 1 | tee " + conf + "*/rp_filter", "cat " + conf + "veth-lvs1/rp_filter", "veth-lvs1.rp_filter", 1},
		{"nft flush chain inet lvs-operator prerouting", "nft -s list chain inet lvs-operator prerouting", "the nftables table lvs-operator", 1},
		{"nft flush chain inet lvs-operator-pods deliver", "nft -s list chain inet lvs-operator-pods deliver", "lvs-operator-pods", 1},
		{"nft delete table ip lvs-operator-traffic", "nft list tables ip | sort", "lvs-operator-traffic", 1},
		{"echo 0 >" + conf + "eth0/arp_ignore", "cat " + conf + "eth0/arp_ignore", "eth0.arp_ignore", 5},
		{"ipvsadm -d -t " + vip + ":8000 -r 240.168.11.31", "ipvsadm -Sn | sort", "add destination", 5},
		{"ipvsadm --stop-daemon master", "ipvsadm -L --daemon", "the IPVS sync daemons", 5},
	} {
		t.Run(tc.change, func(t *testing.T) {
			before := rigtest.Sh(t, node.Name, tc.read)
			// An audit may undo one of the changes first, without an event.
			for range 2 {
				rigtest.Sh(t, node.Name, tc.change)
				time.Sleep(time.Duration(tc.seconds) * time.Second)
				if after := rigtest.Sh(t, node.Name, tc.read); after != before {
					t.Errorf("after %d s, %s prints\n%swant\n%s", tc.seconds, tc.read, after, before)
				}
			}
			p.awaitRepairEvent(t, tc.event)
			wantAnswers(t, vip+":8000", map[string]int{"web-a": 2, "web-b": 2})
		})
	}
}

func (p pool) awaitRepairEvent(t *testing.T, what string) {
	t.Helper()
	rigtest.Eventually(t, 20*time.Second, func() error {
		var events corev1.EventList
		rigtest.Must(t, p.API.List(t.Context(), &events, client.MatchingFields{"reason": "Repaired"}))
		if !slices.ContainsFunc(events.Items, func(e corev1.Event) bool { return strings.Contains(e.Message, what) }) {
			return fmt.Errorf("none of %d events names %q", len(events.Items), what)
		}
		return nil
	})
}
