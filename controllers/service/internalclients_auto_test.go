package service

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
)

const (
	byKubeProxy = corev1.LoadBalancerIPModeVIP
	byDirectors = corev1.LoadBalancerIPModeProxy
)

// newAutoFixture has a director beside kube-proxy in iptables mode.
func newAutoFixture(t *testing.T, objects ...client.Object) *fixture {
	s := newFixture(t, "192.0.2.0/24")
	s.controller.InternalClients = forwarding.Auto
	s.create(append(directorsWith(v1alpha1.KubeProxyIPTables), objects...)...)
	s.settle("web")
	return s
}

// wantAuto checks the ipMode, and that the manager's cache would lead to the same decision.
func (s *fixture) wantAuto(mode corev1.LoadBalancerIPMode) {
	s.t.Helper()
	method, _ := methodOf(s.service("web"))
	s.wantMethod(method, mode)
	vs := &s.servers()[0]
	in := forwarding.Inputs{Mode: forwarding.Auto, ProxyUsesRules: true, Guarded: true, Stored: vs}
	want := forwarding.Decide(in)
	trimServer(vs)
	if got := forwarding.Decide(in); got != want {
		s.t.Errorf("the cached VirtualServer leads to %+v, want %+v", got, want)
	}
}

func TestAutoFollowsTheServiceAndTheCluster(t *testing.T) {
	declares := func(text string) func(*corev1.Service) { return annotated(v1alpha1.AnnotationBalancing, text) }
	checked := declares("healthChecks: [{type: TCP}]")
	restricted := func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"10.0.0.0/8"} }
	replaced := &corev1.ConfigMap{
		Namespace: cilium.Config.Namespace, Name: cilium.Config.Name,
		Data: map[string]string{"kube-proxy-replacement": "true"},
	}
	for name, tc := range map[string]struct {
		objects []client.Object
		want    corev1.LoadBalancerIPMode
	}{
		"before its pods":   {[]client.Object{web("web")}, byKubeProxy},
		"after its pods":    {[]client.Object{web("web"), endpoints("10.244.0.2", true)}, byKubeProxy},
		"drain":             {[]client.Object{web("web", declares("drain: {timeout: 1m}"))}, byKubeProxy},
		"Local with checks": {[]client.Object{web("web", policyLocal, checked)}, byDirectors},
		"checks":            {[]client.Object{web("web", checked)}, byDirectors},
		"source ranges":     {[]client.Object{web("web", restricted)}, byDirectors},
		"a method":          {[]client.Object{web("web", annotated(v1alpha1.AnnotationForwardingMethod, "Node"))}, byDirectors},
		"Cilium":            {[]client.Object{web("web"), replaced}, byDirectors},
		"ipvs mode":         {[]client.Object{web("web"), directorsWith("", v1alpha1.KubeProxyIPVS)[1]}, byDirectors},
	} {
		t.Run(name, func(t *testing.T) { newAutoFixture(t, tc.objects...).wantAuto(tc.want) })
	}
	t.Run("no guard", func(t *testing.T) {
		s := newAutoFixture(t, web("web"))
		s.patch(&v1alpha1.DirectorPool{Name: "default"}, `{"spec":{"guard":"Disabled"}}`)
		s.wantAuto(byDirectors)
	})
	t.Run("egress", func(t *testing.T) {
		service := web("web", annotated(v1alpha1.AnnotationEgress, "{}"))
		service.Spec.Selector = map[string]string{"app": "web"}
		newAutoFixture(t, service).wantAuto(byDirectors)
	})
}

func TestAutoKeepsPortRanges(t *testing.T) {
	service := web("web")
	service.Spec.Selector = map[string]string{"app": "web"}
	for i := range int32(minRangeLength) {
		port := corev1.ServicePort{Port: 5000 + i}
		port.TargetPort.IntVal = port.Port
		service.Spec.Ports = append(service.Spec.Ports, port)
	}
	director := &v1alpha1.Director{Name: "capable"}
	director.Spec.DirectorPoolName = "default"
	director.Status.Capabilities = []v1alpha1.Capability{v1alpha1.CapabilityPortRanges}
	s := newAutoFixture(t, service, director)
	s.wantAuto(byDirectors)
	if ports := s.servers()[0].Spec.Ports; len(ports) != 2 {
		t.Errorf("got %v, want a port and a range", ports)
	}
}

