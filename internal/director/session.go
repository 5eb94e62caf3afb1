package director

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/attract/advertise"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/arming"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/bgproutes"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/peerhealth"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/peerprobe"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/selfcheck"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/reversepath"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/tablelimit"
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// evaluateInterval is how often candidacy is rechecked when no event arrives.
const evaluateInterval = 500 * time.Millisecond

// session holds the parts that exist while the director is a member of one pool.
type session struct {
	*shared

	// name is the pool's name.
	name        string
	env         *state.Env
	gossip      *peers.Gossip
	elections   *roles.Elections
	candidacy   *candidacy
	vips        *advertise.Table
	bgpRoutes   *bgproutes.Advertiser
	readiness   readiness
	preparer    *uplink.Preparer
	relay       *handoff.Relay
	connSync    *handoff.ConnSync
	health      *peerhealth.Exchange
	silentNodes *peerprobe.SilentNodes
	servers     *hosts.CutOff
	firewall    *selfcheck.Checker
	reversePath *reversepath.Checker
	limiter     *tablelimit.Limiter
	links       *linkSet
	// evaluate triggers evaluateLoop, and relink restarts runLinks.
	evaluate, relink wakeup.Signal
	done             chan struct{}
}

// run runs the parts until ctx ends, and keeps them running while it releases the Leases. It
// reports whether a peer took over.
func (s *session) run(ctx context.Context) (handedOver bool) {
	s.Plans.Worker.Block(state.ErrPending)
	var wg sync.WaitGroup
	defer wg.Wait()
	// The handover starts when ctx ends. It needs the election, gossip and the announcer, so these get a context that
	// outlives it.
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	// The electors must know which peers to wait for before their first decision.
	s.forwardGossip()
	evaluated := wakeup.NewSignal()
	wg.Go(func() { s.elections.Run(running) })
	wg.Go(func() { s.evaluateLoop(running, evaluated) })
	wg.Go(func() { s.syncLoop(running, evaluated) })
	wg.Go(func() { s.gossip.Run(running) })
	wg.Go(func() { wakeup.Restart(running, s.relink, s.runLinks) })
	wg.Go(func() { s.bgpRoutes.Run(running) })
	wg.Go(func() { s.Plans.Hosts.Run(running) })
	wg.Go(func() { s.silentNodes.Run(running, &s.Urgent, s.Plans.SetSilentNodes) })
	if s.cfg.Network.Statistics != nil {
		wg.Go(func() { s.limiter.Run(running) })
	}

	<-ctx.Done()
	drained := make(chan bool, 1)
	// Routers and the successor both need time to react, so the two waits overlap.
	go func() { drained <- s.bgpRoutes.Drain(running) }()
	handedOver = s.elections.Yield(running)
	return <-drained || handedOver
}

func (s *session) advertiserStopped(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		s.cfg.Log.Error("An advertiser stopped", "error", err)
	}
}

// configure applies changed settings of the pool.
func (s *session) configure(pool state.Pool) {
	s.elections.Configure(pool)
	before := s.env.View().Pool
	s.env.Update(func(v *state.View) { v.Pool = pool })
	if before.BGP.RestrictsL2() || pool.BGP.RestrictsL2() {
		s.vips.Sync(s.Plans.Store.Announceable()...)
	}
	if !before.SameLinkSettings(pool) {
		s.relink.Notify()
		return
	}
	s.links.outdated.Notify()
	s.connSync.Recheck()
	s.evaluate.Notify()
}

func (s *session) peerSet() peers.Set {
	set := s.peers.Snapshot()
	set.Gossip = s.gossip.View()
	if view := s.env.View(); view.Pool.BGP.HasRacks() {
		return set.InRacks(view.Primary().Addresses)
	}
	return set
}

func (s *session) forwardGossip() {
	if s.cfg.Gossip != nil {
		s.elections.ForwardGossip()
	}
}

// evaluateLoop passes the director's candidacy and state to the elections, gossip and the advertisers. It
// makes no kernel request, so a busy kernel cannot delay a handover.
func (s *session) evaluateLoop(ctx context.Context, evaluated wakeup.Signal) {
	var dead []string
	var known [2]int
	for {
		s.updateFaults()
		result, changed := s.candidacy.evaluate()
		changed = s.readiness.update(result.waiting, s.awaitedSessions()) || changed
		s.gossip.Publish(s.Plans.Hosts.Exchange(s.gossip.View()))
		servers := s.servers.Sync()
		s.metrics.cutOff.Set(float64(len(servers.VIPs)))
		own := election.Candidacy{Candidate: result.waiting == Waiting{}, Cold: s.connSync.Status().Cold}
		// An active director is ready, so one that waits for sessions leaves the VIPs to the others if it can.
		lacksSession := s.bgpRoutes.Status().LacksSession || len(s.readiness.awaited()) > 0
		s.elections.SetCandidacy(own, roles.Impairments{
			Firewalled:   len(s.firewall.Dropped()) > 0,
			Unrouted:     s.bgpRoutes.Status().Unrouted(),
			LacksSession: lacksSession,
			Rejected:     result.rejected,
			Servers:      servers,
		})
		s.bgpRoutes.Recheck()
		s.forwardGossip()
		view, set := s.env.View(), s.peerSet()
		s.gossip.Configure(state.PreferredSource(s.primaryAddresses(view)), view.Pool.Gossip, set)
		s.vips.Update(view)
		if now := [2]int{set.Gossip.AliveCount(), len(set.Electorate())}; now != known {
			known = now
			s.links.peersChanged()
		}
		s.metrics.members.Set(float64(set.Gossip.AliveCount()))
		changed = s.elections.Outlook.Update(view, set.Gossip, time.Now()) || changed
		if now := deadNodes(set.Gossip); changed || !slices.Equal(now, dead) {
			dead = now
			s.cfg.Listener.StatusChanged(netstate.Key{})
		}
		evaluated.Notify()
		select {
		case <-ctx.Done():
			return
		case <-s.evaluate:
			if !wakeup.Sleep(ctx, wakeup.Debounce) {
				return
			}
		case <-time.After(wakeup.NextTick(evaluateInterval)):
		}
	}
}

