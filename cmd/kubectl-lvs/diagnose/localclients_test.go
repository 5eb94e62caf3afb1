package diagnose

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// podReader lists one pod, which runs on node a.
type podReader struct{ client.Reader }

func (podReader) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	list.(*corev1.PodList).Items = []corev1.Pod{{
		Spec: corev1.PodSpec{NodeName: "a"}, Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "10.1.0.5"}}},
	}}
	return nil
}

// firewalld has such a filter by default. The VirtualServer stays Ready, and clients on other hosts connect.
func TestFilterOfSomeClientsFailsOnlyThose(t *testing.T) {
	local := telemetry.Filter{Message: "drops; allow", Command: "allow", OnlyLocalClients: true}
	uncertain := telemetry.Filter{Message: "drops; allow", Command: "allow", Uncertain: true}
	for name, c := range map[string]struct {
		filter           telemetry.Filter
		filterOn, client string
		want             Status
	}{
		"no client":                 {filter: local, filterOn: "a", want: OK},
		"a remote client":           {filter: local, filterOn: "a", client: "198.51.100.7", want: OK},
		"a filter on the standby":   {filter: local, filterOn: "b", client: "198.51.100.7", want: OK},
		"the director's node":       {filter: local, filterOn: "a", client: "192.0.2.21", want: Failed},
		"a pod on that node":        {filter: local, filterOn: "a", client: "10.1.0.5", want: Failed},
		"a pod on another director": {filter: local, filterOn: "b", client: "10.1.0.5", want: OK},
		"an uncertain filter":       {filter: uncertain, filterOn: "a", client: "198.51.100.7", want: OK},
	} {
		w := newWorld()
		w.Reader = podReader{}
		w.state.Directors[0].Status.Addresses = []string{"192.0.2.21/24"}
		w.probes[c.filterOn].ReversePath = c.filter
		query := Query{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}}
		query.Client, _ = netip.ParseAddr(c.client)
		report, err := Run(t.Context(), w, &w.state, query)
		if err != nil {
			t.Fatal(err)
		}
		steps := report.Paths[0].Steps
		if last := steps[len(steps)-1]; report.Status != c.want || !strings.Contains(strings.Join(last.Observed, " "), c.filter.Message) {
			t.Errorf("%s: the status is %s after %+v, want %s and the filter", name, report.Status, last, c.want)
		}
	}
}

// Get finds no Node, as for a user who may read none.
func (podReader) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return errors.New("forbidden")
}
