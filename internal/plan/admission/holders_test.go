package admission

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

// madeFor returns the VirtualServer of Service web.
func madeFor(namespace string, age int, port int32) *spectest.Server {
	const service = "web"
	s := spectest.NewServer(namespace, service, age).WithPort(port, v1alpha1.ProtocolTCP).WithAddresses("192.168.11.230")
	s.Labels = map[string]string{v1alpha1.LabelService: service}
	return s
}

// The address is outside the pool's allow list.
func TestAddressClaimReplacesTheAllowListForServices(t *testing.T) {
	web, blog := types.NamespacedName{Namespace: "shop", Name: "web"}, types.NamespacedName{Namespace: "blog", Name: "web"}
	byHand := spectest.NewServer("blog", "web", 1).WithPort(443, v1alpha1.ProtocolTCP).WithAddresses("192.168.11.230")
	for name, tc := range map[string]struct {
		holders []types.NamespacedName
		all     []v1alpha1.VirtualServer
		want    []rejectedAs
	}{
		"the holder":                   {[]types.NamespacedName{web}, []v1alpha1.VirtualServer{madeFor("shop", 0, 80).Object()}, nil},
		"a former holder":              {nil, []v1alpha1.VirtualServer{madeFor("shop", 0, 80).Object()}, []rejectedAs{{"shop/web", "AddressNotAllowed"}}},
		"two holders":                  {[]types.NamespacedName{web, blog}, []v1alpha1.VirtualServer{madeFor("shop", 0, 80).Object(), madeFor("blog", 1, 443).Object()}, nil},
		"a holder and a former holder": {[]types.NamespacedName{blog}, []v1alpha1.VirtualServer{madeFor("shop", 0, 80).Object(), madeFor("blog", 1, 443).Object()}, []rejectedAs{{"shop/web", "AddressNotAllowed"}}},
		"a user's VirtualServer on the same address": {[]types.NamespacedName{web}, []v1alpha1.VirtualServer{madeFor("shop", 0, 80).Object(), byHand.Object()}, []rejectedAs{{"blog/web", "AddressNotAllowed"}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := testInput(tc.all...)
			spec := &v1alpha1.AddressClaimSpec{DirectorPoolName: "default"}
			for _, holder := range tc.holders {
				spec.Holders = append(spec.Holders, v1alpha1.AddressHolder{Namespace: holder.Namespace, Service: holder.Name})
			}
			s.AddressClaims = map[netip.Addr]*v1alpha1.AddressClaimSpec{netip.MustParseAddr("192.168.11.230"): spec}
			_, rejections := admit(s)
			if diff := cmp.Diff(tc.want, summarize(rejections), cmp.AllowUnexported(rejectedAs{})); diff != "" {
				t.Errorf("rejections (-want +got):\n%s", diff)
			}
		})
	}
}

// The rival is older, and all namespaces may use the address.
func TestHoldersKeepTheirAddressAndPorts(t *testing.T) {
	const vip = "192.168.11.200"
	shop := v1alpha1.AddressHolder{Namespace: "shop", Service: "web", Ports: []string{"80/TCP"}}
	blog := v1alpha1.AddressHolder{Namespace: "blog", Service: "web", Ports: []string{"443/TCP"}}
	older := func(namespace string, port int32) *spectest.Server {
		return spectest.NewServer(namespace, "older", 0).WithPort(port, "TCP")
	}
	labeled := func(s *spectest.Server) *spectest.Server {
		s.Labels = map[string]string{v1alpha1.LabelService: "web"}
		return s
	}
	for name, test := range map[string]struct {
		rival   *spectest.Server
		sharers []v1alpha1.AddressHolder
		want    string
	}{
		"another namespace":               {older("blog", 8080), nil, "AddressInUse"},
		"another namespace, with a label": {labeled(older("blog", 80)), nil, "AddressNotAllowed"},
		"the holder's own port":           {older("shop", 80), nil, "Conflict"},
		"a free port beside the holder":   {older("shop", 8080), nil, ""},
		"a sharer takes the port":         {older("blog", 80), []v1alpha1.AddressHolder{blog}, "Conflict"},
		"a sharer's Service is edited":    {labeled(older("blog", 80)), []v1alpha1.AddressHolder{blog}, "Conflict"},
		"a sharer uses a free port":       {older("blog", 8080), []v1alpha1.AddressHolder{blog}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := testInput(test.rival.Object(), madeFor("shop", 1, 80).WithAddresses(vip).Object())
			s.AddressClaims = map[netip.Addr]*v1alpha1.AddressClaimSpec{netip.MustParseAddr(vip): {DirectorPoolName: "default", Holders: append(test.sharers, shop)}}
			a, rejections := admit(s)
			if owner := ownerOfPort80(a); owner != "shop/web" {
				t.Errorf("port 80 belongs to %q", owner)
			}
			var want []rejectedAs
			if test.want != "" {
				want = []rejectedAs{{test.rival.Namespace + "/older", test.want}}
			}
			if diff := cmp.Diff(want, summarize(rejections), cmp.AllowUnexported(rejectedAs{})); diff != "" {
				t.Fatalf("rejections (-want +got):\n%s", diff)
			}
			if want != nil && strings.Contains(rejections[0].Message, "shop") {
				t.Errorf("the message names the holder's namespace: %s", rejections[0].Message)
			}
		})
	}
}

