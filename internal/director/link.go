package director

import (
	"context"
	"fmt"
	"net/netip"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/director/attract/arming"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/peerprobe"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/selfcheck"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/vipcheck"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// link holds the parts that exist once for each announcement interface. It is immutable.
type link struct {
	name string
	// armer, monitor and prober keep their state when a change of the pool's settings restarts the link.
	armer   *arming.Armer
	monitor *arppolicy.Monitor
	// prober runs only on the primary, and silence only on the others.
	prober    *peerprobe.Prober
	silence   *peerprobe.Silence
	announcer arppolicy.Announcer
	network   LinkProber
	checks    *vipcheck.Link
}

// LinkOf returns the means to probe on the interface of a VIP, or nil while there is none.
func (d *Director) LinkOf(vip netip.Addr) *vipcheck.Link {
	if s := d.current(); s != nil {
		return s.links.named(s.env.View().Placement.LinkOf(vip)).checks
	}
	return nil
}

// PeerMACs returns the MAC addresses of the pool's other directors.
func (d *Director) PeerMACs() (macs []ethernet.MAC) {
	if s := d.current(); s != nil {
		macs, _ = s.env.Peers().MACs()
	}
	return macs
}

func (s *session) newLink(name string) (link, error) {
	announcer, err := s.cfg.Network.Announcer(announce.Config{
		Interface: name, Fence: s.elections.Fence(), Refresh: s.env.View().Pool.Refresh, Urgent: &s.Urgent,
		ControlPlane: s.cfg.ControlPlane,
		Report:       func(err error) { s.cfg.Log.Error("Failed to announce", "interface", name, "error", err) },
	})
	if err != nil {
		return link{}, fmt.Errorf("announcing on %s: %w", name, err)
	}
	l := s.links.named(name)
	if l.name == "" {
		armer := arming.New(s.env, s.cfg.Network.FailStatic, name, s.elections.Fence().Fresh)
		l.armer = armer
		l.monitor = arppolicy.NewMonitor(s.env, arppolicy.Config{
			Interface: name, VIPs: s.vips.On(name), PeerAnnounced: s.elections.PeerAnnounced, Owner: s.Plans.Addresses.Owner,
			OnClaim: func(vip netip.Addr) {
				s.metrics.claims.Inc()
				armer.Claimed(vip)
			},
		})
		l.prober = peerprobe.New(s.env, peerprobe.Config{
			Interface: name, Representative: s.vips.Representative, Plans: s.Plans.Store.Plans,
			Report: s.elections.SetProbeResult, Ping: s.cfg.Network.Ping, Workers: s.cfg.Cluster.Workers,
			Dial: s.cfg.Network.Dial, Silent: s.silentNodes,
			Routers: func() []netip.Addr {
				routers, _ := s.links.nextHops(s.env.View(), name)
				return routers
			},
		})
	}
	l.name = name
	l.announcer = announcer
	l.network = s.cfg.Network.Prober(name, s.env.Clock.Boot)
	l.silence = &peerprobe.Silence{
		Env: s.env, Interface: name, Plans: s.Plans.Store.Plans,
		Reach: s.Plans.Hosts.OnLink, Changed: wakeup.NewSignal(),
	}
	l.checks = &vipcheck.Link{
		Network: l.network, Connect: s.cfg.Network.Connect, Firewall: s.firewall.ChainsBySource,
		Origin:      func() (vipprobe.Prober, bool) { return selfcheck.Origin(s.env, name) },
		ReversePath: s.reversePath.OfService,
	}
	return l, nil
}

// startLink watches one interface and advertises on it, until ctx ends or stop is called.
func (s *session) startLink(ctx context.Context, l link, primary bool) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	watcher := uplink.Watcher{
		Env: s.env, Kernel: s.cfg.Kernel, Interface: l.name, Apply: func(current netdev.Link) error { return l.apply(s.env, current) },
		OnReset: s.preparer.Reset, OnRename: s.relink.Notify, SiteChanged: s.siteChanged,
	}
	var wg sync.WaitGroup
	if !primary {
		watcher.OnRename = s.links.outdated.Notify
		wg.Go(func() { l.silence.Run(ctx) })
	} else if s.cfg.Gossip != nil {
		// Only gossip raises the suspicion that leads to a probe.
		wg.Go(func() { l.prober.Run(ctx, s.links) })
	}
	wg.Go(func() {
		s.advertiserStopped(ctx, s.vips.On(l.name).Run(ctx, l.monitor.Advertiser(l.announcer, l.network)))
	})
	if s.cfg.Network.FailStatic != nil {
		wg.Go(func() { s.advertiserStopped(context.WithoutCancel(ctx), s.vips.On(l.name).Run(ctx, l.armer)) })
	}
	wg.Go(func() { watcher.Run(ctx) })
	wg.Go(func() {
		s.Plans.Hosts.Monitor(ctx, l.name, l.network.Poller(), func(host netip.Addr) {
			s.Plans.Health.RecheckNode(host)
			l.silence.Changed.Notify()
		})
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// apply passes the state of the interface to its users.
func (l link) apply(env *state.Env, current netdev.Link) error {
	mac, _ := ethernet.MACFrom(current.MAC)
	up, own := current.Up && current.Running, env.WithoutVIPs(current.Addresses)
	err := l.announcer.LinkChanged(announce.LinkState{
		Index: current.Index, MAC: mac, Up: up, BondMode: current.BondMode, ActivePort: current.ActivePort,
	})
	l.announcer.SetOwn(own)
	l.network.SetOwn(own)
	l.network.SetLink(neighbor.Link{Index: current.Index, MAC: mac, Up: up})
	return err
}
