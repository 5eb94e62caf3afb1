package director

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
)

// pluginNode is a node that never gets copies of the VIPs if it has Cilium.
type pluginNode struct {
	*fakeNode
	cilium bool
}

func (n pluginNode) Facts(ctx context.Context) (kernel.Facts, error) {
	facts, err := n.fakeNode.Facts(ctx)
	facts.Cilium = n.cilium
	return facts, err
}

// loneTables is an arming.Kernel that keeps its sets.
type loneTables struct {
	mu          sync.Mutex
	armed, lone []netip.Addr
	settings    failstatic.Settings
}

func without(all, some []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(all, func(vip netip.Addr) bool { return slices.Contains(some, vip) })
}

func (k *loneTables) Install(settings failstatic.Settings) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.settings = settings
	return nil
}

func (k *loneTables) Arm(_ string, vips []netip.Addr, lifetime time.Duration) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.armed = without(k.armed, vips); lifetime > 0 {
		k.armed = append(k.armed, vips...)
	}
	return nil
}

func (k *loneTables) SetLone(_ string, add, remove []netip.Addr) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.lone = append(without(k.lone, slices.Concat(add, remove)), add...)
	return nil
}

func (k *loneTables) Armed(string) ([]netip.Addr, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.armed), nil
}

func (k *loneTables) Lone(string) ([]netip.Addr, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.lone), nil
}

func (k *loneTables) Remove(string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.armed, k.lone = nil, nil
	return nil
}

// The first node stays on the network without a director. Its kernel yields only to an announcement.
func TestSuccessorOfAStoppedLoneDirectorAnnounces(t *testing.T) {
	mac := ethernet.MAC{2, 0, 0, 0, 0, 11}
	stopped := []peers.Peer{{Node: "lb-1", MAC: mac.String(), KernelAnswers: true}}
	for name, tc := range map[string]struct {
		cilium bool
		known  []peers.Peer
	}{
		"its Director remains":              {known: stopped},
		"its Director remains, with Cilium": {cilium: true, known: stopped},
		"its Node is deleted, with Cilium":  {cilium: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leases := &fakeLeases{}
				run := func(name string, n *fakeNode, tables *loneTables, others []peers.Peer) *process {
					p := startAs(t, name, n, leases, t.TempDir(), func(c *Config) {
						c.Kernel = pluginNode{n, tc.cilium}
						c.Network.FailStatic = tables
					})
					p.Join(pool())
					p.SetPeers(peers.Rank{}, others)
					advance(time.Second)
					p.plan(vip1)
					advance(2 * time.Minute)
					return p
				}
				tables := &loneTables{}
				first := run("lb-1", newNode(11), tables, nil)
				if !first.Announces(vip1.Addr) {
					t.Fatalf("the first director does not announce: %+v", first.Status())
				}
				first.stop()
				advance(time.Minute)

				// An armed VIP does not answer a director's probe.
				n := newNode(12)
				lone, _ := tables.Lone("eth0")
				_, copied := first.node.fake.State().Addresses[netstate.AddressKey{Link: "eth0", Addr: vip1.Addr}]
				if copied || slices.Contains(lone, vip1.Addr) && !tables.settings.IgnoreProbes {
					n.setOwners(vip1.Addr, mac)
				}
				if !copied && !tables.settings.IgnoreProbes {
					n.byRules = map[netip.Addr]ethernet.MAC{vip1.Addr: mac}
				}
				if second := run("lb-2", n, &loneTables{}, tc.known); !second.Announces(vip1.Addr) {
					outcome, _ := second.Plans.Outcome(vip1)
					t.Errorf("after two minutes, the successor does not announce the VIP: %v", outcome.Err)
				}
			})
		})
	}
}
