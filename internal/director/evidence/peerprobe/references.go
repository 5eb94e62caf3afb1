package peerprobe

import (
	"context"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/backoff"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// The interval between probes of the reference hosts starts at minReferenceInterval, because a
	// new director may need them right away, and doubles up to maxReferenceInterval.
	minReferenceInterval = time.Second
	maxReferenceInterval = 20 * time.Second
	// referenceExpiry is how long a host may stay silent while others answer.
	referenceExpiry = 4 * maxReferenceInterval
	// maxReferences is how many reference hosts accompany the probe of a director.
	maxReferences = 6
	// maxCandidates is how many hosts of each kind are tracked.
	maxCandidates = 10
	// maxWorkers replaces it for nodes, which every cluster has, because switches limit the rate of ARP.
	maxWorkers = 3
)

// reference is a host on the link whose answer shows that this director is not isolated.
type reference struct {
	addr     netip.Addr
	isRouter bool
	// answeredAt is zero if the host has never answered.
	answeredAt time.Time
}

// responsiveReferences returns the hosts that answered recently, except the given ones. Recency
// is relative to the latest answer of any host, so an isolated director keeps its references for as
// long as the isolation lasts.
func (p *Prober) responsiveReferences(except []netip.Addr) []netip.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	var latest time.Time
	for _, r := range p.references {
		if r.answeredAt.After(latest) {
			latest = r.answeredAt
		}
	}
	var hosts []netip.Addr
	for _, r := range p.references {
		if !r.answeredAt.IsZero() && latest.Sub(r.answeredAt) < referenceExpiry && !slices.Contains(except, r.addr) {
			hosts = append(hosts, r.addr)
		}
	}
	return hosts[:min(len(hosts), maxReferences)]
}

func (p *Prober) recordAnswers(found neighbor.Result) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, r := range p.references {
		if len(found.Answers[r.addr]) > 0 {
			p.references[i].answeredAt = time.Now()
		}
	}
}

// setReferences replaces the reference hosts. A host that stays keeps its last answer.
func (p *Prober) setReferences(hosts []netip.Addr) {
	routers := p.configuredRouters()
	p.mu.Lock()
	defer p.mu.Unlock()
	next := make([]reference, len(hosts))
	for i, addr := range hosts {
		next[i].addr = addr
		if j := slices.IndexFunc(p.references, func(r reference) bool { return r.addr == addr }); j >= 0 {
			next[i] = p.references[j]
		}
		next[i].isRouter = slices.Contains(routers, addr)
	}
	p.references = next
}

// watchReferences learns which hosts answer while the network is healthy, until ctx ends.
func (p *Prober) watchReferences(ctx context.Context, network Network) {
	p.setReferences(nil)
	intervals := backoff.New(minReferenceInterval, maxReferenceInterval)
	for {
		if !p.probeReferences(ctx, network) {
			intervals.Reset()
		}
		if !wakeup.Sleep(ctx, minReferenceInterval) || !wakeup.Wait(ctx, p.joined, intervals.Next()-minReferenceInterval) {
			return
		}
	}
}

// probeReferences returns false if no host could be probed.
func (p *Prober) probeReferences(ctx context.Context, network Network) bool {
	hosts := p.candidates()
	p.setReferences(hosts)
	if len(hosts) == 0 {
		return false
	}
	found, err := network.Probe(ctx, hosts)
	if err == nil {
		p.recordAnswers(found)
		p.learnProofs(ctx, hosts)
	}
	return err == nil
}

// candidates lists the known hosts on the link. Gateways, directors, real servers and nodes alternate,
// because hosts of one kind tend to fail together.
func (p *Prober) candidates() []netip.Addr {
	view := p.env.View()
	own := p.env.WithoutVIPs(view.Link(p.cfg.Interface).Addresses)
	onLink := func(all []netip.Addr) []netip.Addr {
		return slices.DeleteFunc(slices.Clone(all), func(addr netip.Addr) bool {
			return !isNeighbor(own, addr) || slices.Contains(view.Pool.Gateways, addr)
		})
	}
	var directors, workers, hosts []netip.Addr
	for _, peer := range p.env.Peers().List {
		directors = append(directors, peer.Address)
	}
	if p.cfg.Workers != nil {
		workers = spread(slices.DeleteFunc(onLink(p.cfg.Workers()), p.env.IsVIP), maxWorkers)
	}
	// Most next hops are nodes.
	routers := p.configuredRouters()
	otherHops := slices.DeleteFunc(slices.Clone(view.Host.Facts.Gateways), func(hop netip.Addr) bool { return slices.Contains(routers, hop) })
	kinds := [][]netip.Addr{onLink(slices.Concat(routers, otherHops)), onLink(directors), onLink(realServers(p.cfg.Plans(), own)), workers}
	for i := range maxCandidates {
		for _, kind := range kinds {
			if i < len(kind) && !slices.Contains(hosts, kind[i]) {
				hosts = append(hosts, kind[i])
			}
		}
	}
	return hosts
}

func (p *Prober) configuredRouters() []netip.Addr {
	if p.cfg.Routers == nil {
		return nil
	}
	return p.cfg.Routers()
}

// spread picks addresses that are far apart, because adjacent ones often share a rack.
func spread(all []netip.Addr, limit int) []netip.Addr {
	slices.SortFunc(all, netip.Addr.Compare)
	picked := make([]netip.Addr, min(len(all), limit))
	for i := range picked {
		picked[i] = all[i*len(all)/len(picked)]
	}
	return picked
}

// realServers returns sorted real servers on the link. It omits pods, since a pod on this node
// answers even if the link is isolated. It stops reading plans once it has enough.
func realServers(plans iter.Seq2[uint64, plan.Desired], own []netip.Prefix) []netip.Addr {
	hosts := map[netip.Addr]struct{}{}
	for _, desired := range plans {
		for key := range desired.State.Destinations {
			if desired.Servers != nil && desired.Servers[key].Pod == "" && isNeighbor(own, key.Addr) {
				hosts[key.Addr] = struct{}{}
			}
		}
		if len(hosts) >= 3*maxCandidates {
			break
		}
	}
	return slices.SortedFunc(maps.Keys(hosts), netip.Addr.Compare)
}

// isNeighbor reports whether addr belongs to another host in one of the node's own networks.
func isNeighbor(own []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Contains(addr) }) &&
		!slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Addr() == addr })
}
