// Package passive takes a real server out of service as soon as its new TCP connections fail,
// without waiting for a health check. This is called an ejection.
//
// Client traffic only raises a suspicion, because any client can abandon a handshake. A server is
// ejected if a probe of it fails while a probe of another server of the same service passes.
// Directors and agents use the same Detector. Start with Detector.poll; ejections.go has the life
// cycle of an ejection, trials.go limits that of a server that may be healthy, probers.go has the two
// kinds of probe, and probes.go decides whose probes are meaningful.
package passive

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// maxHandshake is how long a server may complete no handshake before it is probed. A client with
	// a longer round trip causes a needless probe at worst.
	maxHandshake = 150 * time.Millisecond
	// busyInterval is the time between polls while there is traffic. slowInterval applies otherwise,
	// and is the minimum time between two probes of a server.
	busyInterval, slowInterval = 100 * time.Millisecond, time.Second
	// busyPeriod is how long a handshake counts as traffic.
	busyPeriod = 5 * time.Second
	// readBackoff multiplies the duration of a read to get the minimum time until the next one.
	readBackoff = 10
	// retryInterval is the time between polls while they fail repeatedly.
	retryInterval = 10 * time.Second
	// idle stands for the age of a handshake that is older than any in the kernel's records.
	idle = 24 * time.Hour
)

// Kernel reports the handshakes of forwarded connections. See handshakes.Observer.
type Kernel interface {
	Waiting() (map[netstate.Path]time.Duration, error)
	AllWaiting() (map[netstate.Path]time.Duration, error)
	Completed() (map[netstate.Path]time.Duration, error)
	Stop() error
	Close()
}

// Config configures a Detector. All fields but SharedPoll, ProbeVIP and Drops are required, and only the probes may block.
type Config struct {
	Kernel Kernel
	// Enabled reports whether any service can eject a server.
	Enabled func() bool
	// SharedPoll lets another reader use Kernel, at least once a second. It reports whether that reader
	// needs the recording to continue.
	SharedPoll func() bool
	// Services returns the services that can eject a server, among those with a netstate.Path to an address.
	Services func(to netip.AddrPort) []ejection.Service
	// Report returns the state of a health check.
	Report func(health.Probe) health.Report
	// Probe is normally the function Probe.
	Probe func(netip.AddrPort) error
	// ProbeVIP is like Probe, but sends its SYN for the VIP to a host, as direct routing does.
	ProbeVIP func(netstate.Path) error
	// Drops makes a timeout of Probe inconclusive.
	Drops health.Drops
	// Changed is called when a server has been ejected, or with a nil cause when it has returned.
	Changed func(server netstate.DestinationKey, cause error)
	Log     *slog.Logger
}

// Detector ejects servers and lets them return. Only Ejected may be called concurrently with Run.
type Detector struct {
	cfg Config
	ejections
	atAddress, throughVIP *prober

	// The remaining fields belong to Run.
	// completed has the age of each path's latest handshake at the time surveyedAt.
	completed  map[netstate.Path]time.Duration
	surveyedAt time.Time
	trials     trials
	// services caches Config.Services during one poll.
	services              map[netip.AddrPort][]ejection.Service
	busyUntil, nextSurvey time.Time
	reads, surveys        wakeup.Pacer
}

// New returns a Detector.
func New(cfg Config) *Detector {
	d := &Detector{cfg: cfg, trials: trials{}, services: map[netip.AddrPort][]ejection.Service{}}
	d.surveys = wakeup.Pacer{DiscountFirst: true, Steady: true}
	d.atAddress, d.throughVIP = addressProber(cfg.Probe), vipProber(cfg.ProbeVIP)
	return d
}

func (d *Detector) probers() []*prober { return []*prober{d.atAddress, d.throughVIP} }

