package election

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestLeaseBuilder(t *testing.T) {
	read := version("5", "b", "b1", "7", 0)
	read.Labels = map[string]string{"team": "net"}
	read.Annotations["note"] = "kept"
	read.Annotations[RequestedByAnnotation], read.Annotations[SuccessorAnnotation] = "c", "c"
	read.Spec.LeaseTransitions = new(int32(4))
	acquiredAt := metav1.NewMicroTime(at(-5000))
	read.Spec.AcquireTime = &acquiredAt
	now := metav1.NewMicroTime(at(2000))
	w := leaseBuilder{namespace: "system", name: "pool-0", self: Self{Node: "a", Instance: "a1"}}

	cases := map[string]struct {
		decision Decision
		want     func() *coordinationv1.Lease
	}{
		"acquire sets the holder, epoch and times": {
			decision: Decision{Write: Acquire, Epoch: 8},
			want: func() *coordinationv1.Lease {
				l := read.DeepCopy()
				l.Annotations = map[string]string{"note": "kept", InstanceAnnotation: "a1", EpochAnnotation: "8"}
				l.Spec.HolderIdentity, l.Spec.LeaseDurationSeconds = new("a"), new(int32(3))
				l.Spec.AcquireTime, l.Spec.RenewTime, l.Spec.LeaseTransitions = &now, &now, new(int32(5))
				return l
			},
		},
		"renew sets renewTime": {
			decision: Decision{Write: Renew, Epoch: 7},
			want: func() *coordinationv1.Lease {
				l := read.DeepCopy()
				l.Spec.LeaseDurationSeconds, l.Spec.RenewTime = new(int32(3)), &now
				return l
			},
		},
		"renew clears a request": {
			decision: Decision{Write: Renew, Epoch: 7, ClearRequest: true},
			want: func() *coordinationv1.Lease {
				l := read.DeepCopy()
				delete(l.Annotations, RequestedByAnnotation)
				l.Spec.LeaseDurationSeconds, l.Spec.RenewTime = new(int32(3)), &now
				return l
			},
		},
		"release keeps the epoch": {
			decision: Decision{Write: Release, Epoch: 7},
			want: func() *coordinationv1.Lease {
				l := read.DeepCopy()
				l.Annotations = map[string]string{"note": "kept", EpochAnnotation: "7"}
				l.Spec.HolderIdentity, l.Spec.RenewTime = new(""), &now
				return l
			},
		},
		"release names the successor": {
			decision: Decision{Write: Release, Epoch: 7, Successor: "a"},
			want: func() *coordinationv1.Lease {
				l := read.DeepCopy()
				l.Annotations = map[string]string{"note": "kept", EpochAnnotation: "7", SuccessorAnnotation: "a"}
				l.Spec.HolderIdentity, l.Spec.RenewTime = new(""), &now
				return l
			},
		},
		"request does not renew": {
			decision: Decision{Write: Request, Epoch: 7},
			want: func() *coordinationv1.Lease {
				l := read.DeepCopy()
				l.Annotations[RequestedByAnnotation] = "a"
				return l
			},
		},
		"create ignores the previous Lease": {
			decision: Decision{Write: Create, Epoch: 8},
			want: func() *coordinationv1.Lease {
				return &coordinationv1.Lease{
					Namespace: "system", Name: "pool-0",
					Annotations: map[string]string{InstanceAnnotation: "a1", EpochAnnotation: "8"},
					Spec: coordinationv1.LeaseSpec{
						HolderIdentity: new("a"), LeaseDurationSeconds: new(int32(3)),
						AcquireTime: &now, RenewTime: &now, LeaseTransitions: new(int32(0)),
					},
				}
			},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			before := read.DeepCopy()
			got := w.build(tc.decision, read, at(2000), 2500*time.Millisecond)
			if diff := cmp.Diff(tc.want(), got); diff != "" {
				t.Errorf("build() (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(before, read); diff != "" {
				t.Errorf("build() modified its input:\n%s", diff)
			}
		})
	}
}

func TestEmptyLeaseIsVacant(t *testing.T) {
	if diff := cmp.Diff(leaseRecord{}, recordOf(&coordinationv1.Lease{}), cmp.AllowUnexported(leaseRecord{})); diff != "" {
		t.Errorf("recordOf() (-want +got):\n%s", diff)
	}
}

func FuzzRecordOf(f *testing.F) {
	f.Add("7", "a1", "a", int32(3))
	f.Add("-1", "", "", int32(-1))
	f.Add("9223372036854775807", "x", "y", int32(0))
	f.Add("seven", "", "", int32(2147483647))
	f.Fuzz(func(t *testing.T, epoch, instance, holder string, seconds int32) {
		l := version("1", holder, instance, epoch, 0)
		l.Spec.LeaseDurationSeconds = &seconds
		c := recordOf(l)
		if c.epoch < 0 || c.epoch+1 < c.epoch {
			t.Errorf("epoch %q became %d, which is negative or overflows", epoch, c.epoch)
		}
		b := newTestTracker()
		b.onRead(at(0), at(0), l)
		if d := b.decide(at(0)); !d.NextAt.IsZero() && !d.NextAt.After(at(0)) {
			t.Errorf("next decision at %s", d.NextAt)
		}
	})
}
