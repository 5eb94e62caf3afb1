package passive

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// unverifiedTimeout ends the ejection of a host that has never answered a probe. It may be
// healthy, and admit only clients.
const unverifiedTimeout = 30 * time.Second

// ejected is a server that is out of service.
type ejected struct {
	ejection.Server
	ejection.Ejection
	// by sent the probe that failed, and trust is what it knew of the server's path at suspectedAt.
	by          *prober
	trust       trust
	suspectedAt time.Time
}

// ejections is the set of ejected servers. The zero value is empty, and is safe for concurrent use.
type ejections struct {
	total atomic.Uint64

	mu    sync.Mutex
	byVIP map[netstate.Key]map[netstate.DestinationKey]ejected
}

// Ejected returns the ejected servers of a VIP.
func (e *ejections) Ejected(vip netstate.Key) (set ejection.Set) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for key, server := range e.byVIP[vip] {
		if set == nil {
			set = ejection.Set{}
		}
		set[key] = server.Ejection
	}
	return set
}

func (e *ejections) list() (all []ejected) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, servers := range e.byVIP {
		all = slices.AppendSeq(all, maps.Values(servers))
	}
	return all
}

// hasRoom reports whether add would eject a server.
func (e *ejections) hasRoom(service ejection.Service, server ejection.Server) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.hasRoomLocked(service, server.Key)
}

func (e *ejections) hasRoomLocked(service ejection.Service, key netstate.DestinationKey) bool {
	servers, count := e.byVIP[key.Service.Key], 0
	for _, other := range service {
		if _, out := servers[other.Key]; out {
			count++
		}
	}
	_, out := servers[key]
	return !out && count < ejection.Max(len(service))
}

// add ejects a server, unless it is ejected already or its service has reached the limit.
func (e *ejections) add(service ejection.Service, server ejected) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.hasRoomLocked(service, server.Key) {
		return false
	}
	vip := server.Key.Service.Key
	if e.byVIP == nil {
		e.byVIP = map[netstate.Key]map[netstate.DestinationKey]ejected{}
	}
	if e.byVIP[vip] == nil {
		e.byVIP[vip] = map[netstate.DestinationKey]ejected{}
	}
	e.byVIP[vip][server.Key] = server
	e.total.Add(1)
	return true
}

func (e *ejections) remove(key netstate.DestinationKey) (found bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	servers := e.byVIP[key.Service.Key]
	_, found = servers[key]
	delete(servers, key)
	if len(servers) == 0 {
		delete(e.byVIP, key.Service.Key)
	}
	return found
}

// recheck is a probe of ejected servers.
type recheck struct {
	by     *prober
	target netstate.Path
}

// recheckAll ends the ejections that are no longer needed. A host that several services have ejected
// is probed once at its own address.
func (d *Detector) recheckAll() {
	candidates := map[recheck][]ejection.Server{}
	for _, e := range d.list() {
		server, service := d.current(e.Server)
		switch target, applies := e.by.target(server); {
		case service == nil || !applies:
			d.restore(e.Key, "it is down, drained or removed, or its service no longer ejects servers")
		// A server that accepts a SYN again may still answer every request with an error. If it has health checks, it
		// therefore stays out until each of them has passed since the ejection.
		case !d.checksPassedSince(server, e.Since):
		case server.Pod && e.by.trust(server.Path) == unreachable:
			d.restore(e.Key, "it has completed a handshake although it fails probes")
		case e.by == d.throughVIP && d.completedSince(server, e.suspectedAt):
			// A distant client has completed the handshake that raised the suspicion, so the host has the VIP.
			e.by.distrust(server.Path)
			d.restore(e.Key, "it has completed a handshake although it fails probes")
		case time.Since(e.Since) >= d.trials.timeout(e.Key) && d.needsTrial(e, service):
			// The server may be healthy behind a new NetworkPolicy or firewall, which makes its earlier answers to
			// probes meaningless. They are forgotten, so that a single handshake during the trial clears the server.
			d.trials.begin(server)
			e.by.distrust(server.Path)
			d.restore(e.Key, "it may refuse only the probes")
		case e.by == d.atAddress && !server.Pod && e.trust != verified && time.Since(e.Since) >= unverifiedTimeout:
			d.restore(e.Key, "it has never answered a probe")
		default:
			probe := recheck{e.by, target}
			candidates[probe] = append(candidates[probe], server)
		}
	}
	for probe, servers := range candidates {
		probe.by.rechecks.TryGo(func() error {
			if probe.by.send(probe.target) == nil {
				for _, server := range servers {
					probe.by.record(server.Path, true)
					d.restore(server.Key, "it answers again")
				}
			}
			return nil
		})
	}
}

// current returns a server as its service lists it now, and that service. The service is nil if none lists it.
func (d *Detector) current(server ejection.Server) (ejection.Server, ejection.Service) {
	for _, service := range d.servicesTo(server.Path.To) {
		if i := slices.IndexFunc(service, func(s ejection.Server) bool { return s.Key == server.Key }); i >= 0 {
			return service[i], service
		}
	}
	return server, nil
}

func (d *Detector) completedSince(server ejection.Server, since time.Time) bool {
	age, completes := d.completed[server.Path]
	return completes && d.surveyedAt.Add(-age).After(since)
}

func (d *Detector) checksPassedSince(server ejection.Server, since time.Time) bool {
	return !slices.ContainsFunc(server.Checks, func(check health.Probe) bool {
		report := d.cfg.Report(check)
		return report.LastError != "" || !report.LastAttempt.After(since)
	})
}

func (d *Detector) restore(key netstate.DestinationKey, reason string) {
	if d.remove(key) {
		d.cfg.Log.Info("Ended the ejection of a real server", "server", key.String(), "reason", reason)
		d.cfg.Changed(key, nil)
	}
}
