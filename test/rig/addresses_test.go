//go:build rig

package rig

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestRefusedAddresses requests VIPs that the pool does not allow, or that belong to nodes.
func TestRefusedAddresses(t *testing.T) {
	r := rigtest.New(t)
	r.AddDirector(t)
	host := network.Worker(1)
	// The Node object does not list these two addresses. Only the agent knows them.
	host.Addresses = append(host.Addresses, "192.168.11.101/24", "fd00:11::101/64")
	worker := r.AddNode(t, host, nil)
	worker.Agent.Start(t)
	refuse := func(t *testing.T, name, vip string, reasons ...string) *v1alpha1.VirtualServer {
		t.Helper()
		vs := rigtest.Web(name, vip)
		r.Create(t, vs)
		r.AwaitCondition(t, name, v1alpha1.ConditionAccepted, reasons...)
		return vs
	}

	t.Run("outside the pool's ranges", func(t *testing.T) {
		refuse(t, "outside", "192.168.11.99", v1alpha1.ReasonAddressNotAllowed)
		refuse(t, "other-network", network.ControlPlane, v1alpha1.ReasonAddressNotAllowed)
	})
	r.PatchPool(t, `{"spec":{"allow":[{"addresses":["0.0.0.0/0","fd00:11::/64"],"realServers":["192.168.11.0/24","fd00:11::/64"]}]}}`)
	t.Run("reserved although everything is allowed", func(t *testing.T) {
		for name, vip := range map[string]string{"director": r.Directors[0].IP(), "node": worker.InternalIP(), "gateway": network.ControlPlane} {
			refuse(t, "reserved-"+name, vip, v1alpha1.ReasonAddressReserved)
		}
	})
	rigtest.Respond(t, worker.Name, ":81")
	for i, address := range []string{"192.168.11.101", "fd00:11::101"} {
		t.Run("a worker keeps its address "+address, func(t *testing.T) {
			t.Parallel()
			stop := rigtest.Traffic(t, network.Client, load.Options{Address: net.JoinHostPort(address, "81"), Rate: 4, Timeout: rigtest.SlowResponse})
			vs := refuse(t, fmt.Sprintf("secondary-%d", i), address, v1alpha1.ReasonAddressClaimed, v1alpha1.ReasonAddressReserved)
			time.Sleep(5 * time.Second)
			rigtest.Must(t, r.API.Delete(t.Context(), vs))
			time.Sleep(5 * time.Second)
			wantNoFailures(t, stop())
		})
	}
}

// TestAddressOfAnotherHost requests a VIP that a host on the LAN already has. No director may
// announce it until that host gives it up.
func TestAddressOfAnotherHost(t *testing.T) {
	const name, vip = "taken", "192.168.11.201"
	r := rigtest.New(t)
	owner := network.Plain("owner", 3)
	owner.Addresses = append(owner.Addresses, vip+"/24")
	rigtest.Must(t, network.Add(t.Context(), owner))
	rigtest.Respond(t, owner.Name, ":80")
	rigtest.AddVIP(t, network.RS1, vip)
	rigtest.AddVIP(t, network.RS2, vip)
	r.Create(t, rigtest.Web(name, vip))
	r.AddDirector(t)
	r.AddDirector(t)
	r.AwaitCandidates(t)
	wantMentions(t, r.AwaitCondition(t, name, v1alpha1.ConditionAccepted, v1alpha1.ReasonAddressClaimed), owner.MAC)
	if diff := cmp.Diff([]string{owner.MAC}, arpResponders(t, vip)); diff != "" {
		t.Errorf("hosts that answer ARP for the VIP (-want +got):\n%s", diff)
	}
	wantAnswers(t, rigtest.HTTP(vip), map[string]int{owner.Name: 3})

	rigtest.Sh(t, owner.Name, "ip address del "+vip+"/24 dev eth0")
	r.AwaitReady(t, name)
	awaitOnlyResponder(t, vip, r.Holder(t, 0))
	wantAnswers(t, rigtest.HTTP(vip), map[string]int{network.RS1: 1, network.RS2: 2})
}

var macPattern = regexp.MustCompile(`\[([0-9a-f:]{17})\]`)

// arpResponders returns the MAC addresses that answer the client's ARP requests for an address.
func arpResponders(t *testing.T, address string) []string {
	t.Helper()
	var macs []string
	for _, match := range macPattern.FindAllStringSubmatch(rigtest.Sh(t, network.Client, "busybox arping -b -c 2 -w 2 -I eth0 "+address+"; true"), -1) {
		macs = append(macs, match[1])
	}
	slices.Sort(macs)
	return slices.Compact(macs)
}

// awaitOnlyResponder waits until a node answers ARP for a VIP, and fails if any other host does.
func awaitOnlyResponder(t *testing.T, vip string, node *rigtest.Node) {
	t.Helper()
	rigtest.Eventually(t, 30*time.Second, func() error {
		macs := arpResponders(t, vip)
		if len(macs) == 0 {
			return fmt.Errorf("no host answers ARP for %s", vip)
		}
		if !slices.Equal(macs, []string{node.MAC}) {
			t.Fatalf("%v answer ARP for %s, want only %s (%s)", macs, vip, node.MAC, node)
		}
		return nil
	})
}
