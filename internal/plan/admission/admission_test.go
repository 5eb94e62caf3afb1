package admission

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestAdmitRejects(t *testing.T) {
	tooHeavy := int32(65536)
	for name, tc := range map[string]struct {
		vs          *server
		pool        func(*v1alpha1.DirectorPool)
		wantReason  string
		wantMessage string
	}{
		"VIP not allowed": {
			vs:          makeServer("shop", "web", 0).addresses("192.168.11.221"),
			wantReason:  "AddressNotAllowed",
			wantMessage: `DirectorPool "default" does not allow 192.168.11.221 in namespace shop`,
		},
		"one of two VIPs not allowed": {
			vs:          makeServer("shop", "web", 0).addresses("192.168.11.200", "10.96.0.1"),
			wantReason:  "AddressNotAllowed",
			wantMessage: "10.96.0.1",
		},
		"sourceRanges without the guard": {
			vs:          makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.SourceRanges = []v1alpha1.AddressRange{"10.0.0.0/8"} }),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Guard = v1alpha1.GuardDisabled },
			wantReason:  "GuardDisabled",
			wantMessage: "sourceRanges",
		},
		"invalid sourceRanges": {
			vs:          makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.SourceRanges = []v1alpha1.AddressRange{"office"} }),
			wantReason:  "Invalid",
			wantMessage: "sourceRanges",
		},
		"empty allow list": {
			vs:          makeServer("shop", "web", 0),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Allow = nil },
			wantReason:  "AddressNotAllowed",
			wantMessage: "192.168.11.200",
		},
		"allowed only in another namespace": {
			vs: makeServer("shop", "web", 0),
			pool: func(p *v1alpha1.DirectorPool) {
				p.Spec.Allow[0].NamespaceSelector.MatchLabels = map[string]string{"team": "blog"}
			},
			wantReason:  "AddressNotAllowed",
			wantMessage: "shop",
		},
		"an invalid selector matches nothing": {
			vs: makeServer("shop", "web", 0),
			pool: func(p *v1alpha1.DirectorPool) {
				p.Spec.Allow[0].NamespaceSelector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: "team", Operator: "Like"}}
			},
			wantReason: "AddressNotAllowed",
		},
		"an unknown namespace does not match DoesNotExist": {
			vs: makeServer("unknown", "web", 0),
			pool: func(p *v1alpha1.DirectorPool) {
				p.Spec.Allow[0].NamespaceSelector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: "team", Operator: "DoesNotExist"}}
			},
			wantReason: "AddressNotAllowed",
		},
		"an invalid range allows nothing": {
			vs: makeServer("shop", "web", 0),
			pool: func(p *v1alpha1.DirectorPool) {
				p.Spec.Allow[0].Addresses = []v1alpha1.AddressRange{"192.168.11.200/33"}
			},
			wantReason: "AddressNotAllowed",
		},
		"a gateway": {
			vs:          makeServer("shop", "web", 0).addresses("192.168.11.1"),
			wantReason:  "AddressReserved",
			wantMessage: "192.168.11.1 is a gateway of node lb-1",
		},
		"a director's address as VIP": {
			vs:          makeServer("shop", "web", 0).addresses("192.168.11.3"),
			wantReason:  "AddressReserved",
			wantMessage: "192.168.11.3 is the address of director lb-2",
		},
		"real server not allowed": {
			vs:          makeServer("shop", "web", 0).realServers("192.168.12.1"),
			wantReason:  "RealServerNotAllowed",
			wantMessage: "192.168.12.1",
		},
		"disabled real server not allowed": {
			vs: makeServer("shop", "web", 0).realServers("192.168.12.1").spec(func(s *v1alpha1.VirtualServerSpec) {
				s.RealServers[0].State = v1alpha1.RealServerDisabled
			}),
			wantReason: "RealServerNotAllowed",
		},
		"loopback real server in an allowed range": {
			vs:          makeServer("shop", "web", 0).realServers("127.0.0.1"),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Allow[0].RealServers = []v1alpha1.AddressRange{"0.0.0.0/0"} },
			wantReason:  "RealServerNotAllowed",
			wantMessage: "127.0.0.1",
		},
		"link-local real server in an allowed range": {
			vs:          makeServer("shop", "web", 0).realServers("169.254.169.254"),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Allow[0].RealServers = []v1alpha1.AddressRange{"0.0.0.0/0"} },
			wantReason:  "RealServerNotAllowed",
			wantMessage: "169.254.169.254",
		},
		"a director as real server, without the guard": {
			vs:          makeServer("shop", "web", 0).realServers("192.168.11.3"),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Guard = v1alpha1.GuardDisabled },
			wantReason:  "RealServerIsDirector",
			wantMessage: "lb-2",
		},
		"its own VIP as real server": {
			vs:          makeServer("shop", "web", 0).realServers("192.168.11.200"),
			wantReason:  "RealServerNotAllowed",
			wantMessage: "192.168.11.200",
		},
		"no address":                     {vs: makeServer("shop", "web", 0).addresses(), wantReason: "Invalid"},
		"a host name as VIP":             {vs: makeServer("shop", "web", 0).addresses("www.example.com"), wantReason: "Invalid"},
		"a multicast VIP":                {vs: makeServer("shop", "web", 0).addresses("224.0.0.1"), wantReason: "Invalid"},
		"the broadcast address":          {vs: makeServer("shop", "web", 0).addresses("255.255.255.255"), wantReason: "Invalid"},
		"an address with a zone":         {vs: makeServer("shop", "web", 0).addresses("fe80::1%eth0"), wantReason: "Invalid"},
		"a mapped address":               {vs: makeServer("shop", "web", 0).addresses("::ffff:192.168.11.200"), wantReason: "Invalid"},
		"a non-canonical address":        {vs: makeServer("shop", "web", 0).addresses("fd00:11:0::200"), wantReason: "Invalid"},
		"duplicate address":              {vs: makeServer("shop", "web", 0).addresses("192.168.11.200", "192.168.11.200"), wantReason: "Invalid"},
		"a port out of range":            {vs: makeServer("shop", "web", 0).port(65536, "TCP"), wantReason: "Invalid"},
		"port 0":                         {vs: makeServer("shop", "web", 0).port(0, "TCP"), wantReason: "Invalid"},
		"an unknown protocol":            {vs: makeServer("shop", "web", 0).port(80, "ICMP"), wantReason: "Invalid"},
		"a host name as real server":     {vs: makeServer("shop", "web", 0).realServers("web-1"), wantReason: "Invalid"},
		"duplicate real server":          {vs: makeServer("shop", "web", 0).realServers("192.168.11.135", "192.168.11.135"), wantReason: "Invalid"},
		"no port":                        {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.Ports = nil }), wantReason: "Invalid"},
		"duplicate port":                 {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.Ports = append(s.Ports, s.Ports[0]) }), wantReason: "Invalid"},
		"an unknown scheduler":           {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.Scheduler = "best" }), wantReason: "Invalid"},
		"an unknown method":              {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.ForwardingMethod = "FULLNAT" }), wantReason: "Invalid"},
		"scheduler flags with wrr":       {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.SchedulerFlags = []v1alpha1.SchedulerFlag{"Port"} }), wantReason: "Invalid"},
		"a real server port with DR":     {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.RealServers[0].Port = 8080 }), wantReason: "Invalid"},
		"a weight out of range":          {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.RealServers[0].Weight = &tooHeavy }), wantReason: "Invalid"},
		"an unknown state":               {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.RealServers[0].State = "Gone" }), wantReason: "Invalid"},
		"an unknown check":               {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.HealthChecks = []v1alpha1.HealthCheck{{Type: "FTP"}} }), wantReason: "Invalid"},
		"duplicate check name":           {vs: makeServer("shop", "web", 0).spec(func(s *v1alpha1.VirtualServerSpec) { s.HealthChecks = []v1alpha1.HealthCheck{{}, {}} }), wantReason: "Invalid"},
		"fractional persistence timeout": {vs: makeServer("shop", "web", 0).spec(persistFor(1500 * time.Millisecond)), wantReason: "Invalid"},
		"persistence too long":           {vs: makeServer("shop", "web", 0).spec(persistFor(745 * time.Hour)), wantReason: "Invalid"},
	} {
		t.Run(name, func(t *testing.T) {
			in := testInput(tc.vs.obj())
			if tc.pool != nil {
				tc.pool(in.Pool)
			}
			a, rejections := admit(in)
			want := []rejectedAs{{tc.vs.Namespace + "/web", tc.wantReason}}
			if diff := cmp.Diff(want, summarize(rejections), cmp.AllowUnexported(rejectedAs{})); diff != "" {
				t.Fatalf("rejections (-want +got):\n%s", diff)
			}
			if message := rejections[0].Message; message == "" || !strings.Contains(message, tc.wantMessage) {
				t.Errorf("message = %q, want it to contain %q", message, tc.wantMessage)
			}
			if len(a.owners)+len(a.ports) > 0 {
				t.Errorf("a rejected VirtualServer reserves %v and %v", a.owners, a.ports)
			}
		})
	}
}

