//go:build envtest

package main

import (
	"net/netip"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// TestStoredObjectsOf0305ef6RoundTrip stores every field that was added after the first release.
func TestStoredObjectsOf0305ef6RoundTrip(t *testing.T) {
	for _, made := range []func() *v1alpha1.VirtualServer{checkedPods, checkedByEndpoint} {
		vs := made()
		store(t, vs)
		var got v1alpha1.VirtualServer
		read(t, vs, &got)
		compare(t, vs.Name, made().Spec, got.Spec)
		compare(t, vs.Name, made().Status, got.Status)
	}

	pool, reporting, prepared, claim := servicesPool(), proxyDirector(), forwardingNode(), addressClaim()
	store(t, pool, reporting, prepared)
	pool.Status = servicesPool().Status
	if err := server.Client.Status().Update(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	if err := server.Client.Create(t.Context(), claim); err != nil {
		t.Fatal(err)
	}
	var gotPool v1alpha1.DirectorPool
	read(t, pool, &gotPool)
	compare(t, "DirectorPool", servicesPool().Spec, gotPool.Spec)
	compare(t, "DirectorPool", servicesPool().Status, gotPool.Status)
	var gotDirector v1alpha1.Director
	read(t, reporting, &gotDirector)
	compare(t, "Director", proxyDirector().Status, gotDirector.Status)
	var gotNode v1alpha1.RealServerNode
	read(t, prepared, &gotNode)
	compare(t, "RealServerNode", forwardingNode().Status, gotNode.Status)
	var claims v1alpha1.AddressClaimList
	if err := server.Client.List(t.Context(), &claims); err != nil || len(claims.Items) != 1 {
		t.Fatalf("%d AddressClaims (%v), want 1", len(claims.Items), err)
	}
	compare(t, "AddressClaim", addressClaim().Spec, claims.Items[0].Spec)
}

// check is the first release's health check with another type.
func check(name string, kind v1alpha1.HealthCheckType, change func(*v1alpha1.HealthCheck)) v1alpha1.HealthCheck {
	made := virtualServer().Spec.HealthChecks[0]
	made.Name, made.Type = name, kind
	change(&made)
	return made
}

func checkedPods() *v1alpha1.VirtualServer {
	vs := virtualServer()
	vs.Name = "checked-pods"
	vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodNode
	vs.Spec.Ports = []v1alpha1.Port{
		{Name: "http", Port: 80, Protocol: v1alpha1.ProtocolTCP, TargetPort: intstr.FromInt32(8080)},
		{Name: "https", Port: 443, Protocol: v1alpha1.ProtocolTCP, TargetPort: intstr.FromString("tls")},
	}
	vs.Spec.SourceRanges = []v1alpha1.AddressRange{"10.0.0.0/8"}
	vs.Spec.InternalClients = v1alpha1.InternalClientsClusterProxy
	vs.Spec.WhenAllFail = v1alpha1.WhenAllFailStop
	vs.Spec.HealthChecks = []v1alpha1.HealthCheck{
		check("vip", v1alpha1.HealthCheckTCP, func(c *v1alpha1.HealthCheck) { c.Port, c.Target = 0, v1alpha1.HealthCheckVirtualAddress }),
		check("icmp", v1alpha1.HealthCheckICMP, func(c *v1alpha1.HealthCheck) { c.Port = 0 }),
		check("grpc", v1alpha1.HealthCheckGRPC, func(c *v1alpha1.HealthCheck) { c.GRPC = &v1alpha1.GRPCCheck{Service: "shop"} }),
		check("smtp", v1alpha1.HealthCheckSMTP, func(c *v1alpha1.HealthCheck) { c.SMTP = &v1alpha1.SMTPCheck{HelloName: "lb"} }),
		check("dns", v1alpha1.HealthCheckDNS, func(c *v1alpha1.HealthCheck) {
			c.DNS = &v1alpha1.DNSCheck{Name: "example.org", Type: v1alpha1.DNSType("A")}
		}),
		check("udp", v1alpha1.HealthCheckUDP, func(c *v1alpha1.HealthCheck) {
			c.UDP = &v1alpha1.UDPCheck{Payload: "00 01", Reply: v1alpha1.UDPReply("Required"), ReplyBegins: "00"}
		}),
		check("http", v1alpha1.HealthCheckHTTP, func(c *v1alpha1.HealthCheck) {
			c.TLS = &v1alpha1.TLSCheck{ServerName: "example.org", CABundle: "-----BEGIN CERTIFICATE-----"}
			c.HTTP = &v1alpha1.HTTPCheck{
				Method: v1alpha1.HTTPMethodGet, Path: "/healthz", Host: "example.org",
				Headers:  []v1alpha1.HTTPHeader{{Name: "Accept", Value: "text/plain"}},
				Statuses: []intstr.IntOrString{intstr.FromInt32(200), intstr.FromString("300-399")},
				Body:     &v1alpha1.HTTPBody{Contains: "ok", Matches: "^ok", MatchesNot: "error", MD5: "444bcb3a3fcf8389296c49467f27e1d6"},
				Weight:   &v1alpha1.HTTPWeight{Minimum: 1, Maximum: 100},
			}
		}),
	}
	vs.Status.Display.Methods = "DR,Node"
	return vs
}

func checkedByEndpoint() *v1alpha1.VirtualServer {
	vs := virtualServer()
	vs.Name, vs.Spec.PodSelector, vs.Spec.ServiceName, vs.Spec.HealthChecks = "checked-by-endpoint", nil, "", nil
	for i, endpoint := range []v1alpha1.HTTPEndpoint{{Address: "192.168.11.9"}, {ServiceName: "checker"}} {
		vs.Spec.HealthChecks = append(vs.Spec.HealthChecks, check([]string{"host", "service"}[i], v1alpha1.HealthCheckHTTP, func(c *v1alpha1.HealthCheck) {
			c.HTTP = &v1alpha1.HTTPCheck{Method: v1alpha1.HTTPMethodHead, Path: "/", Endpoint: &endpoint}
		}))
	}
	return vs
}

func servicesPool() *v1alpha1.DirectorPool {
	pool := directorPool()
	pool.Name = "services"
	pool.Spec.Notify = &v1alpha1.Notify{URL: "http://10.0.0.9:8080/lvs"}
	rule := &pool.Spec.Allow[0]
	rule.Name, rule.Services = "web", v1alpha1.ServicesAutomatic
	rule.ServiceSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"tier": "web"}}
	pool.Status = v1alpha1.DirectorPoolStatus{Used: "1/21", Ranges: []v1alpha1.RangeStatus{{Name: "web", Addresses: 21, Used: 1}}}
	return pool
}

