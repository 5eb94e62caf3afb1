package agent

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
)

// Filter implements controller.Replies.
func (r repairedReplies) Filter(ctx context.Context, link string) (string, error) {
	if asymmetric, err := r.asymmetric6(link); err != nil || !asymmetric {
		return "", err
	}
	packet := firewall.Packet{
		Interface: link, SourceRoute: firewall.RouteElsewhere, ToPod: true, VIP: netip.IPv6Unspecified(), Protocol: netstate.TCP, Tracked: true,
	}
	chains, err := firewall.Find(ctx, packet)
	if err != nil || len(chains) == 0 || !chains[0].ReversePath {
		return "", err
	}
	return fmt.Sprintf("%s drops the IPv6 packets that arrive on %s for the node's pods; %s", chains[0], link, chains[0].Advice(packet)), nil
}

func (r repairedReplies) asymmetric6(link string) (bool, error) {
	if link == netstate.TunnelLink6 {
		return true, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.replies.Asymmetric6(link)
}