func TestAllowRulesAreAdditive(t *testing.T) {
	s := testInput(makeServer("shop", "web", 0).obj())
	s.Pool.Spec.Allow = []v1alpha1.AllowRule{
		{Addresses: []v1alpha1.AddressRange{"192.168.11.200"}, NamespaceSelector: metav1.LabelSelector{MatchLabels: map[string]string{"team": "shop"}}},
		{RealServers: []v1alpha1.AddressRange{"nonsense", "192.168.11.135-192.168.11.138"}},
	}
	if _, rejections := admit(s); len(rejections) > 0 {
		t.Errorf("rejections = %v, want none: one rule allows the VIP and the other the real servers", rejections)
	}
}

func TestAdmitConflicts(t *testing.T) {
	for name, tc := range map[string]struct {
		all []*server
		// wantMessage is a substring of the first rejection's message.
		want        []rejectedAs
		wantMessage string
	}{
		"two ports of one VIP in one namespace": {
			all: []*server{makeServer("shop", "web", 1), makeServer("shop", "alt", 0).port(8080, "TCP")},
		},
		"one port with two protocols": {
			all: []*server{makeServer("shop", "a", 1).port(53, "TCP"), makeServer("shop", "b", 0).port(53, "UDP")},
		},
		"the older VirtualServer keeps the port": {
			all:         []*server{makeServer("shop", "a-new", 1), makeServer("shop", "old", 0)},
			want:        []rejectedAs{{"shop/a-new", "Conflict"}},
			wantMessage: "192.168.11.200:80/TCP is already used by shop/old",
		},
		"the name breaks a tie": {
			all:         []*server{makeServer("shop", "b", 0), makeServer("shop", "a", 0)},
			want:        []rejectedAs{{"shop/b", "Conflict"}},
			wantMessage: "shop/a",
		},
		"a VIP belongs to the namespace of the oldest": {
			all:         []*server{makeServer("blog", "web", 1).port(8080, "TCP"), makeServer("shop", "web", 0)},
			want:        []rejectedAs{{"blog/web", "AddressInUse"}},
			wantMessage: "192.168.11.200 is already used by shop/web, an older VirtualServer in another namespace",
		},
		"one conflict rejects the whole VirtualServer": {
			all: []*server{
				makeServer("shop", "old", 0),
				makeServer("shop", "two", 1).addresses("192.168.11.200", "192.168.11.201"),
				makeServer("blog", "free", 2).addresses("192.168.11.201"),
			},
			want: []rejectedAs{{"shop/two", "Conflict"}},
		},
		"a rejected VirtualServer reserves nothing": {
			all: []*server{
				makeServer("shop", "bad", 0).realServers("127.0.0.1"),
				makeServer("blog", "good", 1),
			},
			want: []rejectedAs{{"shop/bad", "RealServerNotAllowed"}},
		},
		"a terminating VirtualServer is ignored": {
			all: []*server{deleting(makeServer("shop", "old", 0)), makeServer("blog", "new", 1)},
		},
		"an older VIP cannot be a real server": {
			all: []*server{
				makeServer("shop", "old", 0).addresses("192.168.11.200", "192.168.11.201"),
				makeServer("shop", "new", 1).port(8080, "TCP").realServers("192.168.11.201"),
			},
			want:        []rejectedAs{{"shop/new", "RealServerNotAllowed"}},
			wantMessage: "real server 192.168.11.201 is a VIP of shop/old",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var all []v1alpha1.VirtualServer
			for _, vs := range tc.all {
				all = append(all, vs.obj())
			}
			_, rejections := admit(testInput(all...))
			if diff := cmp.Diff(tc.want, summarize(rejections), cmp.AllowUnexported(rejectedAs{})); diff != "" {
				t.Fatalf("rejections (-want +got):\n%s", diff)
			}
			if len(rejections) > 0 && !strings.Contains(rejections[0].Message, tc.wantMessage) {
				t.Errorf("message = %q, want it to contain %q", rejections[0].Message, tc.wantMessage)
			}
		})
	}
}

func TestRejectionNamesTheLowestInvalidAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		one, other *server
		want       string
	}{
		"real servers": {
			one:   makeServer("shop", "web", 0).realServers("9.9.9.9", "8.8.8.8"),
			other: makeServer("shop", "web", 0).realServers("8.8.8.8", "9.9.9.9"),
			want:  "8.8.8.8",
		},
		"addresses": {
			one:   makeServer("shop", "web", 0).addresses("192.168.11.200", "9.9.9.9", "8.8.8.8"),
			other: makeServer("shop", "web", 0).addresses("8.8.8.8", "9.9.9.9", "192.168.11.200"),
			want:  "8.8.8.8",
		},
		"duplicate real server": {
			one:   makeServer("shop", "web", 0).realServers("192.168.11.135", "192.168.11.138", "192.168.11.135"),
			other: makeServer("shop", "web", 0).realServers("192.168.11.138", "192.168.11.135", "192.168.11.135"),
			want:  "192.168.11.135 is listed twice",
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, one := admit(testInput(tc.one.obj()))
			_, other := admit(testInput(tc.other.obj()))
			if diff := cmp.Diff(one, other); diff != "" {
				t.Errorf("rejections depend on order:\n%s", diff)
			}
			if len(one) != 1 || !strings.Contains(one[0].Message, tc.want) {
				t.Errorf("rejections = %v, want one with %q", one, tc.want)
			}
		})
	}
}
