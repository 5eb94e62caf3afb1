package director

import (
	"context"
	"fmt"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/director/arpprobe"
	"github.com/lvs-operator/lvs-operator/internal/director/checks"
	"github.com/lvs-operator/lvs-operator/internal/director/l2"
	"github.com/lvs-operator/lvs-operator/internal/director/loop"
	"github.com/lvs-operator/lvs-operator/internal/director/selfcheck"
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/reachability"
)

// link holds the parts that exist once for each announcement interface. They keep their state when
// a change of the pool's settings restarts them on the same interface.
type link struct {
	name     string
	monitor  *l2.Monitor
	prober   *arpprobe.Prober
	firewall *selfcheck.Checker
}

// Link returns the means to probe on the announcement interface, or nil while there is none.
func (d *Director) Link() *checks.Link { return d.checks.Link() }

// linkNamed returns the existing parts of an interface, or creates them.
func (s *session) linkNamed(name string) *link {
	for _, l := range *s.links.Load() {
		if l.name == name {
			return l
		}
	}
	check := selfcheck.Config{
		Interface: name, Firewall: s.cfg.Network.Firewall, Connect: s.cfg.Network.Connect, Worker: s.Plans.Worker, Sample: s.vips.Sample,
	}
	if s.cfg.Gossip != nil {
		check.Publish = s.gossip.Publish
	}
	return &link{
		name: name,
		monitor: l2.NewMonitor(s.env, l2.Config{
			Interface: name, VIPs: s.vips, PeerAnnounced: s.elections.PeerAnnounced, OnClaim: s.metrics.claims.Inc,
		}),
		prober: arpprobe.New(s.env, arpprobe.Config{
			Interface: name, Representative: s.vips.Representative, Plans: s.Plans.Worker.Plans, Report: s.elections.SetProbeResult,
		}),
		firewall: selfcheck.New(s.env, check),
	}
}

func (s *session) requestProbe() {
	if links := *s.links.Load(); len(links) > 0 {
		links[0].prober.Request()
	}
}

// runLinks chooses the announcement interface, and runs everything that depends on it until ctx ends.
func (s *session) runLinks(ctx context.Context) {
	pool := s.env.View().Pool
	name, err := uplink.Choose(ctx, s.cfg.Kernel, pool)
	for err != nil {
		s.links.Store(new([]*link))
		s.preparer.Record(kernel.Facts{}, err)
		if !loop.Sleep(ctx, uplink.RetryInterval) {
			return
		}
		name, err = uplink.Choose(ctx, s.cfg.Kernel, pool)
	}
	announcer, err := s.cfg.Network.Announcer(announce.Config{
		Interface: name, Fence: s.elections.Fence(), Refresh: pool.Refresh, Urgent: &s.Urgent,
		Report: func(err error) { s.cfg.Log.Error("Failed to announce", "interface", name, "error", err) },
	})
	if err != nil {
		s.preparer.Record(kernel.Facts{}, fmt.Errorf("announcing on %s: %w", name, err))
		return
	}
	primary, network := s.linkNamed(name), s.cfg.Network.Prober(name, s.env.Clock.Boot)
	s.links.Store(&[]*link{primary})
	// In this order, the relay is not programmed again until the guard is up to date.
	uplink.SetLinks(s.env, name)
	s.relay.Reset()

	var wg sync.WaitGroup
	wg.Go(func() { s.runLink(ctx, primary, announcer, network) })
	wg.Go(func() { s.preparer.Run(ctx, pool, announcer.SetGateways) })
	wg.Go(func() { s.connSync.Run(ctx) })
	wg.Go(func() { s.Plans.Addresses.Run(ctx, network, s.elections.IsPoolAnswer) })
	wg.Go(func() {
		origin := func() (reachability.Prober, bool) { return selfcheck.Origin(s.env, name) }
		s.checks.Run(ctx, checks.Link{Network: network, Origin: origin, Connect: s.cfg.Network.Connect, Firewall: primary.firewall.FindChain})
	})
	if s.cfg.Gossip != nil {
		// Only gossip raises the suspicion that leads to a probe.
		wg.Go(func() { primary.prober.Run(ctx, network) })
	}
	wg.Wait()
}

// runLink watches one interface and advertises on it until ctx ends.
func (s *session) runLink(ctx context.Context, l *link, announcer l2.Announcer, network LinkProber) {
	watcher := uplink.Watcher{
		Env: s.env, Kernel: s.cfg.Kernel, Interface: l.name,
		OnReset: s.preparer.Reset, OnRename: s.relink.Notify, SiteChanged: s.cfg.SiteChanged,
		Apply: func(current netdev.Link) error {
			mac, _ := ethernet.MACFrom(current.MAC)
			up, own := current.Up && current.Running, s.env.WithoutVIPs(current.Addresses)
			err := announcer.LinkChanged(announce.LinkState{
				Index: current.Index, MAC: mac, Up: up, BondMode: current.BondMode, ActivePort: current.ActivePort,
			})
			announcer.SetOwn(own)
			network.SetOwn(own)
			network.SetLink(neighbor.Link{Index: current.Index, MAC: mac, Up: up})
			return err
		},
	}
	var wg sync.WaitGroup
	wg.Go(func() { s.advertise(ctx, l.monitor.Advertiser(announcer, network)) })
	wg.Go(func() { watcher.Run(ctx) })
	wg.Go(func() { l.firewall.Run(ctx, network) })
	wg.Wait()
}
