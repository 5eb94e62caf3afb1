package admission

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestAdmitRejects(t *testing.T) {
	tooHeavy := int32(65536)
	for name, tc := range map[string]struct {
		vs          *spectest.Server
		pool        func(*v1alpha1.DirectorPool)
		wantReason  string
		wantMessage string
	}{
		"VIP not allowed": {
			vs:          spectest.NewServer("shop", "web", 0).WithAddresses("192.168.11.221"),
			wantReason:  "AddressNotAllowed",
			wantMessage: `DirectorPool "default" does not allow 192.168.11.221 in namespace shop`,
		},
		"one of two VIPs not allowed": {
			vs:          spectest.NewServer("shop", "web", 0).WithAddresses("192.168.11.200", "10.96.0.1"),
			wantReason:  "AddressNotAllowed",
			wantMessage: "10.96.0.1",
		},
		"sourceRanges without the guard": {
			vs:          spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.SourceRanges = []v1alpha1.AddressRange{"10.0.0.0/8"} }),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Guard = v1alpha1.GuardDisabled },
			wantReason:  "GuardDisabled",
			wantMessage: "sourceRanges",
		},
		"invalid sourceRanges": {
			vs:          spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.SourceRanges = []v1alpha1.AddressRange{"office"} }),
			wantReason:  "Invalid",
			wantMessage: "sourceRanges",
		},
		"empty allow list": {
			vs:          spectest.NewServer("shop", "web", 0),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Allow = nil },
			wantReason:  "AddressNotAllowed",
			wantMessage: "192.168.11.200",
		},
		"allowed only in another namespace": {
			vs: spectest.NewServer("shop", "web", 0),
			pool: func(p *v1alpha1.DirectorPool) {
				p.Spec.Allow[0].NamespaceSelector.MatchLabels = map[string]string{"team": "blog"}
			},
			wantReason:  "AddressNotAllowed",
			wantMessage: "shop",
		},
		"an invalid selector matches nothing": {
			vs: spectest.NewServer("shop", "web", 0),
			pool: func(p *v1alpha1.DirectorPool) {
				p.Spec.Allow[0].NamespaceSelector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: "team", Operator: "Like"}}
			},
			wantReason: "AddressNotAllowed",
		},
		"an unknown namespace does not match DoesNotExist": {
			vs: spectest.NewServer("unknown", "web", 0),
			pool: func(p *v1alpha1.DirectorPool) {
				p.Spec.Allow[0].NamespaceSelector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: "team", Operator: "DoesNotExist"}}
			},
			wantReason: "AddressNotAllowed",
		},
		"an invalid range allows nothing": {
			vs: spectest.NewServer("shop", "web", 0),
			pool: func(p *v1alpha1.DirectorPool) {
				p.Spec.Allow[0].Addresses = []v1alpha1.AddressRange{"192.168.11.200/33"}
			},
			wantReason: "AddressNotAllowed",
		},
		"a gateway": {
			vs:          spectest.NewServer("shop", "web", 0).WithAddresses("192.168.11.1"),
			wantReason:  "AddressReserved",
			wantMessage: "192.168.11.1 is a gateway of node lb-1",
		},
		"a director's address as VIP": {
			vs:          spectest.NewServer("shop", "web", 0).WithAddresses("192.168.11.3"),
			wantReason:  "AddressReserved",
			wantMessage: "192.168.11.3 is the address of director lb-2",
		},
		"real server not allowed": {
			vs:          spectest.NewServer("shop", "web", 0).WithRealServers("192.168.12.1"),
			wantReason:  "RealServerNotAllowed",
			wantMessage: "192.168.12.1",
		},
		"disabled real server not allowed": {
			vs: spectest.NewServer("shop", "web", 0).WithRealServers("192.168.12.1").With(func(s *v1alpha1.VirtualServerSpec) {
				s.RealServers[0].State = v1alpha1.RealServerDisabled
			}),
			wantReason: "RealServerNotAllowed",
		},
		"loopback real server in an allowed range": {
			vs:          spectest.NewServer("shop", "web", 0).WithRealServers("127.0.0.1"),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Allow[0].RealServers = []v1alpha1.AddressRange{"0.0.0.0/0"} },
			wantReason:  "RealServerNotAllowed",
			wantMessage: "127.0.0.1",
		},
		"link-local real server in an allowed range": {
			vs:          spectest.NewServer("shop", "web", 0).WithRealServers("169.254.169.254"),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Allow[0].RealServers = []v1alpha1.AddressRange{"0.0.0.0/0"} },
			wantReason:  "RealServerNotAllowed",
			wantMessage: "169.254.169.254",
		},
		"a director as real server, without the guard": {
			vs:          spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.3"),
			pool:        func(p *v1alpha1.DirectorPool) { p.Spec.Guard = v1alpha1.GuardDisabled },
			wantReason:  "RealServerIsDirector",
			wantMessage: "lb-2",
		},
		"its own VIP as real server": {
			vs:          spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.200"),
			wantReason:  "RealServerNotAllowed",
			wantMessage: "192.168.11.200",
		},
		"no address":                     {vs: spectest.NewServer("shop", "web", 0).WithAddresses(), wantReason: "Invalid"},
		"a host name as VIP":             {vs: spectest.NewServer("shop", "web", 0).WithAddresses("www.example.com"), wantReason: "Invalid"},
		"a multicast VIP":                {vs: spectest.NewServer("shop", "web", 0).WithAddresses("224.0.0.1"), wantReason: "Invalid"},
		"the broadcast address":          {vs: spectest.NewServer("shop", "web", 0).WithAddresses("255.255.255.255"), wantReason: "Invalid"},
		"an address with a zone":         {vs: spectest.NewServer("shop", "web", 0).WithAddresses("fe80::1%eth0"), wantReason: "Invalid"},
		"a mapped address":               {vs: spectest.NewServer("shop", "web", 0).WithAddresses("::ffff:192.168.11.200"), wantReason: "Invalid"},
		"a non-canonical address":        {vs: spectest.NewServer("shop", "web", 0).WithAddresses("fd00:11:0::200"), wantReason: "Invalid"},
		"duplicate address":              {vs: spectest.NewServer("shop", "web", 0).WithAddresses("192.168.11.200", "192.168.11.200"), wantReason: "Invalid"},
		"a port out of range":            {vs: spectest.NewServer("shop", "web", 0).WithPort(65536, "TCP"), wantReason: "Invalid"},
		"port 0":                         {vs: spectest.NewServer("shop", "web", 0).WithPort(0, "TCP"), wantReason: "Invalid"},
		"an unknown protocol":            {vs: spectest.NewServer("shop", "web", 0).WithPort(80, "ICMP"), wantReason: "Invalid"},
		"a host name as real server":     {vs: spectest.NewServer("shop", "web", 0).WithRealServers("web-1"), wantReason: "Invalid"},
		"duplicate real server":          {vs: spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.135", "192.168.11.135"), wantReason: "Invalid"},
		"no port":                        {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.Ports = nil }), wantReason: "Invalid"},
		"duplicate port":                 {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.Ports = append(s.Ports, s.Ports[0]) }), wantReason: "Invalid"},
		"an unknown scheduler":           {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.Scheduler = "best" }), wantReason: "Invalid"},
		"an unknown method":              {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.ForwardingMethod = "FULLNAT" }), wantReason: "Invalid"},
		"scheduler flags with wrr":       {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.SchedulerFlags = []v1alpha1.SchedulerFlag{"Port"} }), wantReason: "Invalid"},
		"a real server port with DR":     {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.RealServers[0].Port = 8080 }), wantReason: "Invalid"},
		"a weight out of range":          {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.RealServers[0].Weight = &tooHeavy }), wantReason: "Invalid"},
		"an unknown state":               {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.RealServers[0].State = "Gone" }), wantReason: "Invalid"},
		"an unknown check":               {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.HealthChecks = []v1alpha1.HealthCheck{{Type: "FTP"}} }), wantReason: "Invalid"},
		"duplicate check name":           {vs: spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) { s.HealthChecks = []v1alpha1.HealthCheck{{}, {}} }), wantReason: "Invalid"},
		"fractional persistence timeout": {vs: spectest.NewServer("shop", "web", 0).With(spectest.PersistFor(1500 * time.Millisecond)), wantReason: "Invalid"},
		"persistence too long":           {vs: spectest.NewServer("shop", "web", 0).With(spectest.PersistFor(745 * time.Hour)), wantReason: "Invalid"},
	} {
		t.Run(name, func(t *testing.T) {
			in := testInput(tc.vs.Object())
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
	s := testInput(spectest.NewServer("shop", "web", 0).Object())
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
		all []*spectest.Server
		// wantMessage is a substring of the first rejection's message.
		want        []rejectedAs
		wantMessage string
	}{
		"two ports of one VIP in one namespace": {
			all: []*spectest.Server{spectest.NewServer("shop", "web", 1), spectest.NewServer("shop", "alt", 0).WithPort(8080, "TCP")},
		},
		"one port with two protocols": {
			all: []*spectest.Server{spectest.NewServer("shop", "a", 1).WithPort(53, "TCP"), spectest.NewServer("shop", "b", 0).WithPort(53, "UDP")},
		},
		"the older VirtualServer keeps the port": {
			all:         []*spectest.Server{spectest.NewServer("shop", "a-new", 1), spectest.NewServer("shop", "old", 0)},
			want:        []rejectedAs{{"shop/a-new", "Conflict"}},
			wantMessage: "192.168.11.200:80/TCP is already used by shop/old",
		},
		"the name breaks a tie": {
			all:         []*spectest.Server{spectest.NewServer("shop", "b", 0), spectest.NewServer("shop", "a", 0)},
			want:        []rejectedAs{{"shop/b", "Conflict"}},
			wantMessage: "shop/a",
		},
		"a VIP belongs to the namespace of the oldest": {
			all:         []*spectest.Server{spectest.NewServer("blog", "web", 1).WithPort(8080, "TCP"), spectest.NewServer("shop", "web", 0)},
			want:        []rejectedAs{{"blog/web", "AddressInUse"}},
			wantMessage: "192.168.11.200 is already used by shop/web, an older VirtualServer in another namespace",
		},
		"one conflict rejects the whole VirtualServer": {
			all: []*spectest.Server{
				spectest.NewServer("shop", "old", 0),
				spectest.NewServer("shop", "two", 1).WithAddresses("192.168.11.200", "192.168.11.201"),
				spectest.NewServer("blog", "free", 2).WithAddresses("192.168.11.201"),
			},
			want: []rejectedAs{{"shop/two", "Conflict"}},
		},
		"a rejected VirtualServer reserves nothing": {
			all: []*spectest.Server{
				spectest.NewServer("shop", "bad", 0).WithRealServers("127.0.0.1"),
				spectest.NewServer("blog", "good", 1),
			},
			want: []rejectedAs{{"shop/bad", "RealServerNotAllowed"}},
		},
		"a terminating VirtualServer is ignored": {
			all: []*spectest.Server{spectest.Deleting(spectest.NewServer("shop", "old", 0)), spectest.NewServer("blog", "new", 1)},
		},
		"an older VIP cannot be a real server": {
			all: []*spectest.Server{
				spectest.NewServer("shop", "old", 0).WithAddresses("192.168.11.200", "192.168.11.201"),
				spectest.NewServer("shop", "new", 1).WithPort(8080, "TCP").WithRealServers("192.168.11.201"),
			},
			want:        []rejectedAs{{"shop/new", "RealServerNotAllowed"}},
			wantMessage: "real server 192.168.11.201 is a VIP of shop/old",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var all []v1alpha1.VirtualServer
			for _, vs := range tc.all {
				all = append(all, vs.Object())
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
		one, other *spectest.Server
		want       string
	}{
		"real servers": {
			one:   spectest.NewServer("shop", "web", 0).WithRealServers("9.9.9.9", "8.8.8.8"),
			other: spectest.NewServer("shop", "web", 0).WithRealServers("8.8.8.8", "9.9.9.9"),
			want:  "8.8.8.8",
		},
		"addresses": {
			one:   spectest.NewServer("shop", "web", 0).WithAddresses("192.168.11.200", "9.9.9.9", "8.8.8.8"),
			other: spectest.NewServer("shop", "web", 0).WithAddresses("8.8.8.8", "9.9.9.9", "192.168.11.200"),
			want:  "8.8.8.8",
		},
		"duplicate real server": {
			one:   spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.135", "192.168.11.138", "192.168.11.135"),
			other: spectest.NewServer("shop", "web", 0).WithRealServers("192.168.11.138", "192.168.11.135", "192.168.11.135"),
			want:  "192.168.11.135 is listed twice",
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, one := admit(testInput(tc.one.Object()))
			_, other := admit(testInput(tc.other.Object()))
			if diff := cmp.Diff(one, other); diff != "" {
				t.Errorf("rejections depend on order:\n%s", diff)
			}
			if len(one) != 1 || !strings.Contains(one[0].Message, tc.want) {
				t.Errorf("rejections = %v, want one with %q", one, tc.want)
			}
		})
	}
}
