package agent

import (
	"net/netip"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// pollUntilRead is poll for a machine on which even a fake firewall can exceed maxReadWait.
func pollUntilRead(t *testing.T, m *filterMonitor, replies Replies, hop netstate.LastHop, outgoing egress.Node, now time.Time) time.Duration {
	for {
		if wait := m.poll(t.Context(), replies, hop, outgoing, now); m.pending == nil {
			return wait
		}
		time.Sleep(time.Millisecond)
	}
}

func TestFilterMonitor(t *testing.T) {
	vip4, vip6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	mail := types.NamespacedName{Name: "mail"}
	routed := telemetry.Filter{Message: "for clients behind a router, second", Uncertain: true}
	for name, c := range map[string]struct {
		vip      netip.Addr
		mss      uint16
		mark     uint32
		services telemetry.Filter
		egress   string
		// ownPods is the filter on a director's device to its own pods.
		ownPods string
	}{
		"one network":            {vip: vip6},
		"a tunnel":               {vip: vip6, mss: 1400, services: telemetry.Filter{Message: "tunnel"}},
		"two networks":           {vip: vip6, mark: netstate.ReplyMark | 1, services: routed, egress: "second"},
		"a standby":              {vip: vip6, ownPods: "veth", egress: "veth"},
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
			replies.filters[netstate.OwnPodsEnd] = c.ownPods
			var m filterMonitor
			now := time.Now()
			pollUntilRead(t, &m, replies, hop, outgoing, now)
			wait := pollUntilRead(t, &m, replies, hop, outgoing, now.Add(time.Second))
			if m.services[c.vip] != c.services || m.egress[mail] != c.egress {
				t.Errorf("services: %v, egress: %q; want %v and %q", m.services, m.egress[mail], c.services, c.egress)
			}
			if affected := c.vip.Is6(); (replies.reads == 1) != affected || (wait > 0) != affected {
				t.Errorf("the firewall was read %d times, and is due in %s", replies.reads, wait)
			}
			clear(replies.filters)
			pollUntilRead(t, &m, replies, hop, outgoing, now.Add(time.Second+wait))
			if len(m.services) > 0 || m.egress[mail] != "" {
				t.Errorf("a removed filter is still reported: %+v", m)
			}
		})
	}
}

func TestFilterAffectsOnlyItsVIP(t *testing.T) {
	tunneled, adjacent := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2")
	hop := netstate.LastHop{
		Services: map[netstate.ServiceKey]netstate.Backends{{Key: netstate.Key{Addr: tunneled}}: {}, {Key: netstate.Key{Addr: adjacent}}: {}},
		Tunneled: map[netip.Addr]uint16{tunneled: 1400},
	}
	replies := &fakeReplies{filters: map[string]string{netstate.TunnelLink6: "tunnel"}}
	var m filterMonitor
	now := time.Now()
	pollUntilRead(t, &m, replies, hop, egress.Node{}, now)
	if len(m.services) != 1 || !m.services[tunneled].DropsAll() {
		t.Errorf("filters = %v, want one for %s", m.services, tunneled)
	}

	hop.Tunneled[adjacent] = 1400
	wait := pollUntilRead(t, &m, replies, hop, egress.Node{}, now)
	pollUntilRead(t, &m, replies, hop, egress.Node{}, now.Add(wait))
	if len(m.services) != 2 || wait != newArrivalInterval || replies.reads != 2 {
		t.Errorf("after %s and %d reads, filters = %v, want both", wait, replies.reads, m.services)
	}
}

func TestFilterThatSparesOnePortIsUncertain(t *testing.T) {
	key := netstate.Key{Addr: netip.MustParseAddr("2001:db8::1")}
	http := Arrival{Link: netstate.TunnelLink6, Service: netstate.ServiceKey{Key: key, Port: 80}}
	https := Arrival{Link: netstate.TunnelLink6, Service: netstate.ServiceKey{Key: key, Port: 443}}
	got := filtersByVIP([]Arrival{http, https}, map[Arrival]telemetry.Filter{http: {}, https: {Message: "drops"}})[key.Addr]
	if want := (telemetry.Filter{Message: "drops", Uncertain: true}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
