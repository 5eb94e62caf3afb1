// Package spectest builds the API objects for the tests of planning and admission.
package spectest

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Birth is the creation time of a VirtualServer with age 0.
var Birth = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Server builds a VirtualServer.
type Server struct{ v1alpha1.VirtualServer }

// Pool allows the VIPs 192.168.11.200-220 and real servers in 192.168.11.0/24, and likewise in
// fd00:11::/64. In the tests .1 is the gateway, .2 and .3 are directors, and .135 and .138 are web
// servers.
func Pool() *v1alpha1.DirectorPool {
	return &v1alpha1.DirectorPool{
		Name: "default",
		Spec: v1alpha1.DirectorPoolSpec{
			Allow: []v1alpha1.AllowRule{{
				Addresses:   []v1alpha1.AddressRange{"192.168.11.200-192.168.11.220", "192.168.11.1-192.168.11.3", "fd00:11::200/120"},
				RealServers: []v1alpha1.AddressRange{"192.168.11.0/24", "fd00:11::/64"},
			}},
		},
	}
}

// NewServer returns a VirtualServer on 192.168.11.200:80 with two real servers, created age
// seconds after Birth.
func NewServer(namespace, name string, age int) *Server {
	weight := int32(2)
	return &Server{v1alpha1.VirtualServer{
		Namespace: namespace, Name: name,
		CreationTimestamp: metav1.NewTime(Birth.Add(time.Duration(age) * time.Second)),
		Spec: v1alpha1.VirtualServerSpec{
			Addresses:   []v1alpha1.IPAddress{"192.168.11.200"},
			Ports:       []v1alpha1.Port{{Port: 80}},
			Scheduler:   "wrr",
			RealServers: []v1alpha1.RealServer{{Address: "192.168.11.135"}, {Address: "192.168.11.138", Weight: &weight}},
		},
	}}
}

// PersistFor sets the persistence timeout.
func PersistFor(timeout time.Duration) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) {
		s.Persistence = &v1alpha1.Persistence{Timeout: metav1.Duration{Duration: timeout}}
	}
}

// Deleting sets the deletion timestamp.
func Deleting(s *Server) *Server {
	now := metav1.NewTime(Birth.Add(time.Hour))
	s.DeletionTimestamp = &now
	return s
}

// QuorumOf sets the quorum.
func QuorumOf(minimum intstr.IntOrString, hysteresis int32) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) {
		s.Quorum = &v1alpha1.Quorum{MinimumWeight: minimum, Hysteresis: hysteresis}
	}
}

// SlowStart sets the duration of slow start.
func SlowStart(duration time.Duration) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) {
		s.SlowStart = &v1alpha1.SlowStart{Duration: metav1.Duration{Duration: duration}}
	}
}

// DrainFor sets the drain timeout.
func DrainFor(timeout *metav1.Duration) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) { s.Drain = &v1alpha1.Drain{Timeout: timeout} }
}

// SorryAt sets the sorry server.
func SorryAt(address v1alpha1.IPAddress) func(*v1alpha1.VirtualServerSpec) {
	return func(s *v1alpha1.VirtualServerSpec) { s.SorryServer = &v1alpha1.SorryServer{Address: address} }
}

// WithAddresses replaces the VIPs.
func (s *Server) WithAddresses(addresses ...v1alpha1.IPAddress) *Server {
	s.Spec.Addresses = addresses
	return s
}

// WithPort replaces the ports.
func (s *Server) WithPort(port int32, protocol v1alpha1.Protocol) *Server {
	s.Spec.Ports = []v1alpha1.Port{{Port: port, Protocol: protocol}}
	return s
}

// WithRealServers replaces the real servers.
func (s *Server) WithRealServers(addresses ...v1alpha1.IPAddress) *Server {
	s.Spec.RealServers = nil
	for _, address := range addresses {
		s.Spec.RealServers = append(s.Spec.RealServers, v1alpha1.RealServer{Address: address})
	}
	return s
}

// With changes the spec.
func (s *Server) With(change func(*v1alpha1.VirtualServerSpec)) *Server {
	change(&s.Spec)
	return s
}

// Object returns a copy of the VirtualServer.
func (s *Server) Object() v1alpha1.VirtualServer { return *s.DeepCopy() }
