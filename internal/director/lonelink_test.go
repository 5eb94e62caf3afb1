package director

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
)

// acceptingTables is an arming.Kernel that accepts every change, and starts empty.
type acceptingTables struct{}

func (acceptingTables) Install(failstatic.Settings) error             { return nil }
func (acceptingTables) Arm(string, []netip.Addr, time.Duration) error { return nil }
func (acceptingTables) Armed(string) ([]netip.Addr, error)            { return nil, nil }
func (acceptingTables) SetLone(_ string, _, _ []netip.Addr) error     { return nil }
func (acceptingTables) Lone(string) ([]netip.Addr, error)             { return nil, nil }
func (acceptingTables) Remove(string) error                           { return nil }

// A new peer does not become a candidate while this director reports that its kernel answers.
func TestKernelAnswersEndForAPeerDespiteAFailedSecondaryLink(t *testing.T) {
	for name, link := range map[string]netdev.Link{"intact": backLink(true), "no carrier": backLink(false), "deleted": {}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(11)
				n.setBackLink(backLink(true))
				p := startAs(t, "lb-1", n, &fakeLeases{}, t.TempDir(), func(c *Config) { c.Network.FailStatic = acceptingTables{} })
				p.joinWithGateway()
				p.SetPeers(peers.Rank{}, nil)
				p.plan(vip1)
				advance(10 * time.Second)
				if !p.Announces(backGateway.Addr) || !p.kernelAnswers() {
					t.Fatalf("not a lone director with a gateway: %+v", p.Status())
				}

				n.setBackLink(link)
				advance(5 * time.Second)
				p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true, MAC: macOf2.String()}})
				advance(2 * time.Minute)
				if p.kernelAnswers() {
					t.Error("two minutes after a peer has appeared, the director still reports that its kernel answers")
				}
			})
		})
	}
}
