package agent

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestEgressNeedsDirectorsThatReturnReplies(t *testing.T) {
	const dup4, dup6 = "nft_dup_ipv4", "nft_dup_ipv6"
	// With two groups, both VIPs are in group 1.
	vip4, vip6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	const active, standby, inOtherGroup = 1, -1, 0
	director := func(group int32, missing ...string) *v1alpha1.Director {
		d := &v1alpha1.Director{}
		if group != standby {
			d.Status.Groups = []v1alpha1.GroupStatus{{Group: group}}
		}
		for _, name := range missing {
			d.Status.MissingModules = append(d.Status.MissingModules, v1alpha1.MissingModule{Name: name})
		}
		return slimDirector(d)
	}
	type directors = []*v1alpha1.Director
	unableStandby := directors{director(active), director(standby, dup4, dup6)}
	peering := func(address v1alpha1.IPAddress, families ...v1alpha1.BGPFamily) *v1alpha1.BGP {
		return &v1alpha1.BGP{Peers: []v1alpha1.BGPPeer{{Address: address, Families: families}}}
	}
	aggregating := &v1alpha1.BGP{Ranges: []v1alpha1.BGPRange{
		{Addresses: []v1alpha1.AddressRange{"192.0.2.0/24"}, Aggregate: &v1alpha1.BGPAggregate{IPv4PrefixLength: 24}},
	}}
	vs := selectorServer("mail", "mail", "192.0.2.1", "2001:db8::1")
	vs.Spec.Scheduler = v1alpha1.SchedulerMaglevHashing
	for name, c := range map[string]struct {
		directors directors
		bgp       *v1alpha1.BGP
		// want4 and want6 are the modules that the obstacles name.
		want4, want6 string
	}{
		"all are able":                 {directors{director(active, "nft_socket"), director(standby)}, nil, "", ""},
		"none is able":                 {directors{director(active, dup4, dup6), director(standby, dup4, dup6)}, nil, dup4, dup6},
		"none is able or active":       {directors{director(standby, dup4, dup6)}, nil, dup4, dup6},
		"one family is missing":        {directors{director(active, dup6)}, nil, "", dup6},
		"a prerequisite is missing":    {directors{director(active, "nf_tables")}, nil, "nf_tables", "nf_tables"},
		"only the standby is able":     {directors{director(active, dup4, dup6), director(standby)}, nil, dup4, dup6},
		"only the active is able":      {directors{director(active), director(standby, dup4, dup6)}, nil, "", ""},
		"during a handover":            {directors{director(standby), director(standby), director(standby, dup4, dup6)}, nil, "", ""},
		"another group's is unable":    {directors{director(active), director(inOtherGroup, dup4, dup6)}, nil, "", ""},
		"a standby with BGP is unable": {directors{director(active), director(standby, dup4)}, peering(""), dup4, ""},
		"an aggregate's is unable":     {directors{director(active), director(inOtherGroup, dup4, dup6)}, aggregating, dup4, ""},
		"BGP with the default gateway": {unableStandby, peering(""), dup4, dup6},
		"BGP with an IPv4 router":      {unableStandby, peering("192.0.2.254"), dup4, ""},
		"BGP with only IPv6 routes":    {unableStandby, peering("192.0.2.254", v1alpha1.BGPFamilyIPv6), "", dup6},
	} {
		spec := &v1alpha1.DirectorPoolSpec{BGP: c.bgp}
		spec.Election.Groups = 2
		for vip, want := range map[netip.Addr]string{vip4: c.want4, vip6: c.want6} {
			if got := unableDirector(c.directors, spec, vs, vip); (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%s: the obstacle for %s is %q, want the module %q", name, vip, got, want)
			}
		}
	}
}
