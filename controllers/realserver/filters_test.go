package realserver

import (
	"net/netip"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
)

func TestFilterMonitor(t *testing.T) {
	vip4, vip6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	mail := types.NamespacedName{Name: "mail"}
	for name, c := range map[string]struct {
		vip              netip.Addr
		mss              uint16
		mark             uint32
		services, egress string
	}{
		"one network":            {vip: vip6},
		"a tunnel":               {vip: vip6, mss: 1400, services: "tunnel"},
		"two networks":           {vip: vip6, mark: netstate.ReplyMark | 1, services: "second", egress: "second"},
		"a tunnel with IPv4":     {vip: vip4, mss: 1400},
		"two networks with IPv4": {vip: vip4, mark: netstate.ReplyMark | 1},
	} {
		t.Run(name, func(t *testing.T) {
			hop := netstate.LastHop{
				Services: map[netstate.ServiceKey]netstate.Backends{{Key: netstate.Key{Addr: c.vip}}: {OwnReplyMark: c.mark}},
				Tunneled: map[netip.Addr]uint16{c.vip: c.mss}, Returning: []string{"eth0", "eth1"},
			}
			outgoing := egress.Node{Owners: map[netip.Addr]types.NamespacedName{c.vip: mail}}
			outgoing.Rules.Sources = map[netip.Addr]netstate.EgressSource{c.vip: {Mark: c.mark}}
			replies := &fakeReplies{filters: map[string]string{netstate.TunnelLink6: "tunnel", "eth0": "first", "eth1": "second"}}
			var m filterMonitor
			now := time.Now()
			m.poll(t.Context(), replies, hop, outgoing, now)
			wait := m.poll(t.Context(), replies, hop, outgoing, now.Add(time.Second))
			if m.services != c.services || m.egress[mail] != c.egress {
				t.Errorf("services: %q, egress: %q; want %q and %q", m.services, m.egress[mail], c.services, c.egress)
			}
			if affected := c.services != ""; (replies.reads == 1) != affected || (wait > 0) != affected {
				t.Errorf("the firewall was read %d times, and is due in %s", replies.reads, wait)
			}
			clear(replies.filters)
			m.poll(t.Context(), replies, hop, outgoing, now.Add(time.Second+wait))
			if m.services != "" || m.egress[mail] != "" {
				t.Errorf("a removed filter is still reported: %+v", m)
			}
		})
	}
}
