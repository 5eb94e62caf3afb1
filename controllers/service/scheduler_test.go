package service

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestSchedulerFollowsThePoolUnlessTheUserSetOne(t *testing.T) {
	plain := &v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{Scheduler: "wrr"}}
	withBGP, vs := plain.DeepCopy(), plain.DeepCopy()
	spread(withBGP)
	for i, step := range []struct {
		desired    *v1alpha1.VirtualServer
		user, want v1alpha1.Scheduler
	}{
		{withBGP, "", "mh"}, {plain, "", "wrr"}, {withBGP, "lc", "lc"}, {plain, "mh", "mh"}, {withBGP, "wrr", "mh"}, {withBGP, "wrr", "wrr"},
	} {
		if step.user != "" {
			vs.Spec.Scheduler = step.user
		}
		update(vs, step.desired)
		cached := vs.DeepCopy()
		trimServer(cached)
		if vs.Spec.Scheduler != step.want || update(cached, step.desired) {
			t.Fatalf("step %d: the scheduler is %s, want %s and no further update", i, vs.Spec.Scheduler, step.want)
		}
	}
}
