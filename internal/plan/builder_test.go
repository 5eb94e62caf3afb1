package plan

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func testSnapshot(vip string, all ...v1alpha1.VirtualServer) Snapshot {
	return Snapshot{
		Key:            netstate.Key{Addr: netip.MustParseAddr(vip)},
		VirtualServers: all,
		Pool:           spectest.Pool(),
		NamespaceLabels: map[string]map[string]string{
			"shop": {"team": "shop"},
			"blog": {"team": "blog"},
		},
		Reserved:  map[netip.Addr]string{netip.MustParseAddr("192.168.11.1"): "a gateway of node lb-1"},
		Directors: map[netip.Addr]string{netip.MustParseAddr("192.168.11.2"): "lb-1", netip.MustParseAddr("192.168.11.3"): "lb-2"},
		LocalNode: LocalNode{Interface: "eth0", Source: netip.MustParseAddr("192.168.11.2")},
	}
}

func serviceKey(vip string, port uint16, protocol netstate.Protocol) netstate.ServiceKey {
	return netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip)}, Protocol: protocol, Port: port}
}

func destinationKey(service netstate.ServiceKey, addr string) netstate.DestinationKey {
	return netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr(addr), Port: service.Port}
}

// rejected is a Rejection without its message.
type rejectedAs struct{ name, reason string }

func summarize(rejections []Rejection) []rejectedAs {
	var short []rejectedAs
	for _, r := range rejections {
		short = append(short, rejectedAs{r.VirtualServer.String(), r.Reason})
	}
	return short
}
