package realserver

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
)

// filterPollInterval is long, because kube-proxy can have tens of thousands of chains.
const filterPollInterval = 30 * time.Second

// filterMonitor detects a reverse path filter that drops the IPv6 packets for the node's pods. It reads the
// firewall only while they arrive through a tunnel, or on another interface than that of the default route.
type filterMonitor struct {
	nextPoll time.Time
	// byLink has the result of Replies.Filter for each such interface.
	byLink map[string]string
	// services is the problem of the node's services, and egress that of each VirtualServer's egress.
	services string
	egress   map[types.NamespacedName]string
}

// poll rereads the firewall if it is due or an interface is new. It returns when to call it again, or 0.
func (m *filterMonitor) poll(
	ctx context.Context, replies Replies, hop netstate.LastHop, outgoing egress.Node, now time.Time,
) time.Duration {
	due := !now.Before(m.nextPoll)
	if due {
		m.nextPoll = now.Add(filterPollInterval)
	}
	before := m.byLink
	m.byLink = map[string]string{}
	filterOn := func(link string) string {
		if _, done := m.byLink[link]; done || link == "" {
			return m.byLink[link]
		}
		problem, known := before[link]
		if due || !known {
			problem = readFilter(ctx, replies, link, problem)
		}
		m.byLink[link] = problem
		return problem
	}
	m.services = ""
	for _, link := range asymmetricLinks(hop) {
		m.services = cmp.Or(m.services, filterOn(link))
	}
	m.egress = map[types.NamespacedName]string{}
	for vip, source := range outgoing.Rules.Sources {
		if vip.Is6() {
			m.egress[outgoing.Owners[vip]] = filterOn(markedLink(hop, source.Mark))
		}
	}
	if len(m.byLink) == 0 {
		return 0
	}
	return m.nextPoll.Sub(now)
}

func readFilter(ctx context.Context, replies Replies, link, previous string) string {
	problem, err := replies.Filter(ctx, link)
	if err != nil {
		log.FromContext(ctx).Error(err, "Failed to search the firewall for a reverse path filter")
		return previous
	}
	return problem
}

// asymmetricLinks returns the sorted interfaces on which the clients of IPv6 services arrive, apart from the usual one.
func asymmetricLinks(hop netstate.LastHop) []string {
	links := map[string]struct{}{}
	for service, backends := range hop.Services {
		if link := arrivalLink(hop, service.Key.Addr, backends); link != "" {
			links[link] = struct{}{}
		}
	}
	return slices.Sorted(maps.Keys(links))
}

func arrivalLink(hop netstate.LastHop, vip netip.Addr, backends netstate.Backends) string {
	switch {
	case vip.Is4():
		return ""
	case hop.Tunneled[vip] != 0:
		return netstate.TunnelLink6
	default:
		return markedLink(hop, backends.OwnReplyMark)
	}
}

// markedLink is the inverse of Forwarder.markFor.
func markedLink(hop netstate.LastHop, mark uint32) string {
	if index := int(mark & netstate.ReplyLinkMask); mark != 0 && index < len(hop.Returning) {
		return hop.Returning[index]
	}
	return ""
}