func deadNodes(view gossip.View) []string {
	var nodes []string
	for _, m := range view.Members {
		if m.Liveness.Is(liveness.Dead) {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

// syncLoop brings the kernel in line with each evaluation. No election waits for it.
func (s *session) syncLoop(ctx context.Context, evaluated wakeup.Signal) {
	worker := s.Plans.Worker
	directors := handoff.NewDirectors(s.env, s.cfg.Kernel, s.gossip.Publish)
	var (
		measuredAt    time.Time
		lastVIPs      int
		lastAnswering bool
	)
	for evaluated.Await(ctx) {
		// Goroutines have no priorities. During a takeover, this work would compete with the first announcements, for
		// which the clients are waiting.
		s.Urgent.Wait(ctx)
		worker.SetAnswers(arming.Copies(s.env.View(), s.peerSet(), s.failStatic()))
		worker.SetDirectorsKnown(directors.Sync(ctx))
		if s.cfg.Gossip != nil {
			s.health.Sync()
		}
		s.relay.Sync(ctx)
		// A node that cannot be prepared is retried on its own schedule.
		if _, applied := s.relay.Sloppy(); !applied && s.env.View().Host.Err == nil {
			s.preparer.Recheck()
		}
		s.connSync.Recheck()
		// The worker notifies only about individual VIPs, so the director's status is updated here. A
		// new peer waits for it to show that this kernel has stopped answering ARP and NDP.
		vips, _, _, _ := worker.Store.Counts()
		if answering := s.kernelAnswers(); vips != lastVIPs || answering != lastAnswering {
			lastVIPs, lastAnswering = vips, answering
			s.cfg.Listener.StatusChanged(netstate.Key{})
		}
		if time.Since(measuredAt) >= evaluateInterval {
			measuredAt = time.Now()
			s.measure()
		}
	}
}

func (s *session) onGossip() {
	s.forwardGossip()
	s.evaluate.Notify()
}

func (s *session) onSuspicion() {
	s.links.requestProbe()
	// Another program may have damaged this standby's kernel since the last poll, and traffic may be about to arrive.
	// An early poll repairs the damage, or keeps the standby from taking over if it cannot.
	s.cfg.MayTakeOver.Notify()
}

func (s *session) onTransition(t roles.Transition) {
	if t.Active {
		s.cfg.MayTakeOver.Notify()
	}
	s.metrics.active.WithLabelValues(s.name, strconv.Itoa(t.Group)).Set(gaugeValue(t.Active))
	s.metrics.transitions.WithLabelValues(t.Reason).Inc()
	s.cfg.Log.Info("Changed role",
		"pool", s.name, "group", t.Group, "active", t.Active, "reason", t.Reason, "gap", t.Gap, "evidence", t.Evidence)
	s.cfg.Listener.RoleChanged(s.name, len(s.env.View().Groups), t)
	unreachable := t.Reason == string(election.HolderDead) || t.Reason == string(election.HolderCutOff)
	if t.Active && unreachable {
		// The node has just failed a probe, so relaying to it is pointless.
		s.relay.Suspend(s.env.View().Groups[t.Group].Previous)
	}
	// Behind a switch that answers ARP for dead nodes, or in another rack, a probe alone ejects nothing.
	if t.Active && t.Reason == string(election.HolderDead) {
		s.silentNodes.Add(s.env.View().Groups[t.Group].Previous, s.env.Clock.Now())
	}
}

func (s *session) onDamping(group int, damped bool) {
	s.metrics.damped.WithLabelValues(s.name, strconv.Itoa(group)).Set(gaugeValue(damped))
	if damped {
		s.cfg.Log.Warn(
			"Delaying takeovers from a live holder: this director lost the Lease repeatedly. Check its CPU and the API server's latency",
			"pool", s.name, "group", group)
		return
	}
	s.cfg.Log.Info("No longer delaying takeovers", "pool", s.name, "group", group)
}
