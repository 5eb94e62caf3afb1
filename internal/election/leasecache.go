package election

import (
	"strconv"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"
)

// Lease is this director's last observation of the group's coordinationv1.Lease.
type Lease struct {
	// Known is false until the first response. The other fields are meaningless until then.
	Known bool
	// Stale means that a write conflicted or failed, so the Lease must be read before the next one.
	Stale  bool
	Exists bool
	// Holder and Instance are the holder's node and pod UID. Holder is empty for a vacant Lease.
	Holder, Instance string
	Epoch            int64
	// Duration is the lease duration that the holder wrote, or zero.
	Duration time.Duration
	// Successor and RequestedBy are the values of SuccessorAnnotation and RequestedByAnnotation.
	Successor, RequestedBy string
	// RoutersLost is true if RoutersLostAnnotation applies to this holder.
	RoutersLost bool
	// ChangedAt is when this director saw the last renewal or change of holder. It is by the local
	// clock, since clocks of different nodes are never compared.
	ChangedAt time.Time
	// AbsentSince is when this director first saw that the Lease does not exist.
	AbsentSince time.Time
}

func (l Lease) present() bool { return l.Known && l.Exists }

func (l Lease) heldBy(s Self) bool {
	return l.present() && l.Holder == s.Node && l.Instance == s.Instance
}

func (l Lease) namesOther(node string) bool { return l.Holder != "" && l.Holder != node }

// durationOr returns the duration that the holder wrote, or else the pool's setting.
func (l Lease) durationOr(setting time.Duration) time.Duration {
	if l.Duration <= 0 {
		return setting
	}
	return l.Duration
}

// minDuration returns the duration that paces the holder's renewals. It is the Lease's if the
// pool's setting has grown, because the holder may not have seen that yet.
func (l Lease) minDuration(setting time.Duration) time.Duration {
	return min(setting, l.durationOr(setting))
}

// leaseCache keeps the newest version of the Lease. Responses and watch events arrive in any order.
type leaseCache struct {
	lease Lease
	// object is the base of the next write. It outlives a deletion, to identify late events.
	object *coordinationv1.Lease
	// asOf is when object was known to be current. A GET that was sent earlier may be outdated.
	asOf time.Time
	// staleSince is when a write last conflicted or failed.
	staleSince time.Time
}

func (c *leaseCache) markStale(now time.Time) { c.lease.Stale, c.staleSince = true, now }

// acceptRead reports whether to store the result of a GET, which is nil for a missing Lease. GETs
// are linearizable, so one that was sent after asOf counts even if its resourceVersion is lower,
// as after an etcd restore.
func (c *leaseCache) acceptRead(sentAt time.Time, object *coordinationv1.Lease) bool {
	if !sentAt.Before(c.staleSince) {
		c.lease.Stale = false
	}
	if sentAt.Before(c.asOf) && (object == nil || !c.olderThan(object)) {
		return false
	}
	c.asOf = sentAt
	return true
}

// olderThan reports whether object is newer than the cache. If the versions cannot be compared,
// the one that arrived last wins.
func (c *leaseCache) olderThan(object *coordinationv1.Lease) bool {
	if c.object == nil {
		return true
	}
	order, err := resourceversion.CompareResourceVersion(object.ResourceVersion, c.object.ResourceVersion)
	return err != nil || order > 0
}

// store caches an existing Lease. An edit of unrelated fields does not count as a renewal.
func (c *leaseCache) store(now time.Time, object *coordinationv1.Lease) {
	r, changedAt := recordOf(object), now
	if c.lease.Exists && r == recordOf(c.object) {
		changedAt = c.lease.ChangedAt
	}
	c.object = object
	c.lease = Lease{
		Known: true, Stale: c.lease.Stale, Exists: true, ChangedAt: changedAt,
		Holder: r.holder, Instance: r.instance, Epoch: r.epoch, Duration: r.duration, Successor: r.successor,
		RequestedBy: object.Annotations[RequestedByAnnotation],
		RoutersLost: object.Annotations[RoutersLostAnnotation] == strconv.FormatInt(r.epoch, 10),
	}
}

// storeAbsent notes that the Lease does not exist, and reports whether that is a change.
func (c *leaseCache) storeAbsent(now time.Time) bool {
	if c.lease.Known && !c.lease.Exists {
		return false
	}
	c.lease = Lease{Known: true, Stale: c.lease.Stale, AbsentSince: now}
	return true
}
