package agent

import (
	"cmp"
	"context"
	"fmt"

	controller "github.com/lvs-operator/lvs-operator/controllers/agent"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Filters implements controller.Replies.
func (r repairedReplies) Filters(ctx context.Context, arrivals []controller.Arrival) ([]telemetry.Filter, error) {
	var packets []firewall.Packet
	var indexes []int
	byLink := map[string]bool{}
	for i, a := range arrivals {
		asymmetric, known := byLink[a.Link]
		if !known || a.Link == netstate.OwnPodsEnd {
			var err error
			if asymmetric, err = r.asymmetric6(a); err != nil {
				return nil, err
			}
			byLink[a.Link] = asymmetric
		}
		if asymmetric {
			packets = append(packets, packetOf(a))
			indexes = append(indexes, i)
		}
	}
	filters := make([]telemetry.Filter, len(arrivals))
	if len(packets) == 0 {
		return filters, nil
	}
	found, err := firewall.FindAll(ctx, packets)
	if err != nil {
		return nil, err
	}
	for i, chains := range found {
		if len(chains) > 0 {
			filters[indexes[i]] = describeFilter(chains[0], packets[i])
		}
	}
	return filters, nil
}

func packetOf(a controller.Arrival) firewall.Packet {
	return firewall.Packet{
		Interface: a.Link, SourceRoute: firewall.RouteElsewhere, Tracked: true, ToPod: !a.Egress, Reply: a.Egress,
		VIP: a.Service.Key.Addr, Protocol: cmp.Or(a.Service.Protocol, netstate.TCP), Port: a.Service.Port,
	}
}

func describeFilter(chain firewall.Chain, packet firewall.Packet) telemetry.Filter {
	return telemetry.Filter{
		Message: fmt.Sprintf("%s %s the IPv6 packets that arrive on %s for the node's pods; %s",
			chain, chain.Verb(), packet.Interface, chain.Advice(packet)),
		Uncertain: chain.Uncertain,
	}
}

func (r repairedReplies) asymmetric6(a controller.Arrival) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch a.Link {
	case netstate.TunnelLink6:
		return true, nil
	case netstate.OwnPodsEnd:
		return r.replies.IsLocal(a.Service.Key.Addr)
	default:
		return r.replies.Asymmetric6(a.Link)
	}
}
