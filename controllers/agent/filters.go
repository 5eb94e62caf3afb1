package agent

import (
	"context"
	"net/netip"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// The intervals are long, because kube-proxy can have tens of thousands of chains.
const (
	filterPollInterval = 30 * time.Second
	// newArrivalInterval applies while an Arrival has not been examined.
	newArrivalInterval = 5 * time.Second
)

// Reading that many chains can take seconds, for which changes of pods must not wait.
const (
	// maxReadWait is how long a poll waits for the read that it starts.
	maxReadWait = 100 * time.Millisecond
	// pendingReadInterval is how often later polls look for its result.
	pendingReadInterval = time.Second
)

// Arrival is IPv6 traffic for the node's pods that arrives on one of Replies.Uplinks, or on netstate.TunnelLink6.
// With netstate.OwnPodsEnd, it exists only if the node is a director of the VIP.
type Arrival struct {
	Link string
	// Service has only the VIP for the replies of egress.
	Service netstate.ServiceKey
	Egress  bool
}

// filterMonitor detects a reverse path filter that drops the IPv6 packets for the node's pods. It reads the
// firewall only while they arrive through a tunnel, or on another interface than that of the default route.
type filterMonitor struct {
	lastPoll time.Time
	// pending receives the next value of found. It is nil unless a read is in progress.
	pending chan map[Arrival]telemetry.Filter
	// found has the last result of Replies.Filters.
	found map[Arrival]telemetry.Filter
	// services has the filter of each affected VIP, and egress the problem of each VirtualServer's egress.
	services map[netip.Addr]telemetry.Filter
	egress   map[types.NamespacedName]string
}

// poll rereads the firewall if it is due. It returns when to call it again, or 0.
func (m *filterMonitor) poll(
	ctx context.Context, replies Replies, hop netstate.LastHop, outgoing egress.Node, now time.Time,
) time.Duration {
	arrivals := asymmetricArrivals(hop, outgoing)
	if len(arrivals) == 0 {
		*m = filterMonitor{}
		return 0
	}
	if m.pending == nil && !now.Before(m.nextPoll(arrivals)) {
		m.startRead(ctx, replies, arrivals)
	}
	select {
	case m.found = <-m.pending:
		m.pending = nil
		m.lastPoll = now
	default:
	}
	m.services = filtersByVIP(arrivals, m.found)
	m.egress = map[types.NamespacedName]string{}
	for _, a := range arrivals {
		if filter := m.found[a]; a.Egress && filter.DropsAll() {
			m.egress[outgoing.Owners[a.Service.Key.Addr]] = filter.Message
		}
	}
	if m.pending != nil {
		return pendingReadInterval
	}
	return m.nextPoll(arrivals).Sub(now)
}

func (m *filterMonitor) nextPoll(arrivals []Arrival) time.Time {
	for _, a := range arrivals {
		if _, known := m.found[a]; !known {
			return m.lastPoll.Add(newArrivalInterval)
		}
	}
	return m.lastPoll.Add(filterPollInterval)
}

// startRead returns when pending has the result, or after maxReadWait.
func (m *filterMonitor) startRead(ctx context.Context, replies Replies, arrivals []Arrival) {
	previous := m.found
	result := make(chan map[Arrival]telemetry.Filter, 1)
	done := wakeup.NewSignal()
	go func() {
		result <- readFilters(ctx, replies, arrivals, previous)
		done.Notify()
	}()
	m.pending = result
	wakeup.Wait(ctx, done, maxReadWait)
}

// readFilters keeps the previous results if it fails.
func readFilters(
	ctx context.Context, replies Replies, arrivals []Arrival, previous map[Arrival]telemetry.Filter,
) map[Arrival]telemetry.Filter {
	filters, err := replies.Filters(ctx, arrivals)
	if err != nil {
		log.FromContext(ctx).Error(err, "Failed to search the firewall for a reverse path filter")
	}
	found := make(map[Arrival]telemetry.Filter, len(arrivals))
	for i, a := range arrivals {
		found[a] = previous[a]
		if err == nil {
			found[a] = filters[i]
		}
	}
	return found
}

// filtersByVIP returns the worst filter among the services of each VIP. It is uncertain if some of them may pass.
func filtersByVIP(arrivals []Arrival, found map[Arrival]telemetry.Filter) map[netip.Addr]telemetry.Filter {
	byVIP := map[netip.Addr]telemetry.Filter{}
	mayPass := map[netip.Addr]bool{}
	for _, a := range arrivals {
		filter, known := found[a]
		if !known || a.Egress {
			continue
		}
		// The route to a client on a second network itself leads back through the same interface.
		if filter.Message != "" && a.Link != netstate.TunnelLink6 {
			filter.Message = "for clients behind a router, " + filter.Message
			filter.Uncertain = true
		}
		vip := a.Service.Key.Addr
		mayPass[vip] = mayPass[vip] || !filter.DropsAll()
		if filter.Precedes(byVIP[vip]) {
			byVIP[vip] = filter
		}
	}
	for vip, filter := range byVIP {
		filter.Uncertain = mayPass[vip]
		byVIP[vip] = filter
	}
	return byVIP
}

// asymmetricArrivals returns the traffic that does not arrive on the usual interface, in any order.
func asymmetricArrivals(hop netstate.LastHop, outgoing egress.Node) (arrivals []Arrival) {
	for service, backends := range hop.Services {
		if link := arrivalLink(hop, service.Key.Addr, backends); link != "" {
			arrivals = append(arrivals, Arrival{Link: link, Service: service})
		}
	}
	for vip, source := range outgoing.Rules.Sources {
		// A standby also returns the replies through that device, and the active director does not know its filter.
		for _, link := range []string{markedLink(hop, source.Mark), netstate.OwnPodsEnd} {
			if link != "" && vip.Is6() {
				arrivals = append(arrivals, Arrival{Link: link, Service: netstate.ServiceKey{Key: netstate.Key{Addr: vip}}, Egress: true})
			}
		}
	}
	return arrivals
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
