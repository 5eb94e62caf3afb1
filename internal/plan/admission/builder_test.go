package admission

import (
	"net/netip"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// birth is the creation time of a VirtualServer with age 0.
var birth = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// testPool allows the VIPs 192.168.11.200-220 and real servers in 192.168.11.0/24, and likewise in
// fd00:11::/64. In the tests .1 is the gateway, .2 and .3 are directors, and .135 and .138 are web
// servers.
func testPool() *v1alpha1.DirectorPool {
	return &v1alpha1.DirectorPool{
		ObjectMeta: metav1.ObjectMeta{Name: "default"},
		Spec: v1alpha1.DirectorPoolSpec{
			Allow: []v1alpha1.AllowRule{{
				Addresses:   []v1alpha1.AddressRange{"192.168.11.200-192.168.11.220", "192.168.11.1-192.168.11.3", "fd00:11::200/120"},
				RealServers: []v1alpha1.AddressRange{"192.168.11.0/24", "fd00:11::/64"},
			}},
		},
	}
}

func testInput(all ...v1alpha1.VirtualServer) Input {
	return Input{
		VirtualServers:  all,
		Pool:            testPool(),
		NamespaceLabels: map[string]map[string]string{"shop": {"team": "shop"}, "blog": {"team": "blog"}},
		Reserved:        map[netip.Addr]string{netip.MustParseAddr("192.168.11.1"): "a gateway of node lb-1"},
		Directors:       map[netip.Addr]string{netip.MustParseAddr("192.168.11.2"): "lb-1", netip.MustParseAddr("192.168.11.3"): "lb-2"},
	}
}

type rejection struct {
	VirtualServer, Reason, Message string
}

// admit admits all VirtualServers of the input.
func admit(in Input) (*Admitter, []rejection) {
	a := New(in)
	var rejections []rejection
	for _, vs := range OldestFirst(in.VirtualServers) {
		if _, denial := a.Admit(vs); denial != nil {
			rejections = append(rejections, rejection{vs.Namespace + "/" + vs.Name, denial.Reason, denial.Message})
		}
	}
	return a, rejections
}

// ownerOfPort80 returns the VirtualServer that has 192.168.11.200:80/TCP.
func ownerOfPort80(a *Admitter) string {
	for _, vs := range a.ports[netip.MustParseAddr("192.168.11.200")] {
		for _, p := range vs.Ports {
			if p.Range().Contains(netstate.TCP, 80) {
				return vs.Name.String()
			}
		}
	}
	return ""
}

type server struct{ v1alpha1.VirtualServer }

// makeServer returns a VirtualServer on 192.168.11.200:80 with two real servers, created age
// seconds after birth.
func makeServer(namespace, name string, age int) *server {
	weight := int32(2)
	return &server{v1alpha1.VirtualServer{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: namespace, Name: name,
			CreationTimestamp: metav1.NewTime(birth.Add(time.Duration(age) * time.Second)),
		},
		Spec: v1alpha1.VirtualServerSpec{
			Addresses:   []v1alpha1.IPAddress{"192.168.11.200"},
			Ports:       []v1alpha1.Port{{Port: 80}},
			Scheduler:   "wrr",
			RealServers: []v1alpha1.RealServer{{Address: "192.168.11.135"}, {Address: "192.168.11.138", Weight: &weight}},
		},
	}}
}

func (s *server) addresses(addresses ...v1alpha1.IPAddress) *server {
	s.Spec.Addresses = addresses
	return s
}

func (s *server) port(port int32, protocol v1alpha1.Protocol) *server {
	s.Spec.Ports = []v1alpha1.Port{{Port: port, Protocol: protocol}}
	return s
}

func (s *server) realServers(addresses ...v1alpha1.IPAddress) *server {
	s.Spec.RealServers = nil
	for _, address := range addresses {
		s.Spec.RealServers = append(s.Spec.RealServers, v1alpha1.RealServer{Address: address})
	}
	return s
}

func (s *server) spec(change func(*v1alpha1.VirtualServerSpec)) *server {
	change(&s.Spec)
	return s
}

func (s *server) obj() v1alpha1.VirtualServer { return *s.DeepCopy() }

// rejected is a Rejection without its message.
type rejectedAs struct{ name, reason string }

func summarize(rejections []rejection) []rejectedAs {
	var short []rejectedAs
	for _, r := range rejections {
		short = append(short, rejectedAs{r.VirtualServer, r.Reason})
	}
	return short
}

func persistFor(timeout time.Duration) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) {
		s.Persistence = &v1alpha1.Persistence{Timeout: metav1.Duration{Duration: timeout}}
	}
}

func deleting(s *server) *server {
	now := metav1.NewTime(birth.Add(time.Hour))
	s.DeletionTimestamp = &now
	return s
}

func quorumOf(minimum intstr.IntOrString, hysteresis int32) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) {
		s.Quorum = &v1alpha1.Quorum{MinimumWeight: minimum, Hysteresis: hysteresis}
	}
}

func slowStart(duration time.Duration) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) {
		s.SlowStart = &v1alpha1.SlowStart{Duration: metav1.Duration{Duration: duration}}
	}
}

func drainFor(timeout *metav1.Duration) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) { s.Drain = &v1alpha1.Drain{Timeout: timeout} }
}

func sorryAt(address v1alpha1.IPAddress) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) { s.SorryServer = &v1alpha1.SorryServer{Address: address} }
}