// Run polls until ctx ends.
func (d *Detector) Run(ctx context.Context) {
	defer d.cfg.Kernel.Close()
	var recheckedAt time.Time
	retryLog := slog.New(logging.WithoutRepeats(d.cfg.Log.Handler()))
	observing, failures := false, 0
	for delay := slowInterval; wakeup.SleepUntilTick(ctx, delay); {
		delay = slowInterval
		clear(d.services)
		// Ejected servers are probed once a second, however often the loop runs. A tick can come slightly less
		// than a second after the last recheck, and without the margin it would be skipped.
		if time.Since(recheckedAt) > slowInterval-busyInterval {
			recheckedAt = time.Now()
			d.forgetTrials()
			d.recheckAll()
		}
		var err error
		shared := d.cfg.SharedPoll != nil && d.cfg.SharedPoll()
		switch {
		case d.cfg.Enabled():
			observing = true
			delay, err = d.poll()
		case shared:
			observing = true
		case observing:
			observing, err = false, d.cfg.Kernel.Stop()
		}
		// A read fails whenever the nftables table has just been replaced. Only failures in a row are therefore
		// worth a warning and a slower pace.
		failures++
		if err == nil {
			failures = 0
		} else if failures > 2 {
			retryLog.Warn("Passive failure detection is unavailable", "error", err)
			delay = retryInterval
		}
	}
	for _, tasks := range slices.Concat(d.atAddress.taskGroups(), d.throughVIP.taskGroups()) {
		_ = tasks.Wait() // No task returns an error.
	}
}

// poll investigates the paths that have waited too long, and returns the time until the next poll.
func (d *Detector) poll() (time.Duration, error) {
	hasTrials := len(d.trials) > 0
	if err := d.survey(); err != nil {
		return slowInterval, err
	}
	// If no server completes handshakes, the clients may be at fault, and nothing can be ejected. An idle node
	// therefore skips the expensive read. Servers on trial are the exception: see canCompare.
	if len(d.completed) == 0 && !hasTrials {
		return slowInterval, nil
	}
	read := d.cfg.Kernel.Waiting
	if hasTrials {
		read = d.cfg.Kernel.AllWaiting
	}
	start := time.Now()
	waiting, err := read()
	if err != nil {
		return slowInterval, err
	}
	pause := max(busyInterval, d.reads.Pause(readBackoff, time.Since(start)).Truncate(busyInterval))
	maps.DeleteFunc(waiting, func(_ netstate.Path, age time.Duration) bool { return age < maxHandshake })
	// A path stays in the kernel's records for seconds, and so appears in many polls. It is investigated only once
	// a second, so that clients cannot cause a flood of probes.
	for _, p := range d.probers() {
		maps.DeleteFunc(p.suspectedAt, func(_ netstate.Path, at time.Time) bool { return start.Sub(at) >= slowInterval })
		for path := range waiting {
			if _, recent := p.suspectedAt[path]; !recent && d.investigate(p, path, waiting) {
				p.suspectedAt[path] = start
			}
		}
	}
	if start.After(d.busyUntil) {
		return slowInterval, nil
	}
	return min(pause, slowInterval), nil
}

// survey finds the paths that have traffic, and verifies that their servers answer probes.
func (d *Detector) survey() (err error) {
	start := time.Now()
	if start.Before(d.nextSurvey) {
		return nil
	}
	if d.completed, err = d.cfg.Kernel.Completed(); err != nil {
		return err
	}
	d.surveyedAt = start
	d.atAddress.expire(start)
	d.throughVIP.expire(start)
	for path, age := range d.completed {
		if age > busyPeriod {
			continue
		}
		d.busyUntil = start.Add(busyPeriod)
		for _, p := range d.probers() {
			if p.noteCompletion(path, start.Add(-age)) {
				d.verify(p, path)
			}
		}
	}
	d.nextSurvey = start.Add(max(slowInterval-busyInterval/2, d.surveys.Pause(readBackoff, time.Since(start))))
	return nil
}

func (d *Detector) servicesTo(to netip.AddrPort) []ejection.Service {
	services, cached := d.services[to]
	if !cached {
		services = d.cfg.Services(to)
		d.services[to] = services
	}
	return services
}

// verify probes the servers of a path that completes handshakes, unless too many probes are running.
func (d *Detector) verify(p *prober, path netstate.Path) {
	var servers []ejection.Server
	for _, service := range d.servicesTo(path.To) {
		servers = append(servers, service.On(path)...)
	}
	if len(servers) == 0 {
		return // A server without a health check result has not failed a probe.
	}
	servers = p.among(servers)
	if len(servers) == 0 {
		p.skip(path)
		return
	}
	p.baselines.TryGo(func() error {
		// The pods of a node share a path, and one of them may be dead. A single answer is enough to show that
		// probes get through.
		p.record(path, slices.ContainsFunc(servers, func(s ejection.Server) bool { return p.probe(s) == nil }))
		return nil
	})
}

