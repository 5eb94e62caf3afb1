package snapshot

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func TestAddressClaimAppliesToVirtualServerWithoutLabel(t *testing.T) {
	const vip = "192.168.11.200"
	claim := &v1alpha1.AddressClaim{Name: vip, Spec: v1alpha1.AddressClaimSpec{
		Address: vip, DirectorPoolName: "default", Holders: []v1alpha1.AddressHolder{{Namespace: "other", Service: "web"}},
	}}
	c := read(t, all|AddressClaims, snapshottest.Cluster(claim, snapshottest.Server("web", vip))...)
	s, _, err := c.Snapshot(t.Context(), Site{}, "default", keys(vip)[0])
	if err != nil {
		t.Fatal(err)
	}
	if _, rejections := plan.For(s); len(rejections) != 1 || rejections[0].Reason != v1alpha1.ReasonAddressInUse {
		t.Errorf("rejections = %v, want one for AddressInUse", rejections)
	}
	changed := claim.DeepCopy()
	changed.Spec.Holders[0].Ports = []string{"80/TCP"}
	wantAffected(t, c.claimChanged(claim, changed), vip)
}

func TestAcceptanceAffectsOnlyContestedAddresses(t *testing.T) {
	vs, rival := snapshottest.Server("web", "192.168.11.200"), snapshottest.Server("web", "192.168.11.200")
	rival.Namespace = "other"
	c := read(t, all, snapshottest.Cluster(vs)...)
	report := func(status metav1.ConditionStatus) Keys {
		reported := vs.DeepCopy()
		reported.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: status}}
		return c.Set(t.Context(), reported).Keys
	}
	wantAffected(t, report(metav1.ConditionTrue))
	c.Set(t.Context(), rival)
	wantAffected(t, report(metav1.ConditionTrue))
	wantAffected(t, report(metav1.ConditionFalse), "192.168.11.200")
}
