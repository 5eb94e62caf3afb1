package snapshot

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func indexOf(servers ...*v1alpha1.VirtualServer) *ServerIndex {
	x := newServerIndex()
	for _, vs := range servers {
		x.update(Keys{}, vs, true)
	}
	return x
}

func TestServerIndexKeepsPoolsApart(t *testing.T) {
	other := snapshottest.Server("other", "192.0.2.1", "192.0.2.9")
	other.Spec.DirectorPoolName = "another"
	x := indexOf(snapshottest.Server("web", "192.0.2.1", "192.0.2.2"), snapshottest.Server("mail", "192.0.2.3"), other)

	vips := x.VIPs("default")
	slices.SortFunc(vips, netstate.Key.Compare)
	if diff := cmp.Diff(keys("192.0.2.1", "192.0.2.2", "192.0.2.3"), vips, addresses); diff != "" {
		t.Errorf("VIPs (-want +got):\n%s", diff)
	}
	reserved := []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.9")}
	if diff := cmp.Diff(keys("192.0.2.1", "192.0.2.2"), x.AffectedVIPs("default", reserved), addresses); diff != "" {
		t.Errorf("AffectedVIPs (-want +got):\n%s", diff)
	}
	got := fmt.Sprint(x.WithVIP("default", vips[0]), x.Names(func(pool string) bool { return pool == "another" }), len(x.Names(nil)))
	if want := "[shop/web] [shop/other] 3"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestServerIndexDropsOldReferences(t *testing.T) {
	before, after := snapshottest.WithService("web", "old", "192.0.2.1"), snapshottest.WithService("web", "new", "192.0.2.2")
	after.Generation++
	selector, static := snapshottest.WithSelector("pods", "web", "192.0.2.3"), snapshottest.Server("static", "192.0.2.3")
	x := indexOf(before, selector, static, after)
	for service, want := range map[string][]string{"old": nil, "new": {"192.0.2.2"}} {
		got := Keys{}
		x.addForService(got, types.NamespacedName{Namespace: "shop", Name: service})
		wantAffected(t, got, want...)
	}
	for _, vs := range []*v1alpha1.VirtualServer{selector, after, static} {
		x.update(Keys{}, vs, false)
	}
	if left := x.Len() + len(x.byVIP) + len(x.byRealServer) + len(x.byService) + len(x.byNamespace) + len(x.withSelector); left != 0 {
		t.Errorf("%d index entries are left after all VirtualServers were deleted", left)
	}
}
