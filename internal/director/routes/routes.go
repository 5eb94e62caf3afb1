// Package routes advertises a director's VIPs by BGP. Every director advertises every VIP that it has
// programmed, and only the metric differs: see metric.go. Start with Advertiser.sync.
package routes

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/loop"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// drainTime is how long routers get to move the traffic before a director closes its sessions.
const drainTime = 2 * time.Second

// Speaker speaks BGP. See speaker.Speaker for its methods.
type Speaker interface {
	SetNeighbors(context.Context, []bgp.Neighbor) error
	Advertise(bgp.Attributes, []netip.Addr) error
	Withdraw([]netip.Addr) error
	Sessions(context.Context) (map[netip.Addr]bgp.Session, error)
	Close()
}

// StartSpeaker starts a Speaker that calls changed when the state of a session changes.
type StartSpeaker func(ctx context.Context, id bgp.Identity, changed func()) (Speaker, error)

// Store is the part of programmer.Store that an Advertiser uses.
type Store interface {
	Announceable() []netstate.Key
	MayAnnounce(netstate.Key) bool
	Plan(netstate.Key) (plan.Desired, bool)
}

// Config configures an Advertiser.
type Config struct {
	Start StartSpeaker
	Store Store
	// Passwords returns the passwords by their keys in the Secret.
	Passwords func() map[string][]byte
}

// Advertiser keeps the routes in line with the View. It is idle while the pool does not use BGP. Its
// methods are safe for concurrent use.
type Advertiser struct {
	env      *state.Env
	cfg      Config
	changed  *wakeup.Set[netstate.Key]
	stopping atomic.Bool
	status   atomic.Pointer[Status]

	// The remaining fields belong to Run. identity and table are valid if speaker is not nil.
	speaker  Speaker
	identity bgp.Identity
	table    *table
	// remoteLeader is Status.RemoteLeader. It stays unchanged while the Lease is vacant.
	remoteLeader string
}

// New returns an Advertiser.
func New(env *state.Env, cfg Config) *Advertiser {
	a := &Advertiser{env: env, cfg: cfg, changed: wakeup.NewSet[netstate.Key]()}
	a.status.Store(&Status{Enabled: env.View().Pool.BGP != nil})
	return a
}

// Status returns the current status, which must not be modified.
func (a *Advertiser) Status() *Status { return a.status.Load() }

// Recheck reports that the View or the given VIPs may have changed. It never blocks, and must be
// called periodically.
func (a *Advertiser) Recheck(vips ...netstate.Key) {
	if a.env.View().Pool.BGP != nil || a.Status().Enabled {
		a.changed.Add(vips...)
	}
}

// Drain makes routers prefer the other directors, and waits for that to take effect. It reports
// whether the director had attracted any traffic.
func (a *Advertiser) Drain(ctx context.Context) bool {
	a.stopping.Store(true)
	a.Recheck()
	return a.Status().Families != 0 && loop.Sleep(ctx, drainTime)
}

// Run advertises until ctx ends, and then closes all sessions.
func (a *Advertiser) Run(ctx context.Context) {
	defer a.stopSpeaker()
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.changed.Signal:
		}
		status, err := a.sync(ctx, a.changed.Take())
		if err != nil && ctx.Err() == nil {
			a.env.RetryLog.Error("Failed to advertise routes; retrying", "error", err)
		}
		a.publish(status)
		loop.Sleep(ctx, loop.Debounce)
	}
}