// waitingPaths has the paths that have waited too long for a handshake, with the length of each wait.
type waitingPaths = map[netstate.Path]time.Duration

// investigate starts the probes for a waiting path. It returns false if too many are running.
func (d *Detector) investigate(p *prober, path netstate.Path, waiting waitingPaths) bool {
	trust := p.trust(path)
	// This path has served clients while it failed probes, so another failed probe would prove nothing.
	if trust == unreachable {
		return true
	}
	for _, service := range d.servicesTo(path.To) {
		servers := p.among(service.On(path))
		if len(servers) == 0 {
			continue
		}
		control, found := d.control(p, service, waiting)
		for _, server := range servers {
			if !found || !d.hasRoom(service, server) || !d.canCompare(server, d.handshakeAge(control)) {
				continue
			}
			suspect := ejected{Server: server, by: p, trust: trust, suspectedAt: time.Now()}
			if !p.suspects.TryGo(func() error { d.confirm(service, suspect, control); return nil }) {
				return false
			}
		}
	}
	return true
}

// canCompare reports whether a control whose latest handshake has the given age is evidence against a server.
// An idle control normally shows nothing, because the clients may be at fault. But a server on trial has failed before,
// and it may have returned only because the port was idle.
func (d *Detector) canCompare(server ejection.Server, controlAge time.Duration) bool {
	latest, onTrial := d.trials[server.Key]
	if !onTrial {
		return controlAge != idle
	}
	return !latest.undecided(d.surveyedAt.Add(-controlAge))
}

// handshakeAge returns the age of the latest handshake of a server, or idle.
func (d *Detector) handshakeAge(server ejection.Server) time.Duration {
	if age, completes := d.completed[server.Path]; completes {
		return age
	}
	return idle
}

// control returns the server of a service that most recently completed a handshake, among those
// that are not under suspicion and answer probes.
func (d *Detector) control(p *prober, service ejection.Service, waiting waitingPaths) (best ejection.Server, found bool) {
	ejected := d.Ejected(service[0].Key.Service.Key)
	// The pods of a node share a path, and one of them may be dead. A random order finds another.
	for _, i := range rand.Perm(len(service)) {
		server := service[i]
		_, suspected := waiting[server.Path]
		_, out := ejected[server.Key]
		isUsable := !suspected && !out && p.mayReach(server)
		isBetter := !found || d.handshakeAge(server) < d.handshakeAge(best)
		if isUsable && isBetter {
			best, found = server, true
		}
	}
	return best, found
}

// confirm ejects a server if its probe fails and that of the control passes. If both fail, the cause
// is more likely this node, or an overload that an ejection would make worse.
func (d *Detector) confirm(service ejection.Service, server ejected, control ejection.Server) {
	cause := server.by.probe(server.Server)
	droppedHere := errors.Is(cause, errTimedOut) && d.cfg.Drops.Since(server.suspectedAt)
	if cause == nil || droppedHere || errors.Is(cause, health.ErrInconclusive) || server.by.probe(control) != nil {
		return
	}
	server.Ejection = ejection.Ejection{Since: time.Now(), Cause: cause.Error()}
	if d.add(service, server) {
		d.cfg.Log.Warn("Ejected a real server whose new connections fail", "server", server.Key.String(), "probe", cause)
		d.cfg.Changed(server.Key, cause)
	}
}

// Register adds the Detector's metrics, whose names start with a prefix such as "lvs_director".
func (d *Detector) Register(registry prometheus.Registerer, prefix string) {
	registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: prefix, Name: "ejected_servers",
			Help: "Real servers that passive failure detection has taken out of service, counted once per port.",
		}, func() float64 { return float64(len(d.list())) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Namespace: prefix, Name: "ejections_total", Help: "Times that passive failure detection has taken a real server out of service.",
		}, func() float64 { return float64(d.total.Load()) }))
}