func TestAutoFollowsEdits(t *testing.T) {
	for edit, want := range map[string]corev1.LoadBalancerIPMode{
		`"healthChecks":[{"type":"TCP"}]`:            byDirectors,
		`"realServers":[{"address":"192.0.2.9"}]`:    byDirectors,
		`"podSelector":{}`:                           byDirectors,
		`"sorryServer":{"address":"192.0.2.9"}`:      byDirectors,
		`"connectionLimit":{"perSecond":9}`:          byDirectors,
		`"deniedSources":["10.1.2.3"]`:               byDirectors,
		`"quorum":{"minimumWeight":2}`:               byKubeProxy,
		`"slowStart":{"duration":"1m"}`:              byDirectors,
		`"passiveDetection":"Enabled"`:               byDirectors,
		`"onNodeFailure":"Remove"`:                   byDirectors,
		`"onNodeFailure":"Quiesce"`:                  byKubeProxy,
		`"scheduler":"wlc"`:                          byDirectors,
		`"scheduler":"mh"`:                           byDirectors,
		`"scheduler":"mh","schedulerFlags":["Port"]`: byKubeProxy,
	} {
		t.Run(edit, func(t *testing.T) {
			s := newAutoFixture(t, web("web"))
			s.patch(&s.servers()[0], `{"spec":{`+edit+`}}`)
			s.wantAuto(want)
		})
	}
}

func TestAutoOutlastsPods(t *testing.T) {
	for name, tc := range map[string]struct {
		methods string
		state   v1alpha1.ObservedState
		weight  int32
		want    corev1.LoadBalancerIPMode
	}{
		"routed":      {"Node", v1alpha1.ObservedUp, 1, byKubeProxy},
		"terminating": {"Node", v1alpha1.ObservedDraining, 0, byKubeProxy},
		"weighted":    {"Node", v1alpha1.ObservedUp, 2, byDirectors},
		"on the LAN":  {"DR Node", v1alpha1.ObservedUp, 1, byDirectors},
	} {
		t.Run(name, func(t *testing.T) {
			s := newAutoFixture(t, web("web"))
			report := func(methods string, pods ...v1alpha1.RealServerStatus) {
				vs := &s.servers()[0]
				vs.Status.ObservedGeneration = vs.Generation
				vs.Status.ForwardingMethods = strings.Fields(methods)
				vs.Status.RealServers = pods
				if err := s.api.Status().Update(t.Context(), vs); err != nil {
					t.Fatal(err)
				}
			}
			report(tc.methods, v1alpha1.RealServerStatus{Pod: "web", State: tc.state, Weight: tc.weight})
			s.wantAuto(tc.want)

			report("")
			s.restart()
			s.controller.InternalClients = forwarding.Auto
			s.wantAuto(tc.want)

			s.patch(&s.servers()[0], `{"metadata":{"annotations":null}}`)
			s.wantAuto(byKubeProxy)
		})
	}
}

// The manager reads a VirtualServer from the API server before it writes it, so this does not use the cache.
func TestDirectRoutingIsFoundInTheStatusOfVersion090(t *testing.T) {
	s := newAutoFixture(t, web("web"))
	vs := &s.servers()[0]
	vs.Status.ObservedGeneration = vs.Generation
	vs.Status.Display = &v1alpha1.VirtualServerDisplay{Methods: "DR,Node"}
	vs.Status.RealServers = []v1alpha1.RealServerStatus{{Address: "10.0.0.1", Pod: "web-1", State: v1alpha1.ObservedUp, Weight: 1}}
	if err := s.api.Status().Update(t.Context(), vs); err != nil {
		t.Fatal(err)
	}
	s.wantAuto(byDirectors)
}
