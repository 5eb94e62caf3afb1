package election

import (
	"fmt"
	"math"
	"strconv"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Annotations that the election adds to a Lease.
const (
	// InstanceAnnotation is the UID of the holder's pod. A new pod on the same node acquires the
	// Lease in a new epoch. A container that restarts in the same pod renews it and keeps the
	// epoch.
	InstanceAnnotation = "lvs-operator.io/instance"
	// EpochAnnotation counts acquisitions. Unlike leaseTransitions, it survives a deletion.
	EpochAnnotation = "lvs-operator.io/epoch"
	// SuccessorAnnotation is the node for which the holder released the Lease.
	SuccessorAnnotation = "lvs-operator.io/successor"
	// RequestedByAnnotation is the node that requests the Lease. The holder removes obsolete
	// requests.
	RequestedByAnnotation = "lvs-operator.io/requested-by"
	// RoutersLostAnnotation is the holder's epoch while no router replies to it, and gossip does not reach a
	// candidate. The epoch limits it to one holder.
	RoutersLostAnnotation = "lvs-operator.io/routers-lost"
)

// maxEpoch caps epochs from outside, so that a huge value cannot overflow the counter.
const maxEpoch = math.MaxInt64 / 2

// LeaseName returns the name of the Lease of a group of a DirectorPool.
func LeaseName(pool string, group int) string {
	return fmt.Sprintf("%s-%d", pool, group)
}

// leaseRecord holds the fields of a Lease whose change counts as a renewal or a new holder.
type leaseRecord struct {
	holder, instance, successor string
	epoch                       int64
	duration                    time.Duration
	// renewed is renewTime in microseconds of Unix time.
	renewed int64
}

// recordOf parses a Lease. An invalid epoch counts as 0, and the next acquisition repairs it.
func recordOf(object *coordinationv1.Lease) leaseRecord {
	c := leaseRecord{instance: object.Annotations[InstanceAnnotation], successor: object.Annotations[SuccessorAnnotation]}
	if object.Spec.HolderIdentity != nil {
		c.holder = *object.Spec.HolderIdentity
	}
	if epoch, err := strconv.ParseInt(object.Annotations[EpochAnnotation], 10, 64); err == nil {
		c.epoch = min(max(epoch, 0), maxEpoch)
	}
	if object.Spec.LeaseDurationSeconds != nil {
		c.duration = time.Duration(*object.Spec.LeaseDurationSeconds) * time.Second
	}
	if object.Spec.RenewTime != nil {
		c.renewed = object.Spec.RenewTime.UnixMicro()
	}
	return c
}

// leaseBuilder builds the Lease objects that a director writes.
type leaseBuilder struct {
	namespace, name string
	self            Self
}

// build applies the decision's write to a copy of the Lease that was last read, which preserves
// its labels, annotations and resourceVersion.
func (b leaseBuilder) build(d Decision, read *coordinationv1.Lease, now time.Time, duration time.Duration) *coordinationv1.Lease {
	object := &coordinationv1.Lease{Namespace: b.namespace, Name: b.name}
	if d.Write != Create {
		object = read.DeepCopy()
	}
	if object.Annotations == nil {
		object.Annotations = map[string]string{}
	}
	if d.Write == Request {
		// A request must not look like a renewal.
		object.Annotations[RequestedByAnnotation] = b.self.Node
		return object
	}
	stamp := metav1.NewMicroTime(now)
	object.Spec.RenewTime = &stamp
	delete(object.Annotations, RoutersLostAnnotation)
	switch d.Write {
	case Create, Acquire:
		object.Spec.HolderIdentity, object.Spec.AcquireTime = &b.self.Node, &stamp
		object.Spec.LeaseDurationSeconds = seconds(duration)
		object.Spec.LeaseTransitions = transitions(read, d.Write)
		delete(object.Annotations, RequestedByAnnotation)
		delete(object.Annotations, SuccessorAnnotation)
		object.Annotations[InstanceAnnotation] = b.self.Instance
		object.Annotations[EpochAnnotation] = strconv.FormatInt(d.Epoch, 10)
	case Renew:
		object.Spec.LeaseDurationSeconds = seconds(duration)
		if d.RoutersLost {
			object.Annotations[RoutersLostAnnotation] = object.Annotations[EpochAnnotation]
		}
		if d.ClearRequest {
			delete(object.Annotations, RequestedByAnnotation)
		}
	case Release:
		object.Spec.HolderIdentity = new("")
		delete(object.Annotations, InstanceAnnotation)
		delete(object.Annotations, RequestedByAnnotation)
		delete(object.Annotations, SuccessorAnnotation)
		if d.Successor != "" {
			object.Annotations[SuccessorAnnotation] = d.Successor
		}
	case None, Request:
	}
	return object
}

// transitions counts the acquisitions after the first, as client-go's leader election does.
func transitions(read *coordinationv1.Lease, write Write) *int32 {
	count := int32(0)
	if write == Acquire && read.Spec.LeaseTransitions != nil {
		count = max(*read.Spec.LeaseTransitions, 0)
	}
	if write == Acquire {
		count++
	}
	return &count
}

func seconds(d time.Duration) *int32 {
	return new(int32(math.Ceil(d.Seconds())))
}