func (a *Advertiser) sync(ctx context.Context, changed map[netstate.Key]struct{}) (Status, error) {
	view := a.env.View()
	if view.Pool.BGP == nil {
		a.stopSpeaker()
		return Status{}, nil
	}
	here, h := a.site(view), handicapOf(view, a.stopping.Load())
	a.locateLeader(view.Groups[0], here)
	status := Status{Enabled: true, RemoteLeader: a.remoteLeader}
	if a.remoteLeader != "" || len(here.own) == 0 || view.Host.Facts.Release == "" {
		a.stopSpeaker()
		return status, nil
	}
	if err := a.ensureSpeaker(ctx, view, bgp.Identity{ASN: view.Pool.BGP.ASN, RouterID: here.routerID()}); err != nil {
		return status, err
	}
	for key := range changed {
		a.classify(view, key)
	}
	neighbors, configured := here.resolve(view.Pool.BGP.Peers)
	err := errors.Join(
		a.table.flush(a.speaker, func(c class) bgp.Attributes { return attributesOf(c, view, here, h) }),
		a.speaker.SetNeighbors(ctx, neighbors))
	sessions, unknown := a.speaker.Sessions(ctx)
	status.Started, status.Peers = true, configured
	status.addSessions(sessions, here, a.table)
	if h != fit {
		status.Handicap = h.String()
	}
	return status, errors.Join(err, unknown)
}

func (a *Advertiser) site(view *state.View) site {
	link, facts := view.Primary(), view.Host.Facts
	here := site{
		node: a.env.Node, link: link.Interface, passwords: a.cfg.Passwords(),
		own: a.env.WithoutVIPs(link.Addresses), all: a.env.WithoutVIPs(facts.Addresses),
	}
	for _, route := range slices.Backward(facts.DefaultRoutes) {
		if route.Link == link.Interface && route.Gateway.IsGlobalUnicast() {
			here.gateway = route.Gateway
		}
	}
	return here
}

func (a *Advertiser) locateLeader(g *state.Group, here site) {
	switch {
	case g.Leader, len(here.own) == 0:
		a.remoteLeader = ""
	case g.Holder == "":
	case here.apartFrom(a.env.Peers().ByNode(g.Holder)):
		a.remoteLeader = g.Holder
	default:
		a.remoteLeader = ""
	}
}

func (a *Advertiser) ensureSpeaker(ctx context.Context, view *state.View, id bgp.Identity) error {
	if a.speaker != nil && a.identity == id {
		return nil
	}
	a.stopSpeaker()
	speaker, err := a.cfg.Start(ctx, id, a.changed.Signal.Notify)
	if err != nil {
		return err
	}
	a.speaker = speaker
	a.identity = id
	a.table = newTable()
	for _, key := range a.cfg.Store.Announceable() {
		a.classify(view, key)
	}
	return nil
}

func (a *Advertiser) stopSpeaker() {
	if a.speaker != nil {
		a.speaker.Close()
		a.speaker, a.table = nil, nil
	}
}

// classify updates the table for one VIP. A VIP that was adopted from the kernel may be spread, so
// it must not outbid the other directors before its plan is known.
func (a *Advertiser) classify(view *state.View, key netstate.Key) {
	switch desired, planned := a.cfg.Store.Plan(key); {
	case !key.Addr.IsValid() || !a.cfg.Store.MayAnnounce(key) || slices.Contains(view.Pool.Gateways, key.Addr):
		a.table.remove(key.Addr)
	case !planned || desired.Spreads():
		a.table.set(key.Addr, class{bgp.FamilyOf(key.Addr), spread})
	default:
		a.table.set(key.Addr, class{bgp.FamilyOf(key.Addr), view.GroupOf(key.Addr)})
	}
}

func attributesOf(c class, view *state.View, here site, h handicap) bgp.Attributes {
	settings := view.Pool.BGP
	a := bgp.Attributes{NextHop: here.nextHop(c.family), Metric: spreadMetric(h), LocalPreference: settings.LocalPreference, Communities: settings.Communities}
	if c.group != spread {
		a.Metric = singleMetric(h, view.Groups[c.group], here.node)
	}
	if a.Metric >= lastResort {
		a.Communities = append(slices.Clip(a.Communities), bgp.GracefulShutdown())
	}
	return a
}

func (a *Advertiser) publish(status Status) {
	before := a.status.Swap(&status)
	if reflect.DeepEqual(*before, status) {
		return
	}
	a.env.Changed(netstate.Key{})
	if before.Families != status.Families || before.Enabled != status.Enabled {
		a.env.Reevaluate()
		for _, key := range a.cfg.Store.Announceable() {
			a.env.Changed(key)
		}
	}
}
