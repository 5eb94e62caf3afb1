package service

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// FuzzRequest checks that any annotation causes few problems, and that the cache keeps all that a request depends on.
func FuzzRequest(f *testing.F) {
	f.Add(v1alpha1.AnnotationAddresses, "192.0.2.1, ::ffff:192.0.2.2,fe80::1%eth0,x,0.0.0.0")
	f.Add("lbipam.cilium.io/sharing-cross-namespace", "a, b,*")
	f.Add("kube-vip.io/egress", "true")
	f.Add(corev1.AnnotationLoadBalancerSourceRangesKey, "10.0.0.0/8,::/0")
	f.Add("metallb.io/loadBalancerIPs", strings.Repeat("x,", 60000))
	f.Fuzz(func(t *testing.T, name, value string) {
		service := web("web", annotated("lbipam.cilium.io/sharing-key", "key", name, value))
		cached := service.DeepCopy()
		trimService(cached)
		trimService(cached)
		if name == stubMarker || isStub(cached) {
			if size := textSize(cached); size > 1024 {
				t.Errorf("the stub has %d bytes", size)
			}
			return
		}
		request, problems := requestOf(service, Dialects())
		fromCache, _ := requestOf(cached, Dialects())
		if diff := cmp.Diff(request, fromCache, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" || len(problems) > 8 {
			t.Errorf("got %d problems, and the request differs in the cache:\n%s", len(problems), diff)
		}
	})
}

// FuzzDenyList checks that a client is in the allow list exactly if it is not in the deny list.
func FuzzDenyList(f *testing.F) {
	f.Add("10.0.0.0/8,192.0.2.7/32", "192.0.2.6")
	f.Add("10.0.0.0/8,10.1.0.0/16", "10.1.2.3")
	f.Add("2001:db8::1/128", "2001:db8::1")
	f.Fuzz(func(t *testing.T, list, text string) {
		service := web("web", annotated(corev1.AnnotationLoadBalancerSourceRangesKey, list, ciliumSourcePolicy, "deny"))
		denied, _ := listedNetworks(service)
		client, _ := netip.ParseAddr(text)
		if sourceRangeProblem(service, 1) != nil || !client.IsValid() || client.Zone() != "" || client.Is4In6() {
			return
		}
		allowed := sourceRanges(service, client)
		admitted := len(allowed) == 0 || iprange.ParseAll(allowed).Contains(client)
		if admitted == slices.ContainsFunc(denied, func(p netip.Prefix) bool { return p.Contains(client) }) {
			t.Errorf("%s is in both or neither of %v and %v", client, denied, allowed)
		}
	})
}