func proxyDirector() *v1alpha1.Director {
	d := reportingDirector()
	d.Name, d.Spec.NodeName = "node-b", "node-b"
	d.Status.Addresses, d.Status.OccupiedAddresses = []string{"192.168.11.31/24"}, []string{"192.168.11.210"}
	d.Status.KubeProxyMode = v1alpha1.KubeProxyIPVS
	return d
}

func forwardingNode() *v1alpha1.RealServerNode {
	n := realServerNode()
	n.Name, n.Spec.NodeName = "node-b", "node-b"
	n.Status.Addresses, n.Status.VirtualServers = []string{"192.168.11.31/24"}, []string{"default/checked-pods"}
	n.Status.HandedOnPods, n.Status.HandOnProblem = []string{"u2"}, "no route"
	n.Status.Pods[0].Reason = v1alpha1.ReasonOwnNetworkStack
	n.Status.Counts.NetworkNamespaces = new(int32(1))
	return n
}

func addressClaim() *v1alpha1.AddressClaim {
	return &v1alpha1.AddressClaim{
		ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.AddressClaimName(netip.MustParseAddr("192.168.11.211"))},
		Spec: v1alpha1.AddressClaimSpec{
			Address: "192.168.11.211", DirectorPoolName: "services",
			Holders: []v1alpha1.AddressHolder{{Namespace: "default", Service: "web", UID: "u3", Ports: []string{"80/TCP"}, Share: "key", Range: "web"}},
			HeldFor: []v1alpha1.FormerAddressHolder{{Namespace: "default", Service: "old", Until: then()}},
		},
	}
}
