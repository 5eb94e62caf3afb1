package director

import (
	"log/slog"
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/advertise"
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
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

func newSession(sh *shared, pool state.Pool, restored *checkpoint.Checkpoint) *session {
	s := &session{
		shared:   sh,
		name:     pool.Name,
		evaluate: wakeup.NewSignal(),
		relink:   wakeup.NewSignal(),
		done:     make(chan struct{}),
	}
	s.env = &state.Env{
		Node:       sh.cfg.Node,
		Clock:      state.NewClock(sh.cfg.Clock),
		Log:        sh.cfg.Log,
		RetryLog:   slog.New(logging.WithoutRepeats(sh.cfg.Log.Handler())),
		Peers:      s.peerSet,
		IsVIP:      sh.Plans.IsVIP,
		Changed:    sh.cfg.Listener.StatusChanged,
		Reevaluate: s.evaluate.Notify,
	}
	s.env.Init(pool)
	s.links = &linkSet{env: s.env, outdated: wakeup.NewSignal(), ping: sh.cfg.Network.Ping, isNode: sh.cfg.Cluster.IsNode}
	// Each step uses the parts of the earlier ones. No part calls back before session.run.
	s.wireForwarding(restored)
	s.wireLiveness(restored.GroupsOf(pool))
	s.wireChecks()
	sh.metrics.resetGroups(pool.Name, pool.GroupCount())
	return s
}

// wireForwarding creates the parts that act on this director's roles.
func (s *session) wireForwarding(restored *checkpoint.Checkpoint) {
	worker := s.Plans.Worker
	s.vips = advertise.NewTable(len(s.env.View().Groups), s)
	s.vips.Sync(worker.Store.Announceable()...)
	s.connSync = handoff.NewConnSync(s.env, s.cfg.Kernel, s.cfg.Network.Sync, worker.Store, syncNode{s}, &s.Urgent)
	planned := func() bool { return s.Plans.Planned(s.name) }
	s.relay = handoff.NewRelay(s.env, s.cfg.Kernel, worker, worker.Store.Schedulers, planned, s.connSync.Arrivals)
	for _, key := range worker.Store.Keys() {
		s.relay.UpdateVIP(key.Addr)
	}
	s.bgpRoutes = bgproutes.New(s.env, bgproutes.Config{
		Start:      s.cfg.BGP,
		Store:      worker.Store,
		SourceTo:   s.cfg.Kernel.SourceTo,
		Passwords:  s.bgpPasswords,
		Sloppy:     s.relay.Sloppy,
		Restarted:  s.restarted,
		Planned:    planned,
		Restarting: func() bool { return s.restarting(s.name) },
	})
	s.preparer = uplink.NewPreparer(s.env, uplink.PreparerConfig{
		Kernel:       s.cfg.Kernel,
		Worker:       worker,
		PlannedLinks: worker.Store.Links,
		DummyUp:      worker.Store.DummyUp,
		Plans:        s.Plans,
		ServerLinks:  restored.ServerLinks(),
		Sloppy:       s.relay.Sloppy,
		NeedsMarks:   s.needsMarks,
		SiteChanged:  s.siteChanged,
		Urgent:       &s.Urgent,
	})
}

// MayAnnounce implements advertise.Director.
func (s *session) MayAnnounce(key netstate.Key) bool {
	return s.Plans.Store.MayAnnounce(key) && !s.env.View().Pool.BGP.RangeOf(key.Addr).NoL2
}

// StatusChanged implements advertise.Director.
func (s *session) StatusChanged(key netstate.Key) { s.cfg.Listener.StatusChanged(key) }

// wireLiveness creates the parts of the liveness loop.
func (s *session) wireLiveness(restored []checkpoint.Group) {
	cfg := &s.cfg
	wake := wakeup.NewSignal()
	s.gossip = peers.NewGossip(gossip.Config{
		Node:     cfg.Node,
		Instance: cfg.Instance,
		Pool:     s.name,
		Log:      cfg.Log,
		Now:      s.env.Clock.Now,
		Wake:     wake,
		Changed:  s.onGossip,
		Count:    s.metrics.countGossip,
	}, cfg.Gossip)
	s.elections = roles.New(s.env, roles.Config{
		Leases:       cfg.Leases,
		Namespace:    cfg.Namespace,
		Instance:     cfg.Instance,
		Restored:     restored,
		Gossip:       s.gossip,
		Wake:         wake,
		BeforeRole:   s.relay.UpdateRole,
		SetLeader:    s.vips.SetLeader,
		RequestProbe: s.onSuspicion,
		Repeat:       s.links.repeatAnnouncements,
		Persist:      s.checkpoints.Changed,
		OnTransition: s.onTransition,
		OnDamping:    s.onDamping,
	})
}

// syncNode implements handoff.Node.
type syncNode struct{ s *session }

func (n syncNode) Programmed() bool { return n.s.candidacy.result().programmed }

func (n syncNode) SharesIPVS() bool { return n.s.needsMarks(n.s.env.View().Host.Facts) }

func (n syncNode) IsDown(node string) bool { return n.s.relay.IsDown(node) }

func (n syncNode) ResumeDrain(service netstate.ServiceKey, server netip.Addr, until time.Time) {
	n.s.Plans.Worker.ResumeDrain(service, server, until)
}

// wireChecks creates the parts that examine this director and its real servers.
func (s *session) wireChecks() {
	cfg := &s.cfg
	worker := s.Plans.Worker
	s.health = peerhealth.New(s.env, s.gossip, worker, worker.Store.HealthReports)
	s.silentNodes = peerprobe.NewSilentNodes(s.env)
	s.limiter = s.newLimiter()
	check := selfcheck.Config{
		Firewall: cfg.Network.Firewall,
		Connect:  cfg.Network.Connect,
		Store:    worker.Store,
		Sample:   s.vips.Sample,
		Capped:   s.limiter.CappedRecently,
		Drops:    cfg.Network.Drops,
	}
	if cfg.Gossip != nil {
		check.Publish = s.gossip.Publish
	}
	s.firewall = selfcheck.New(s.env, check)
	s.reversePath = reversepath.New(s.env, cfg.Network.Firewall, worker.Store)
	s.Plans.Replanned.Add(worker.Store.Keys()...)
	s.servers = hosts.NewCutOff(s.env, hosts.CutOffConfig{
		Replanned:    s.Plans.Replanned.Take,
		Plan:         worker.Store.Plan,
		Watch:        s.Plans.Hosts.Watch,
		APIReachable: s.elections.APIReachable,
		Publish:      s.gossip.Publish,
	})
	s.elections.Outlook.Evidence = s.links.evidence
	s.elections.Outlook.RoutersSilent = s.links.routersSilent
	s.candidacy = &candidacy{env: s.env, plans: s.Plans, answeringPeer: s.elections.AnsweringPeer}
}
