package director

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/reachability"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
)

// wireOf is the segment that a node is on.
type wireOf struct{ *node }

func (w wireOf) Probe(ctx context.Context, targets []netip.Addr) (neighbor.Probed, error) {
	if !wait(ctx, 100*time.Millisecond) {
		return neighbor.Probed{}, ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	found := neighbor.Probed{Answers: map[netip.Addr][]ethernet.MAC{}}
	for _, target := range targets {
		if mac, any := w.others[target]; any {
			found.Answers[target] = []ethernet.MAC{mac}
		}
	}
	return found, nil
}

func (wireOf) Present(netip.Addr) (there, known bool) { return true, true }
func (wireOf) MonitorLiveness(ctx context.Context)    { <-ctx.Done() }
func (wireOf) SetLink(neighbor.Link)                  {}
func (wireOf) SetOwn(own []netip.Prefix)              {}

// openOn opens services on another director: all are reached but those of directors
// that this node knows to drop.
func (n *node) openOn(_ context.Context, from reachability.Prober, on reachability.Director, services []netstate.ServiceKey) ([]reachability.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var results []reachability.Result
	for _, service := range services {
		state := reachability.Reached
		if slices.Contains(n.dropping, on.Node) {
			state = reachability.Dropped
		}
		results = append(results, reachability.Result{Service: service, Director: on.Node, State: state, By: from.Node, At: time.Now()})
	}
	return results, nil
}

// Drops implements Firewall.
func (n *node) Drops(context.Context, firewall.Packet) ([]firewall.Chain, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.chains, nil
}

// setOther has another host answer for an address; the zero MAC has it give it up.
func (n *node) setOther(addr netip.Addr, mac ethernet.MAC) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.others == nil {
		n.others = map[netip.Addr]ethernet.MAC{}
	}
	n.others[addr] = mac
	if mac.IsZero() {
		delete(n.others, addr)
	}
}

// Counts implements Firewall: the same for each service.
func (n *node) Counts(_ context.Context, services []netstate.ServiceKey) (map[netstate.ServiceKey]reachability.Counts, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	counts := map[netstate.ServiceKey]reachability.Counts{}
	n.counted = services
	for _, service := range services {
		counts[service] = n.counts
	}
	return counts, nil
}

// SetNodes implements NodeKernel.
func (n *node) SetNodes(_ context.Context, nodes map[netip.Addr]netip.Addr) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodes = nodes
	return nil
}

// arrive counts packets for each service, of which IPVS gets some.
func (n *node) arrive(packets, taken uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts.Arrived += packets
	n.counts.Taken += taken
}