func TestAddressClaimWithoutHoldersRejectsNothing(t *testing.T) {
	s := testInput(spectest.NewServer("blog", "web", 0).Object())
	s.AddressClaims = map[netip.Addr]*v1alpha1.AddressClaimSpec{netip.MustParseAddr("192.168.11.200"): {HeldFor: []v1alpha1.FormerAddressHolder{{Namespace: "shop", Service: "web"}}}}
	if _, rejections := admit(s); len(rejections) > 0 {
		t.Errorf("rejections = %v, want none", rejections)
	}
}

func TestAddressClaimGrantsNothingInAnotherPool(t *testing.T) {
	s := testInput(madeFor("shop", 0, 80).Object())
	s.AddressClaims = map[netip.Addr]*v1alpha1.AddressClaimSpec{
		netip.MustParseAddr("192.168.11.230"): {DirectorPoolName: "office", Holders: []v1alpha1.AddressHolder{{Namespace: "shop", Service: "web"}}},
	}
	if _, rejections := admit(s); len(rejections) != 1 || rejections[0].Reason != v1alpha1.ReasonAddressNotAllowed {
		t.Errorf("rejections = %v, want AddressNotAllowed", rejections)
	}
}

func TestFixedVirtualServerDoesNotDisplaceAnotherNamespace(t *testing.T) {
	reported := func(s *spectest.Server, accepted metav1.ConditionStatus, since int) v1alpha1.VirtualServer {
		s.Status.Conditions = []metav1.Condition{{
			Type: v1alpha1.ConditionAccepted, Status: accepted, LastTransitionTime: metav1.NewTime(spectest.Birth.Add(time.Duration(since) * time.Second)),
		}}
		return s.Object()
	}
	for name, test := range map[string]struct {
		refusedSince int
		newer        v1alpha1.VirtualServer
		want         string
	}{
		"the address was free when the newer one was created": {1, reported(spectest.NewServer("shop", "new", 10), "True", 11), "shop/new"},
		"the newer one was created before the rejection":      {20, reported(spectest.NewServer("shop", "new", 10), "True", 20), "blog/old"},
		"the newer one is rejected too":                       {1, reported(spectest.NewServer("shop", "new", 10), "False", 11), "blog/old"},
		"the newer one is being deleted":                      {1, reported(spectest.Deleting(spectest.NewServer("shop", "new", 10)), "True", 11), "blog/old"},
		"within one namespace":                                {1, reported(spectest.NewServer("blog", "new", 10), "True", 11), "blog/old"},
	} {
		a, _ := admit(testInput(reported(spectest.NewServer("blog", "old", 0), "False", test.refusedSince), test.newer))
		if owner := ownerOfPort80(a); owner != test.want {
			t.Errorf("%s: the port belongs to %q, want %s", name, owner, test.want)
		}
	}
}

func TestRejectionHidesNamesFromOtherNamespaces(t *testing.T) {
	_, rejections := admit(testInput(
		spectest.NewServer("shop", "web", 0).WithAddresses("192.168.11.200", "192.168.11.201").Object(),
		spectest.NewServer("blog", "web", 1).WithRealServers("192.168.11.201").Object()))
	if len(rejections) != 1 || strings.Contains(rejections[0].Message, "shop") {
		t.Errorf("rejections = %v, want one that does not name namespace shop", rejections)
	}
}
