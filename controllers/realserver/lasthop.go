package realserver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/removal"
)

// LastHop gives what directors send to the node to its pods.
type LastHop interface {
	// Set makes this all that is handed on. It does nothing if it is already.
	Set(context.Context, netstate.LastHop) error
}

// Tunnels take in what directors behind a router send.
type Tunnels interface {
	// Prepare makes these all VIPs for which there are tunnels, and returns for each the length
	// of the largest TCP segment that fits into one.
	Prepare(ctx context.Context, vips []netip.Addr) (map[netip.Addr]uint16, error)
}

// Replies have answers of pods leave by the network that VIPs are on.
type Replies interface {
	// Prepare makes these all such networks, and returns, in order, the interfaces by which
	// answers leave that have netstate.ReplyMark.
	Prepare(ctx context.Context, networks []netip.Prefix) ([]string, error)
}

// Health checks the node's pods.
type Health interface {
	// SetForNamespaces replaces the probes of an owner.
	SetForNamespaces(owner string, probes map[health.Probe]string)
	Report(health.Probe) health.Report
}

// firstTries is within how long each check is tried once.
const firstTries = time.Second

// handedOn is the owner of the checks of pods that the node hands connections on to.
const handedOn = "pods"

// handing is what the node hands on.
type handing struct {
	// last is what was set; nil before that.
	last *plan.HandOn
	// left says since when each service has had no pod here, and leaving when that was last
	// known of each VirtualServer that had one.
	left    map[netstate.ServiceKey]time.Time
	leaving map[types.NamespacedName]time.Time
	losses  removal.Guard
	// tunneled are the VIPs that come through a tunnel.
	tunneled map[netip.Addr]struct{}
	// probes are the checks that run, and believed those of pods that were there at the start:
	// an agent that starts again takes no pod out of service before it has failed once.
	probes, believed map[health.Probe]string
	// given is plan.Seen's.
	given map[netstate.DestinationKey]time.Time
	// capabilities are those that were enabled when last was written to the kernel.
	capabilities []v1alpha1.Capability
}

// handOn gives the node's pods what directors send for them, and returns how soon to look
// again. The node tells of its VirtualServers when their connections get to pods, so that
// directors send nothing before.
func (c *Controller) handOn(ctx context.Context, w *world) (again time.Duration, err error) {
	if c.LastHop == nil {
		return 0, nil
	}
	next := c.checked(w)
	if c.handed.last == nil && len(next.Services) == 0 {
		// An earlier process may have left something, and a first list may be empty by mistake.
		if next, err = c.lookForHandOn(ctx); err != nil {
			return 0, fmt.Errorf("asking the API server before connections are given to pods no more: %w", err)
		}
	}
	if c.handed.last != nil {
		next, again, err = c.withDoubt(ctx, *c.handed.last, next)
	}
	hop, expires := c.handed.hop(next, c.Now())
	noTunnels := c.prepareTunnels(ctx, &hop)
	c.prepareReplies(ctx, w, &hop)
	if len(hop.Delivered) > 0 {
		hop.Bridged = w.bridged()
	}
	if failed := c.LastHop.Set(ctx, hop); failed != nil {
		return 0, errors.Join(failed, noTunnels)
	}
	if noTunnels != nil {
		next.VirtualServers = withTunnels(next, hop, w.servers)
	}
	c.handed.last, c.handed.given, c.handed.capabilities = &next, next.Given, w.capabilities
	first := time.Duration(0)
	if len(c.handed.believed) > 0 && c.Now().Sub(c.started) < settling {
		first = firstTries // That a first try has failed nobody tells.
	}
	if len(next.Services) > 0 {
		c.plugin.look(ctx, c.Live, c.Now())
		c.tracks.look(ctx, c.Connections, c.Now())
	} else {
		c.tracks = tracking{}
	}
	for _, due := range []time.Duration{expires, next.Next, first} {
		again = soonest(again, due)
	}
	return again, errors.Join(err, noTunnels)
}

// withTunnels returns the VirtualServers of next, without those that need a tunnel which could not
// be opened. Directors must not send these to the node.
func withTunnels(next plan.HandOn, hop netstate.LastHop, servers []v1alpha1.VirtualServer) map[types.NamespacedName]struct{} {
	names := maps.Clone(next.VirtualServers)
	for i := range servers {
		for _, key := range plan.Keys(&servers[i]) {
			if _, needed := next.Tunneled[key.Addr]; needed && hop.Tunneled[key.Addr] == 0 {
				delete(names, nameOf(&servers[i]))
			}
		}
	}
	return names
}

// prepareTunnels opens the tunnels that are needed, and notes how much fits into them.
func (c *Controller) prepareTunnels(ctx context.Context, hop *netstate.LastHop) error {
	if c.Tunnels == nil {
		return nil
	}
	sizes, err := c.Tunnels.Prepare(ctx, slices.SortedFunc(maps.Keys(c.handed.tunneled), netip.Addr.Compare))
	hop.Tunneled = sizes
	return err
}

// prepareReplies makes a way back to clients where the node has another default route. Without it
// many clients are served all the same.
func (c *Controller) prepareReplies(ctx context.Context, w *world, hop *netstate.LastHop) {
	if c.Replies == nil {
		return
	}
	var networks []netip.Prefix
	if len(hop.Delivered) > 0 {
		networks = w.networks()
	}
	returning, err := c.Replies.Prepare(ctx, networks)
	if err != nil {
		log.FromContext(ctx).Error(err, "Answers of pods take the default route")
	}
	hop.Returning = returning
}

