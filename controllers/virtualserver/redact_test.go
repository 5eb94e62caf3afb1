package virtualserver

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// quotingDirector fails every health check with an error that quotes the reply.
type quotingDirector struct{ activeDirector }

func (*quotingDirector) Report(health.Probe) health.Report {
	return health.Report{Status: health.Down, LastError: `its body lacks "x"; it begins "secret"`, RedactedError: `its body lacks "x"`}
}

func TestStatusOmitsRepliesOfNodes(t *testing.T) {
	const vip, node, host = "192.168.11.200", "192.168.11.77", "192.168.11.78"
	for routed, quoted := range map[v1alpha1.IPAddress]bool{host: true, node: false, "192.168.11.201": false} {
		vs := snapshottest.Server("web", vip)
		vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{
			Type: v1alpha1.HealthCheckHTTP, Port: 10249, HTTP: &v1alpha1.HTTPCheck{Endpoint: &v1alpha1.HTTPEndpoint{Address: routed}},
		}}
		shared := readShared(t, newClient(t, snapshottest.Cluster(vs, snapshottest.Server("other", "192.168.11.201"), &corev1.Node{
			Name:   "worker",
			Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: node}}},
		})...), 0)
		planning := &fakeProgrammer{site: siteOfDefault()}
		if _, err := (&Planner{Director: planning, Shared: shared}).Reconcile(t.Context(), allKeys); err != nil {
			t.Fatal(err)
		}
		director := &quotingDirector{activeDirector{term: 1, desired: planning.programs[netstate.Key{Addr: netip.MustParseAddr(vip)}]}}
		outcome, _ := (&Reporter{Director: director, Shared: shared, Now: time.Now}).outcome(vs)
		reason := conditions.VirtualServer(outcome).RealServers[0].Reason
		if !strings.Contains(reason, "its body lacks") || strings.Contains(reason, "secret") != quoted {
			t.Errorf("a check of %s is reported as: %s", routed, reason)
		}
	}
}
