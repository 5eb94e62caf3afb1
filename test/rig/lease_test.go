//go:build rig

package rig

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// renewsAtRest counts the writes of the Lease while nothing happens. The holder renews a Lease of
// 3 s every second.
func renewsAtRest(t *testing.T, p pool) {
	const period, maxWrites = 20 * time.Second, 24
	previous := p.Lease(t, 0)
	ctx, cancel := context.WithTimeout(t.Context(), period)
	defer cancel()
	watcher, err := p.API.Watch(ctx, &coordinationv1.LeaseList{}, client.InNamespace(previous.Namespace),
		client.MatchingFields{"metadata.name": previous.Name}, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: previous.ResourceVersion}})
	rigtest.Must(t, err)
	defer watcher.Stop()
	writes := 0
	for event := range watcher.ResultChan() {
		lease, isLease := event.Object.(*coordinationv1.Lease)
		if !isLease || event.Type != watch.Modified {
			break
		}
		writes++
		if err := checkRenewal(previous, lease); err != nil {
			t.Errorf("a write of the Lease is not a renewal: %v", err)
		}
		previous = lease
	}
	if ctx.Err() == nil {
		t.Fatal("the watch of the Lease ended early")
	}
	if writes > maxWrites || writes < maxWrites/2 {
		t.Errorf("the Lease was written %d times in %s, want about once a second and at most %d times", writes, period, maxWrites)
	}
}

// checkRenewal returns an error unless only renewTime has advanced. All directors use the same
// field manager, so the content of a write is the only way to tell that the holder made it.
func checkRenewal(before, after *coordinationv1.Lease) error {
	if before.Spec.RenewTime == nil || !before.Spec.RenewTime.Before(after.Spec.RenewTime) {
		return fmt.Errorf("renewTime went from %v to %v", before.Spec.RenewTime, after.Spec.RenewTime)
	}
	rest := func(lease *coordinationv1.Lease) []any {
		spec := lease.Spec.DeepCopy()
		spec.RenewTime = nil
		fields := []any{spec, lease.Annotations}
		for _, entry := range lease.ManagedFields {
			fields = append(fields, entry.Manager, entry.Operation)
		}
		return fields
	}
	if diff := cmp.Diff(rest(before), rest(after)); diff != "" {
		return errors.New(diff)
	}
	return nil
}

func TestCheckRenewal(t *testing.T) {
	at := metav1.NewMicroTime(time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC))
	before := &coordinationv1.Lease{
		Annotations: map[string]string{"epoch": "1"}, ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "director"}},
		Spec: coordinationv1.LeaseSpec{HolderIdentity: new("a"), RenewTime: &at},
	}
	for name, tc := range map[string]struct {
		change  func(*coordinationv1.Lease)
		renewal bool
	}{
		"renewal":          {func(*coordinationv1.Lease) {}, true},
		"another holder":   {func(l *coordinationv1.Lease) { l.Spec.HolderIdentity = new("b") }, false},
		"handover request": {func(l *coordinationv1.Lease) { l.Annotations["requested-by"] = "b" }, false},
		"no change":        {func(l *coordinationv1.Lease) { l.Spec.RenewTime = &at }, false},
		"another manager":  {func(l *coordinationv1.Lease) { l.ManagedFields[0].Manager = "kubectl" }, false},
	} {
		after := before.DeepCopy()
		after.Spec.RenewTime = new(metav1.NewMicroTime(at.Add(time.Second)))
		tc.change(after)
		if err := checkRenewal(before, after); (err == nil) != tc.renewal {
			t.Errorf("%s: checkRenewal() = %v, want renewal = %t", name, err, tc.renewal)
		}
	}
}
