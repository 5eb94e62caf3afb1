package virtualserver

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

var addresses = cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})

// fakeProgrammer records the Planner's calls.
type fakeProgrammer struct {
	site     Site
	programs map[netstate.Key]plan.Desired
	removed  []netstate.Key
	adopted  []netstate.Key
	synced   []string
}

func (p *fakeProgrammer) Site() Site { return p.site }
func (p *fakeProgrammer) Program(d plan.Desired) {
	if p.programs == nil {
		p.programs = map[netstate.Key]plan.Desired{}
	}
	p.programs[d.Key] = d
}
func (p *fakeProgrammer) Remove(key netstate.Key) { p.removed = append(p.removed, key) }
func (p *fakeProgrammer) Keys() []netstate.Key    { return p.adopted }
func (p *fakeProgrammer) Synced(pool string)      { p.synced = append(p.synced, pool) }

func (p *fakeProgrammer) programmed() []netstate.Key {
	return slices.SortedFunc(maps.Keys(p.programs), netstate.Key.Compare)
}

func sortedKeys(keys map[netstate.Key]struct{}) []netstate.Key {
	return slices.SortedFunc(maps.Keys(keys), netstate.Key.Compare)
}

func keys(texts ...string) []netstate.Key {
	var all []netstate.Key
	for _, text := range texts {
		all = append(all, netstate.Key{Addr: netip.MustParseAddr(text)})
	}
	return all
}

func siteOfDefault() Site {
	return Site{
		Node: "lb-1", Pool: "default", Interface: "eth0", Source: netip.MustParseAddr("192.168.11.11"),
		Reserved: map[netip.Addr]string{netip.MustParseAddr("192.168.11.1"): "a gateway of node lb-1"},
	}
}

func TestPlannerPlansAllKeysAndSyncs(t *testing.T) {
	other := snapshottest.Server("other", "192.168.11.203")
	other.Spec.DirectorPoolName = "another"
	c := newClient(t, snapshottest.Cluster(
		snapshottest.Server("web", "192.168.11.200"), snapshottest.Server("mail", "192.168.11.201"), other,
		snapshottest.Server("gateway", "192.168.11.1"), snapshottest.Server("node", "192.168.11.3"),
	)...)
	p := &fakeProgrammer{site: siteOfDefault(), adopted: keys("192.168.11.250")}
	planner := &Planner{Live: c, Director: p, Shared: readShared(t, c, 0)}
	if _, err := planner.Reconcile(t.Context(), allKeys); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(keys("192.168.11.200", "192.168.11.201"), p.programmed(), addresses); diff != "" {
		t.Errorf("programmed (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(keys("192.168.11.1", "192.168.11.3", "192.168.11.250"), p.removed, addresses); diff != "" {
		t.Errorf("removed (-want +got):\n%s", diff)
	}
	if !slices.Equal(p.synced, []string{"default"}) {
		t.Errorf("synced = %v", p.synced)
	}
}

func TestPlannerDoesNothingWithoutInput(t *testing.T) {
	broken := errors.New("the cache is broken")
	failing := interceptor.NewClient(newClient(t, snapshottest.Cluster(snapshottest.WithSelector("web", "web", "192.168.11.200"))...), interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, into client.ObjectList, options ...client.ListOption) error {
			if _, pods := into.(*corev1.PodList); pods {
				return broken
			}
			return c.List(ctx, into, options...)
		},
	})
	for name, tc := range map[string]struct {
		reader      client.Reader
		site        Site
		wantErr     error
		wantRequeue bool
	}{
		"unknown node": {reader: newClient(t, snapshottest.Cluster(snapshottest.Server("web", "192.168.11.200"))...)},
		"read error":   {reader: failing, site: siteOfDefault(), wantErr: broken},
		"missing pool": {reader: newClient(t, snapshottest.Server("web", "192.168.11.200")), site: siteOfDefault(), wantRequeue: true},
	} {
		t.Run(name, func(t *testing.T) {
			p := &fakeProgrammer{site: tc.site, adopted: keys("192.168.11.200")}
			result, err := (&Planner{Live: tc.reader, Director: p, Shared: readShared(t, tc.reader, all)}).Reconcile(t.Context(), allKeys)
			if !errors.Is(err, tc.wantErr) || (result.RequeueAfter > 0) != tc.wantRequeue {
				t.Errorf("result %+v, err %v", result, err)
			}
			if len(p.synced)+len(p.removed)+len(p.programs) > 0 {
				t.Errorf("the director got calls: %+v", p)
			}
		})
	}
}

func TestConfirm(t *testing.T) {
	all := snapshottest.Cluster(snapshottest.Server("web", "192.168.11.200"), snapshottest.Server("node", "192.168.11.3"))
	for name, tc := range map[string]struct {
		cached, live []client.Object
		site         Site
		want         []netstate.Key
		wantErr      bool
	}{
		"only accepted VIPs stay":       {cached: all, live: all, site: siteOfDefault(), want: keys("192.168.11.200")},
		"no VirtualServers":             {cached: snapshottest.Cluster(), live: snapshottest.Cluster(), site: siteOfDefault()},
		"a stale cache removes nothing": {cached: snapshottest.Cluster(), live: all, site: siteOfDefault(), want: keys("192.168.11.3", "192.168.11.200")},
		"deleted but still cached":      {cached: all, live: snapshottest.Cluster(), site: siteOfDefault()},
		"missing pool":                  {cached: all[3:], live: all, site: siteOfDefault(), wantErr: true},
		"unknown node":                  {cached: all, live: all, wantErr: true},
	} {
		t.Run(name, func(t *testing.T) {
			planner := &Planner{Live: newClient(t, tc.live...), Director: &fakeProgrammer{site: tc.site}, Shared: readShared(t, newClient(t, tc.cached...), 0)}
			got, err := planner.Confirm(t.Context())
			if (err != nil) != tc.wantErr {
				t.Fatalf("err = %v", err)
			}
			if diff := cmp.Diff(tc.want, sortedKeys(got), addresses, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("confirmed (-want +got):\n%s", diff)
			}
		})
	}
}

func TestGatewaysFollowNetworksOfNode(t *testing.T) {
	objects, gateways := snapshottest.Cluster(), keys("10.0.0.1")
	for _, object := range objects {
		if pool, ok := object.(*v1alpha1.DirectorPool); ok {
			pool.Spec.Gateways = []v1alpha1.Gateway{{Address: "10.0.0.1"}}
		}
	}
	c, p := newClient(t, objects...), &fakeProgrammer{site: siteOfDefault()}
	planner := &Planner{Live: c, Director: p, Shared: readShared(t, c, 0)}
	for want, connected := range []netstate.Networks{nil, {{Link: "eth1", Address: netip.MustParsePrefix("10.0.0.2/24")}}} {
		p.site.Placement = &netstate.Placement{Connected: connected}
		_, planErr := planner.Reconcile(t.Context(), siteKey)
		kept, err := planner.Confirm(t.Context())
		if err := errors.Join(planErr, err); err != nil {
			t.Fatal(err)
		}
		problem := planner.Shared.GatewayProblem(gateways[0].Addr)
		if !slices.Equal(p.programmed(), gateways[:want]) || len(kept) != want || !slices.Equal(p.removed, gateways) || (problem == "") != (want == 1) {
			t.Errorf("on %v: programmed %v, kept %v, removed %v, problem %q", connected, p.programmed(), kept, p.removed, problem)
		}
	}
}
