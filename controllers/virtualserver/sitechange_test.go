package virtualserver

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// plannedSite is a Planner that has planned the VirtualServers web and mail, which have different real servers.
// The VirtualServer lost names a pool that does not exist.
type plannedSite struct {
	*Planner
	director *fakeProgrammer
	// statuses are the VirtualServers that were passed to the Reporter.
	statuses []string
}

const webVIP, mailVIP = "192.168.11.200", "192.168.11.201"

var mailServer = netip.MustParseAddr("192.168.11.138")

func newPlannedSite(t *testing.T) *plannedSite {
	t.Helper()
	mail, lost := snapshottest.Server("mail", mailVIP), snapshottest.Server("lost", "192.168.11.202")
	mail.Spec.RealServers[0].Address, lost.Spec.DirectorPoolName = v1alpha1.IPAddress(mailServer.String()), "missing"
	c := newClient(t, snapshottest.Cluster(snapshottest.Server("web", webVIP), mail, lost)...)
	s := &plannedSite{director: &fakeProgrammer{site: siteOfDefault(), adopted: keys(webVIP, mailVIP)}}
	s.director.site.Reach = func(netip.Addr) (plan.Reach, bool) { return plan.Reach{Link: "eth0"}, true }
	s.Planner = &Planner{Live: c, Director: s.director, Shared: readShared(t, c, 0)}
	s.Shared.plans.setReporterQueue(func(names []types.NamespacedName) {
		for _, name := range names {
			s.statuses = append(s.statuses, name.Name)
		}
	})
	s.reconcile(t, allKeys)
	return s
}

// replanned is what one reconcile has passed to the director and to the Reporter.
type replanned struct {
	Programmed, Removed []netstate.Key
	Statuses            []string
}

func (s *plannedSite) reconcile(t *testing.T, key netstate.Key) replanned {
	t.Helper()
	s.director.programs, s.director.removed, s.statuses = nil, nil, nil
	if _, err := s.Reconcile(t.Context(), key); err != nil {
		t.Fatal(err)
	}
	return replanned{s.director.programmed(), s.director.removed, slices.Compact(slices.Sorted(slices.Values(s.statuses)))}
}

// A change that is missed leaves wrong rules in the kernel. Each new VIP also causes an event, so needless plans would
// make a bulk change quadratic.
func TestWhatAChangeOfTheNodeReplans(t *testing.T) {
	everything := replanned{Programmed: keys(webVIP, mailVIP), Statuses: []string{"lost", "mail", "web"}}
	reserves := func(addr string) func(*fakeProgrammer) {
		return func(p *fakeProgrammer) {
			p.site.Reserved = siteOfDefault().Reserved
			p.site.Reserved[netip.MustParseAddr(addr)] = "an address of node lb-1"
		}
	}
	rerouteMail := func(p *fakeProgrammer) {
		p.site.Reach = func(addr netip.Addr) (plan.Reach, bool) { return plan.Reach{Link: "eth0"}, addr != mailServer }
	}
	type changes = []func(*fakeProgrammer)
	for name, tc := range map[string]struct {
		// A reconcile follows each change, and the last one is compared.
		changes changes
		want    replanned
	}{
		"nothing":                    {changes: changes{func(*fakeProgrammer) {}}},
		"the node's name":            {changes: changes{func(p *fakeProgrammer) { p.site.Node = "lb-2" }}, want: everything},
		"the interface":              {changes: changes{func(p *fakeProgrammer) { p.site.Interface = "eth1" }}, want: everything},
		"the source address":         {changes: changes{func(p *fakeProgrammer) { p.site.Source = p.site.Source.Next() }}, want: everything},
		"the placement":              {changes: changes{func(p *fakeProgrammer) { p.site.Placement = &netstate.Placement{} }}, want: everything},
		"kube-proxy's mode":          {changes: changes{func(p *fakeProgrammer) { p.site.NeedsMarks = true }}, want: everything},
		"the director lost a plan":   {changes: changes{func(p *fakeProgrammer) { p.adopted = keys(webVIP) }}, want: everything},
		"it leaves the pool":         {changes: changes{func(p *fakeProgrammer) { p.site.Pool = "" }}},
		"it joins again":             {changes: changes{func(p *fakeProgrammer) { p.site.Pool = "" }, func(p *fakeProgrammer) { p.site.Pool = "default" }}, want: everything},
		"it names a missing pool":    {changes: changes{func(p *fakeProgrammer) { p.site.Pool = "missing" }}, want: replanned{Statuses: []string{"lost"}}},
		"an unrelated address":       {changes: changes{reserves("192.168.11.99")}},
		"the node takes a VIP":       {changes: changes{reserves(webVIP)}, want: replanned{Removed: keys(webVIP), Statuses: []string{"web"}}},
		"the node releases it":       {changes: changes{reserves(webVIP), reserves("192.168.11.99")}, want: replanned{Programmed: keys(webVIP), Statuses: []string{"web"}}},
		"the route to a server":      {changes: changes{rerouteMail}, want: replanned{Programmed: keys(mailVIP), Statuses: []string{"mail"}}},
		"the same route, once again": {changes: changes{rerouteMail, rerouteMail}},
	} {
		s := newPlannedSite(t)
		var got replanned
		for _, change := range tc.changes {
			change(s.director)
			got = s.reconcile(t, siteKey)
		}
		if diff := cmp.Diff(tc.want, got, addresses, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestChangeOfAPoolReachesItsVirtualServers(t *testing.T) {
	for pool, want := range map[string]struct {
		plans    int
		statuses []string
	}{
		"default": {plans: 1, statuses: []string{"mail", "web"}},
		"missing": {statuses: []string{"lost"}},
	} {
		s, queue := newPlannedSite(t), workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[netstate.Key]())
		s.statuses = nil
		s.enqueue(snapshot.Affected{Pool: pool}, queue)
		if slices.Sort(s.statuses); queue.Len() != want.plans || !slices.Equal(s.statuses, want.statuses) {
			t.Errorf("a change of the pool %s queues %d plans and the statuses %v, want %+v", pool, queue.Len(), s.statuses, want)
		}
		queue.ShutDown()
	}
}
