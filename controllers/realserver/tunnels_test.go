package realserver

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// senderRecorder is a TunnelEnd that keeps the last list of directors.
type senderRecorder struct{ directors []netip.Addr }

func (r *senderRecorder) Prepare(_ context.Context, _, directors []netip.Addr) (map[netip.Addr]uint16, error) {
	r.directors = directors
	return nil, nil
}

func TestTunnelsFollowTheAddressesOfDirectors(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	first := slimDirector(&v1alpha1.Director{ObjectMeta: metav1.ObjectMeta{Name: "first"}, Status: v1alpha1.DirectorStatus{
		Address: "192.0.2.2", IPv6Address: "fe80::2", Addresses: []string{"10.0.0.2/24", "192.0.2.2/24", "2001:db8::2/64"},
	}})
	api, end, now := fake.NewClientBuilder().WithScheme(scheme).WithObjects(first).Build(), &senderRecorder{}, time.Now()
	tunnels := &DirectorTunnels{End: end, Client: api, Now: func() time.Time { return now }}
	expect := func(when string, change error, want string) {
		t.Helper()
		if change != nil {
			t.Fatal(change)
		}
		if _, err := tunnels.Prepare(t.Context(), []netip.Addr{netip.MustParseAddr("192.0.2.100")}); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(end.directors); got != want {
			t.Errorf("%s: the senders are %s, want %s", when, got, want)
		}
	}
	expect("at the start", nil, "[10.0.0.2 192.0.2.2 2001:db8::2]")
	second := &v1alpha1.Director{ObjectMeta: metav1.ObjectMeta{Name: "second"}, Status: v1alpha1.DirectorStatus{Address: "192.0.2.3"}}
	expect("a director joins", api.Create(t.Context(), second), "[10.0.0.2 192.0.2.2 192.0.2.3 2001:db8::2]")
	expect("a director is deleted", api.Delete(t.Context(), first), "[10.0.0.2 192.0.2.2 192.0.2.3 2001:db8::2]")
	now = now.Add(directorGracePeriod + time.Second)
	expect("after the grace period", nil, "[192.0.2.3]")
}
