package director

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// Metrics are what a director counts of its own work. A nil *Metrics counts
// nothing.
type Metrics struct {
	// programmer counts what is programmed.
	programmer  *programmer.Metrics
	active      *prometheus.GaugeVec
	transitions *prometheus.CounterVec
	virtualIPs  prometheus.Gauge
	answering   prometheus.Gauge
	quorumsLost prometheus.Gauge
	failing     prometheus.Gauge
	claims      prometheus.Counter
	renewed     *prometheus.GaugeVec
	relaying    *prometheus.GaugeVec
	damped      *prometheus.GaugeVec
	shared      prometheus.Gauge
	members     prometheus.Gauge
	cutOff      prometheus.Gauge
	unseenOnes  prometheus.Gauge
	gossip      *prometheus.CounterVec
}

// NewMetrics makes the director's metrics and registers them.
func NewMetrics(registry prometheus.Registerer) *Metrics {
	m := &Metrics{
		programmer: programmer.NewMetrics(registry),
		transitions: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "lvs_director_transitions_total",
			Help: "Changes between active and standby, by reason.",
		}, []string{"reason"}),
		virtualIPs: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "lvs_director_vips",
			Help: "VIPs in the kernel that may be announced.",
		}),
		answering: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "lvs_director_kernel_answers",
			Help: "1 while the kernel itself answers for the VIPs because no peer is there.",
		}),
		quorumsLost: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "lvs_director_quorums_lost",
			Help: "Services, each a VIP with a port, for which too few real servers are up.",
		}),
		failing: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "lvs_director_checks_failing",
			Help: "Health checks by which a real server is down. Equal checks of one server count once.",
		}),
		claims: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "lvs_director_foreign_claims_total",
			Help: "Claims of a VIP heard from another MAC address.",
		}),
	}
	m.ofGroups()
	m.amongPeers()
	registry.MustRegister(m.active, m.transitions, m.virtualIPs, m.answering, m.quorumsLost, m.claims, m.renewed, m.relaying, m.shared)
	registry.MustRegister(m.members, m.gossip, m.cutOff, m.unseenOnes, m.failing, m.damped)
	return m
}

// forProgrammer returns the metrics of what is programmed; nil if nothing is counted.
func (m *Metrics) forProgrammer() *programmer.Metrics {
	if m == nil {
		return nil
	}
	return m.programmer
}

// ofGroups makes the metrics of which there is one a group. Each pool has a group 0.
func (m *Metrics) ofGroups() {
	ofGroup := []string{"pool", "group"}
	m.active = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "lvs_director_active",
		Help: "1 while this director announces the VIPs of the group.",
	}, ofGroup)
	m.renewed = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "lvs_director_lease_renewed_timestamp_seconds",
		Help: "When this director last took or renewed the group's Lease, in Unix time; 0 if it never did.",
	}, ofGroup)
	m.relaying = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "lvs_director_relaying",
		Help: "1 while packets of unknown connections go to the director that had the group before.",
	}, ofGroup)
	m.damped = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "lvs_director_takeover_damped",
		Help: "1 while this director delays takeovers from a live holder because it lost the group's Lease repeatedly.",
	}, ofGroup)
}

// amongPeers makes the metrics of what a director has to do with the others.
func (m *Metrics) amongPeers() {
	m.members = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "lvs_director_gossip_members",
		Help: "Other directors of the pool that are alive by gossip.",
	})
	m.cutOff = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "lvs_director_isolated",
		Help: "1 while nobody on the announcement network answers this director who used to.",
	})
	m.unseenOnes = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "lvs_director_unseen_groups",
		Help: "Groups that another director announces without this one seeing it on the announcement network.",
	})
	m.gossip = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "lvs_director_gossip_events_total",
		Help: "Messages of gossip sent, received and refused, and faults, such as packets in another key.",
	}, []string{"event"})
	m.shared = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "lvs_director_connection_sync",
		Help: "1 while the kernel shares its connections with the other directors.",
	})
}

func (m *Metrics) role(pool, group string, announcing bool, reason string) {
	if m == nil {
		return
	}
	m.active.WithLabelValues(pool, group).Set(number(announcing))
	m.transitions.WithLabelValues(reason).Inc()
}

// groups begins to tell of so many groups of a pool, of none of which the director is
// active, and of no others: alerts would wait for the groups of a pool that is gone.
func (m *Metrics) groups(pool string, count int) {
	if m == nil {
		return
	}
	m.active.Reset()
	m.renewed.Reset()
	m.relaying.Reset()
	m.damped.Reset()
	m.unseenOnes.Set(0)
	for number := range count {
		m.active.WithLabelValues(pool, strconv.Itoa(number)).Set(0)
		m.damped.WithLabelValues(pool, strconv.Itoa(number)).Set(0)
	}
}

func (m *Metrics) damping(pool, group string, damped bool) {
	if m != nil {
		m.damped.WithLabelValues(pool, group).Set(number(damped))
	}
}

func (m *Metrics) heardClaim() {
	if m != nil {
		m.claims.Inc()
	}
}

func (m *Metrics) sharing(running bool) {
	if m != nil {
		m.shared.Set(number(running))
	}
}

func (m *Metrics) serving(vips, quorumsLost, failing int, kernelAnswers bool) {
	if m == nil {
		return
	}
	m.virtualIPs.Set(float64(vips))
	m.quorumsLost.Set(float64(quorumsLost))
	m.failing.Set(float64(failing))
	m.answering.Set(number(kernelAnswers))
}

// lease tells when the Lease was last renewed, zero for never, and whether there
// is a director to relay to.
func (m *Metrics) lease(pool, group string, renewed time.Time, relaying bool) {
	if m == nil {
		return
	}
	seconds := 0.0
	if !renewed.IsZero() {
		seconds = float64(renewed.UnixMilli()) / 1000
	}
	m.renewed.WithLabelValues(pool, group).Set(seconds)
	m.relaying.WithLabelValues(pool, group).Set(number(relaying))
}

// living tells how many peers are alive by gossip.
func (m *Metrics) living(members int) {
	if m != nil {
		m.members.Set(float64(members))
	}
}

func (m *Metrics) isolated(isolated bool) {
	if m == nil {
		return
	}
	m.cutOff.Set(0)
	if isolated {
		m.cutOff.Set(1)
	}
}

// unseen tells of how many groups that others announce nothing is seen.
func (m *Metrics) unseen(groups int) {
	if m != nil {
		m.unseenOnes.Set(float64(groups))
	}
}

func (m *Metrics) gossiped(event gossip.Event) {
	if m != nil {
		m.gossip.WithLabelValues(string(event)).Inc()
	}
}

func number(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