// checked decides what the node hands on, and has its pods checked. Directors check them too,
// but tell the node nothing.
func (c *Controller) checked(w *world) plan.HandOn {
	next := handsOn(w, c.seen())
	if c.Health == nil || maps.Equal(next.Probes, c.handed.probes) {
		return next
	}
	if c.handed.last == nil {
		c.handed.believed = next.Probes
	}
	c.handed.probes = next.Probes
	c.Health.SetForNamespaces(handedOn, next.Probes)
	// A check with another schedule knows now what the one before knew.
	return handsOn(w, c.seen())
}

func (c *Controller) seen() plan.Seen {
	seen := plan.Seen{Health: c.verdict, Given: c.handed.given, Now: c.Now(), TracksReplies: c.TracksReplies}
	if c.Health != nil {
		seen.Answer = func(probe health.Probe) health.Answer { return c.Health.Report(probe).Answer }
	}
	for _, own := range c.Addresses() {
		seen.Addresses = append(seen.Addresses, own.Addr())
	}
	return seen
}

func (c *Controller) verdict(probe health.Probe) health.Status {
	if c.Health == nil {
		return health.Up
	}
	report := c.Health.Report(probe)
	if _, believed := c.handed.believed[probe]; believed && report.Status == health.Unknown && report.LastError == "" {
		return health.Up
	}
	return report.Status
}

// handsOn decides what the node hands on.
func handsOn(w *world, seen plan.Seen) plan.HandOn {
	all := plan.NewHandOn()
	seen.Remote = w.remote
	for _, s := range w.components() {
		all.Add(plan.HandsOn(s, seen))
	}
	return all
}

func (c *Controller) lookForHandOn(ctx context.Context) (plan.HandOn, error) {
	w, err := c.readLive(ctx)
	if err != nil {
		return plan.HandOn{}, err
	}
	return handsOn(w, c.seen()), nil
}

// withDoubt returns next with what is not believed yet to be served no more, by the rules for
// VIPs of pods: a service stands for a pod there.
func (c *Controller) withDoubt(ctx context.Context, last, next plan.HandOn) (plan.HandOn, time.Duration, error) {
	removed := pendingRemovals[netstate.ServiceKey]{kind: "services", total: len(last.Services)}
	for service := range last.Services {
		if _, stays := next.Services[service]; !stays {
			removed.entries, removed.affected = append(removed.entries, service), removed.affected+1
		}
	}
	removed.listLive = func() (func(netstate.ServiceKey) bool, error) {
		live, err := c.lookForHandOn(ctx)
		return func(service netstate.ServiceKey) bool { _, ok := live.Services[service]; return ok }, err
	}
	retained, again, err := removed.retained(ctx, &c.handed.losses, c.Now())
	if len(retained) == 0 {
		return next, again, err
	}
	held := next
	held.Services, held.VirtualServers, held.Tunneled = maps.Clone(next.Services), maps.Clone(next.VirtualServers), maps.Clone(next.Tunneled)
	for _, service := range retained {
		held.Services[service] = last.Services[service]
		if _, tunneled := last.Tunneled[service.Key.Addr]; tunneled {
			held.Tunneled[service.Key.Addr] = struct{}{}
		}
	}
	maps.Copy(held.VirtualServers, last.VirtualServers)
	held.Pods = maps.Clone(next.Pods)
	maps.Copy(held.Pods, last.Pods)
	return held, again, err
}

// hop returns what the node does, and when the first of what it keeps in mind expires. A
// service whose last pod has left is kept in mind as long as directors may send for it.
func (h *handing) hop(next plan.HandOn, now time.Time) (netstate.LastHop, time.Duration) {
	if h.left == nil {
		h.left, h.leaving = map[netstate.ServiceKey]time.Time{}, map[types.NamespacedName]time.Time{}
	}
	if h.last != nil {
		for name := range h.last.VirtualServers {
			h.leaving[name] = now
		}
		for service := range h.last.Services {
			if _, stays := next.Services[service]; !stays {
				h.left[service] = now
			}
		}
	}
	hop := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: next.Services}
	for service := range next.Services {
		delete(h.left, service)
		hop.Delivered[service] = netstate.Present{}
	}
	expires := time.Duration(0)
	for service, since := range h.left {
		left := forgetting - now.Sub(since)
		if left <= 0 {
			delete(h.left, service)
			continue
		}
		hop.Delivered[service] = netstate.Present{}
		expires = soonest(expires, left)
	}
	h.route(next, hop)
	for name, since := range h.leaving {
		if now.Sub(since) >= forgetting {
			delete(h.leaving, name)
		}
	}
	return hop, expires
}

// route notes which VIPs come through a tunnel, for as long as they are delivered.
func (h *handing) route(next plan.HandOn, hop netstate.LastHop) {
	before := h.tunneled
	h.tunneled = maps.Clone(next.Tunneled)
	for service := range hop.Delivered {
		if _, served := next.Services[service]; served {
			continue
		}
		if _, was := before[service.Key.Addr]; was {
			h.tunneled[service.Key.Addr] = struct{}{}
		}
	}
}

// names lists, in order, the VirtualServers that the node does something for: whoever
// uninstalls waits until there is none. Directors send nothing where there is no pod.
func (h *handing) names() []string {
	if h.last == nil {
		return nil
	}
	names := make([]string, 0, len(h.last.VirtualServers)+len(h.leaving))
	for name := range h.last.VirtualServers {
		names = append(names, name.String())
	}
	for name := range h.leaving {
		if _, stays := h.last.VirtualServers[name]; !stays {
			names = append(names, name.String())
		}
	}
	slices.Sort(names)
	return names
}

// pods lists, in order, the pods that the node knows.
func (h *handing) pods() []string {
	if h.last == nil {
		return nil
	}
	pods := make([]string, 0, len(h.last.Pods))
	for uid := range h.last.Pods {
		pods = append(pods, string(uid))
	}
	slices.Sort(pods)
	return pods
}
