package flows

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// auditInterval is the least time between two audits. They find the entries that packets have created during a
	// change of the rules. It is below the minute after which an idle agent reconciles.
	auditInterval = 50 * time.Second
	// auditPause multiplies the duration of an audit to get the time until the next.
	auditPause = 200
)

// Table is implemented by conntrack.Table.
type Table interface {
	Delete(filter conntrack.Filter, match func(conntrack.Flow) bool) error
}

// Inherited describes the nftables table of an earlier process.
type Inherited struct {
	// Sources are the VIPs of egress.
	VIPs, Sources map[netip.Addr]bool
	// Ports may have diverted flows.
	Ports []netstate.ServiceKey
}

// Reconciler deletes stale flows in the background. A dump takes seconds on a busy node, and must not delay the next
// change of the rules. It is safe for concurrent use.
type Reconciler struct {
	table   Table
	changed func()

	mu      sync.Mutex
	desired *desired
	// usedPods are the listed pods to which this process or its predecessor may have forwarded. It is nil before the first Expect.
	usedPods   map[netip.Addr]bool
	diversions diversions
	pods       podConnections
	// expected are the flows to read once the rules have changed, and due those to read now.
	expected, due filters
	running       bool
	auditAt       time.Time
	audits        wakeup.Pacer
	failure       error
	elapsed       time.Duration
}

// NewReconciler returns a Reconciler that calls changed when a result of Diverted or ConnectionsOf has changed. changed
// must not block.
func NewReconciler(table Table, from Inherited, changed func()) *Reconciler {
	r := &Reconciler{table: table, changed: changed, diversions: diversions{}, pods: podConnections{}, auditAt: time.Now()}
	r.audits.DiscountFirst = true
	r.desired = &desired{inherited: from.VIPs, sources: map[netip.Addr]bool{}}
	maps.Copy(r.desired.sources, from.Sources)
	for _, port := range from.Ports {
		r.diversions.add(conntrack.Flow{Protocol: port.Protocol, Destination: netip.AddrPortFrom(port.Key.Addr, port.Port)})
	}
	if len(from.VIPs) > 0 {
		r.expected.add(conntrack.Filter{DNAT: true})
	}
	if len(from.Sources) > 0 {
		r.expected.add(conntrack.Filter{SNAT: true})
	}
	return r
}

// Expect sets the desired state, and returns its netstate.LastHop.Retained. Call it before the rules change: a running
// dump must know a new pod before its first flow. rewritten means that the rules may have been missing.
func (r *Reconciler) Expect(hop netstate.LastHop, rewritten bool) (retained map[netstate.ServiceKey]netstate.Present) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recordPods(hop)
	next := desiredOf(hop, r.usedPods)
	next.inherited = r.desired.inherited
	next.sources = r.desired.sources
	for vip := range hop.Egress.Sources {
		next.sources[vip] = true
	}
	retained = r.diversions.apply(next, &r.expected)
	r.expected.addChanges(r.desired, next)
	if rewritten {
		r.expected.addAudit(next)
	}
	r.pods.dropOutdated(next.egress)
	r.desired = next
	return retained
}

// recordPods forgets an address once no service lists it, because a new pod may get it.
func (r *Reconciler) recordPods(hop netstate.LastHop) {
	used, isFirst := map[netip.Addr]bool{}, r.usedPods == nil
	for _, backends := range hop.Services {
		for _, pod := range backends.Pods {
			used[pod.Addr] = true
		}
		for _, pod := range slices.Concat(backends.Failed, backends.Unused) {
			// A pod that has never been in the rules has no flows from them. A new process cannot know which pods
			// its predecessor used, so it assumes all of them.
			if isFirst || r.usedPods[pod] {
				used[pod] = true
			}
		}
	}
	r.usedPods = used
}

