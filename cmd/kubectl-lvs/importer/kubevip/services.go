package kubevip

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// readServices grants the addresses that Services have outside their ranges, because kube-vip announces any address.
func (r *reader) readServices() {
	if r.services == nil && len(r.config.Pool.Allow) == 0 {
		return
	}
	var outside []v1alpha1.AddressRange
	owners := map[netip.Addr]string{}
	sources := map[string][]v1alpha1.AddressRange{}
	namespaces, found := map[string]bool{}, false
	for _, o := range r.objects {
		if o.Type() != "v1/Service" {
			continue
		}
		// A cluster has too many other Services for a note on each.
		r.read[o.ID()] = true
		if !r.handles(o) {
			continue
		}
		found = true
		o.ReportAnnotations("kube-vip.io/", annotations, r.Report)
		namespace := cmp.Or(o.Metadata.Namespace, metav1.NamespaceDefault)
		addresses := r.addressesOf(o)
		r.reportSecondFamily(o, addresses)
		r.reportOmittedFamily(o, addresses)
		sources[namespace] = append(sources[namespace], r.readEgress(o, namespace, addresses)...)
		for _, addr := range addresses {
			owners[addr] = cmp.Or(owners[addr], namespace)
			if owners[addr] != namespace {
				r.Warnf(o.Pos, "Services of different namespaces share %s; annotate them with lvs-operator.io/share first", addr)
			}
			if !r.granted(namespace, addr) {
				namespaces[namespace] = true
				outside = append(outside, v1alpha1.AddressRange(addr.String()))
			}
		}
	}
	if !found && len(r.rules()) > 0 {
		r.Warnf(r.config.Pos, "a Service with an address outside its ranges is not taken over; to grant such addresses, import the Services too")
	}
	slices.Sort(outside)
	selector := selectNamespaces(metav1.LabelSelectorOpIn, slices.Sorted(maps.Keys(namespaces)))
	r.addRule("requested", v1alpha1.ServicesOnRequest, outside, selector)
	r.allowEgress(sources)
}

// reportSecondFamily warns if a dual-stack Service has one address, and a range can give it another.
func (r *reader) reportSecondFamily(o manifest.Object, addresses []netip.Addr) {
	policy := corev1.IPFamilyPolicy(o.Spec["ipFamilyPolicy"].Value)
	dualStack := policy == corev1.IPFamilyPolicyPreferDualStack || policy == corev1.IPFamilyPolicyRequireDualStack
	if !dualStack || len(addresses) != 1 {
		return
	}
	otherFamily := func(span iprange.Range) bool { return span.First().Is4() != addresses[0].Is4() }
	for _, rule := range r.rules() {
		if rule.Services == v1alpha1.ServicesAutomatic && slices.ContainsFunc(iprange.ParseAll(rule.Addresses), otherFamily) {
			r.Warnf(o.Pos, "Service %.60q has only %s, and can gain an address of the other family; "+
				"to prevent that, first set its ipFamilyPolicy to SingleStack", o.Metadata.Name, addresses[0])
			return
		}
	}
}

// reportOmittedFamily warns of an address that kube-proxy leaves open and the manager closes.
func (r *reader) reportOmittedFamily(o manifest.Object, addresses []netip.Addr) {
	var texts []string
	if field := o.Spec["loadBalancerSourceRanges"]; field.Decode(&texts) != nil || len(texts) == 0 {
		texts = strings.Split(o.Metadata.Annotations[corev1.AnnotationLoadBalancerSourceRangesKey], ",")
	}
	var networks []netip.Prefix
	for _, text := range texts {
		if network, err := netip.ParsePrefix(strings.TrimSpace(text)); err == nil {
			networks = append(networks, network)
		}
	}
	for _, addr := range addresses {
		opens := func(network netip.Prefix) bool { return network.Bits() == 0 || network.Addr().Is4() == addr.Is4() }
		if len(networks) > 0 && !slices.ContainsFunc(networks, opens) {
			r.Warnf(o.Pos, "%s will admit no client, because the source ranges of Service %.60q omit its family; "+
				"first add your clients' networks", addr, o.Metadata.Name)
		}
	}
}

func (r *reader) handles(service manifest.Object) bool {
	if service.Spec["type"].Value != string(corev1.ServiceTypeLoadBalancer) || service.Metadata.Annotations["kube-vip.io/ignore"] == "true" {
		return false
	}
	if class := service.Spec["loadBalancerClass"].Value; class != "" {
		return slices.Contains(r.config.Chart.ExtraClasses, class)
	}
	return r.config.Chart.WithoutClass
}

// addressesOf returns the addresses that a Service requests, or else has.
func (r *reader) addressesOf(o manifest.Object) (addresses []netip.Addr) {
	var service struct {
		Status struct {
			LoadBalancer struct{ Ingress []struct{ IP string } } `yaml:"loadBalancer"`
		}
	}
	if err := o.Decode(&service); err != nil {
		r.Errorf(o.Pos, "the status of Service %.60q is invalid", o.Metadata.Name)
	}
	var texts []string
	if requested := cmp.Or(o.Metadata.Annotations["kube-vip.io/loadbalancerIPs"], o.Spec["loadBalancerIP"].Value); requested != "" {
		texts = strings.Split(requested, ",")
	} else {
		for _, ingress := range service.Status.LoadBalancer.Ingress {
			texts = append(texts, ingress.IP)
		}
	}
	for _, text := range texts {
		problem := ""
		switch addr, _ := netip.ParseAddr(strings.TrimSpace(text)); {
		case addr.IsUnspecified():
			problem = noDHCP
		case !addr.IsGlobalUnicast() || addr.Is4In6() || addr.Zone() != "":
			problem = "it is not a global unicast address"
		case addr == r.config.Chart.ControlPlane:
			problem = "no Service can share the API server's VIP; give it another address first"
		case slices.ContainsFunc(addresses, func(other netip.Addr) bool { return other.Is4() == addr.Is4() }):
			problem = "a Service gets one address of each family; create another Service for it"
		default:
			addresses = append(addresses, addr)
			continue
		}
		r.Errorf(o.Pos, "the address %.60q of Service %.60q is not imported: %s", text, o.Metadata.Name, problem)
	}
	return addresses
}

func (r *reader) granted(namespace string, addr netip.Addr) bool {
	return slices.ContainsFunc(slices.Concat(r.config.Pool.Allow, r.sharedRules()), func(rule v1alpha1.AllowRule) bool {
		selector, err := metav1.LabelSelectorAsSelector(&rule.NamespaceSelector)
		return err == nil && selector.Matches(labels.Set{corev1.LabelMetadataName: namespace}) && iprange.ParseAll(rule.Addresses).Contains(addr)
	})
}
