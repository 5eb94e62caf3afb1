package gossip

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// Service identifies an IPVS service.
type Service struct {
	VIP netip.Addr
	// Protocol is the IANA protocol number.
	Protocol uint8
	Port     uint16
	// Marked means that the service is identified by a firewall mark.
	Marked bool
}

func (s Service) compare(t Service) int {
	return cmp.Or(s.VIP.Compare(t.VIP), cmp.Compare(s.Protocol, t.Protocol), cmp.Compare(s.Port, t.Port), cmp.Compare(packFlags(s.Marked), packFlags(t.Marked)))
}

// HealthReport lists the real servers of a service to which the sender gives no new connections.
type HealthReport struct {
	Service Service
	// Servers is a hash of the ordered server list. Down only applies to a receiver with the same
	// hash.
	Servers uint64
	// Down is a bitmap with one bit per server, starting at the lowest bit of the first byte.
	// Trailing zero bytes are omitted.
	Down string
	// Pods and PodsDown are the same for the pods that are reached through their nodes;
	// Servers and Down count only these nodes. Pods is zero if the sender lists no pods.
	// Down and PodsDown together have at most MaxServers bits.
	Pods     uint64
	PodsDown string
	// Table is a hash of the destinations and weights in the sender's kernel.
	Table uint32
}

// ReceivedReport is a HealthReport with the time at which it last arrived.
type ReceivedReport struct {
	HealthReport
	At time.Time
}

const (
	// ReportTTL is how long a received report is valid. It tolerates three lost rounds.
	ReportTTL = 10 * time.Second
	// MaxServices is the maximum number of reports per director.
	MaxServices = 4096
	// MaxServers is the maximum number of servers per report.
	MaxServers = 4096
	// roundInterval is how often all reports are resent.
	roundInterval = 2 * time.Second
	// maxTickBytes is the approximate size limit for the reports of one tick.
	maxTickBytes = 16 << 10
)

// healthSender schedules this director's health reports. It has no clock or lock.
type healthSender struct {
	// list is sorted by service.
	list []HealthReport
	// pending counts how many more times each changed report is sent ahead of the round.
	pending map[Service]int
	// next is the index at which the current round continues.
	next       int
	roundStart time.Time
}

// set replaces the reports, and returns whether any is new or changed. It drops invalid reports and
// those beyond MaxServices.
func (s *healthSender) set(list []HealthReport) (changed bool) {
	list = slices.DeleteFunc(slices.Clone(list), func(v HealthReport) bool { return v.validate() != nil })
	slices.SortFunc(list, func(a, b HealthReport) int { return a.Service.compare(b.Service) })
	list = slices.CompactFunc(list, func(a, b HealthReport) bool { return a.Service == b.Service })
	list = list[:min(len(list), MaxServices)]
	before := map[Service]HealthReport{}
	for _, v := range s.list {
		before[v.Service] = v
	}
	pending := map[Service]int{}
	for _, v := range list {
		if old, found := before[v.Service]; !found || old != v {
			pending[v.Service] = repeats + 1
			changed = true
		} else if left := s.pending[v.Service]; left > 0 {
			pending[v.Service] = left
		}
	}
	// A round in progress continues at about the same position.
	s.next = min(s.next, len(list))
	if len(s.list) == 0 {
		s.next = len(list)
	}
	s.list, s.pending = list, pending
	return changed
}

// restartRound lets the next round start at once, for a new member.
func (s *healthSender) restartRound() { s.roundStart = time.Time{} }

// due returns the reports for one tick: changed ones first, then the next part of the round.
func (s *healthSender) due(now time.Time) []HealthReport {
	var reports []HealthReport
	size := 0
	full := func(v HealthReport) bool {
		if size > 0 && size+v.size() > maxTickBytes {
			return true
		}
		size += v.size()
		reports = append(reports, v)
		return false
	}
	if len(s.pending) > 0 {
		for _, v := range s.list {
			if s.pending[v.Service] == 0 {
				continue
			}
			if full(v) {
				return reports
			}
			s.pending[v.Service]--
			if s.pending[v.Service] == 0 {
				delete(s.pending, v.Service)
			}
		}
	}
	if s.next >= len(s.list) && now.Sub(s.roundStart) >= roundInterval {
		s.next, s.roundStart = 0, now
	}
	for s.next < len(s.list) && !full(s.list[s.next]) {
		s.next++
	}
	return reports
}

// healthCache holds the reports received from one member.
type healthCache map[Service]cachedReport

// cachedReport is a report with the sequence number of its message.
type cachedReport struct {
	ReceivedReport
	started int64
	number  uint64
}

// outdated reports whether the message is older than the cached report.
func (s cachedReport) outdated(m healthMessage, now time.Time) bool {
	older := cmp.Or(cmp.Compare(m.Started, s.started), cmp.Compare(m.Number, s.number)) < 0
	return older && now.Sub(s.At) < clockResetTimeout
}

// applyHealth stores a member's reports, and returns whether any is new or changed.
func (t *memberTable) applyHealth(m healthMessage, now time.Time) (changed bool) {
	r := t.ensure(m.Node)
	if r == nil {
		return false
	}
	if r.health == nil {
		r.health = healthCache{}
	}
	for _, v := range m.Reports {
		before, found := r.health[v.Service]
		if found && before.outdated(m, now) {
			continue
		}
		if !found && len(r.health) >= MaxServices {
			r.health.expire(now)
			if len(r.health) >= MaxServices {
				continue
			}
		}
		changed = changed || before.HealthReport != v || now.Sub(before.At) > ReportTTL
		r.health[v.Service] = cachedReport{ReceivedReport{v, now}, m.Started, m.Number}
	}
	return changed
}

// expire drops reports that are older than ReportTTL.
func (t healthCache) expire(now time.Time) {
	maps.DeleteFunc(t, func(_ Service, s cachedReport) bool { return now.Sub(s.At) > ReportTTL })
}

// healthReports returns a member's unexpired reports.
func (t *memberTable) healthReports(node string, now time.Time) map[Service]ReceivedReport {
	r := t.records[node]
	if r == nil {
		return nil
	}
	r.health.expire(now)
	all := make(map[Service]ReceivedReport, len(r.health))
	for service, s := range r.health {
		all[service] = s.ReceivedReport
	}
	return all
}

// PublishHealth sets this director's health reports. Changes are sent at once, and all reports
// every 2 s. It does not block.
func (g *Gossip) PublishHealth(list []HealthReport) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.health.set(list) {
		g.sending.urgent = true
		g.cfg.Wake.Notify()
	}
}

// HealthReports returns the reports that a member has sent within ReportTTL. Config.Changed is
// called when they change.
func (g *Gossip) HealthReports(node string) map[Service]ReceivedReport {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.members.healthReports(node, g.cfg.Now())
}

// dueHealth returns the health messages that are due. g.mu must be held.
func (g *Gossip) dueHealth(now time.Time) [][]byte {
	messages, err := encodeHealth(healthMessage{
		Node: g.cfg.Node, Started: g.started, Number: g.number + 1, Reports: g.health.due(now),
	})
	if err != nil {
		g.warnings.warn("Failed to encode this director's health reports", "error", err)
	}
	g.number += uint64(len(messages))
	return messages
}