// Reconcile starts the dumps that are needed, and returns the failure of an earlier one. Call it after the rules have changed.
func (r *Reconciler) Reconcile() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	// The kernel walks its whole table for each dump, even with a filter. Apart from the audit, a dump therefore
	// runs only after a change that can make a flow stale.
	audit := !r.running && !time.Now().Before(r.auditAt)
	if audit {
		r.expected.addAudit(r.desired)
		for f := range r.diversions {
			r.expected.add(translatedFlowsOf(f))
		}
	}
	for _, filter := range r.expected {
		r.due.add(filter)
	}
	r.expected = nil
	if len(r.due) > 0 && !r.running {
		r.running = true
		go r.run(audit)
	}
	r.forgetFormerVIPs()
	failure := r.failure
	r.failure = nil
	if failure != nil {
		return fmt.Errorf("deleting stale conntrack entries: %w", failure)
	}
	return nil
}

func (r *Reconciler) run(audit bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	start := time.Now()
	for len(r.due) > 0 {
		filter := r.due[0]
		r.due = r.due[1:]
		if err := r.clean(filter); err != nil {
			r.failure = err
			r.expected.add(filter)
		}
	}
	if audit {
		r.auditAt = time.Now().Add(max(auditInterval, r.audits.Pause(auditPause, time.Since(start))))
	}
	r.running = false
	r.forgetFormerVIPs()
}

// forgetFormerVIPs waits until no dump is left that must delete their flows. Another program may use such an address next.
func (r *Reconciler) forgetFormerVIPs() {
	if r.running || len(r.expected) > 0 {
		return
	}
	r.desired.inherited = nil
	if egress := r.desired.egress; !egress.Incomplete {
		maps.DeleteFunc(r.desired.sources, func(vip netip.Addr, _ bool) bool {
			_, current := egress.Sources[vip]
			return !current
		})
	}
}

// clean deletes the stale flows that a filter selects, and records the others. The caller holds r.mu.
func (r *Reconciler) clean(filter conntrack.Filter) error {
	diverted, pods := diversions{}, coveredBy(filter, r.desired.egress)
	err := r.delete(filter, func(f conntrack.Flow) bool {
		if r.desired.classify(f, false).action == remove {
			return true
		}
		if r.desired.wasDiverted(f) {
			diverted.add(f)
		}
		pods.add(r.desired, f)
		return false
	})
	if err != nil {
		return err
	}
	podsChanged := r.pods.update(pods)
	if r.diversions.replace(filter, diverted) || podsChanged {
		r.changed()
	}
	return nil
}

// delete releases r.mu, except while it calls match.
func (r *Reconciler) delete(filter conntrack.Filter, match func(conntrack.Flow) bool) error {
	start := time.Now()
	r.mu.Unlock()
	err := r.table.Delete(filter, func(f conntrack.Flow) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return match(f)
	})
	r.mu.Lock()
	r.elapsed += time.Since(start)
	return err
}

// Packet identifies a packet that a director has sent to this node.
type Packet struct {
	Protocol            netstate.Protocol
	Source, Destination netip.AddrPort
}

// DeleteReturned deletes the flows that have kept some packets from reaching a pod, and waits for that.
func (r *Reconciler) DeleteReturned(packets map[Packet]bool) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var needed filters
	for p := range packets {
		if r.desired.serviceAt(p.Protocol, p.Destination).hasTargets() {
			needed.addBothWays(conntrack.Filter{Addr: p.Destination.Addr(), Port: p.Destination.Port(), Protocol: p.Protocol})
		}
	}
	for _, filter := range needed {
		err = errors.Join(err, r.delete(filter, func(f conntrack.Flow) bool {
			returned := packets[Packet{f.Protocol, f.Client, f.Destination}] || packets[Packet{f.Protocol, f.Destination, f.Source}]
			return returned && r.desired.classify(f, true).action == remove
		}))
	}
	return err
}

// Diverted returns the ports that have flows from an earlier diversion. Expect needs netstate.LastHop.Remote for them.
func (r *Reconciler) Diverted() (ports []netstate.ServiceKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for f := range r.diversions {
		ports = append(ports, keyOf(f.Protocol, f.Destination))
	}
	return ports
}

// Running reports whether stale flows are still being deleted.
func (r *Reconciler) Running() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.running
}

// Elapsed returns the duration of all dumps so far.
func (r *Reconciler) Elapsed() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.elapsed
}
