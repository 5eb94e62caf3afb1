package kubevip

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

const podCIDRVariable = "egress_podcidr"

// readEgress reports the annotation that replaces kube-vip's, because the import writes no Services. It returns the
// addresses from which the pool must allow egress.
func (r *reader) readEgress(o manifest.Object, namespace string, addresses []netip.Addr) (sources []v1alpha1.AddressRange) {
	name, given := o.Metadata.Name, o.Metadata.Annotations
	if given["kube-vip.io/egress"] != "true" {
		return nil
	}
	value, err := egressAnnotation(given)
	switch {
	case len(validation.IsDNS1123Label(name))+len(validation.IsDNS1123Label(namespace)) > 0:
		err = errors.New("its name or namespace is invalid")
	case len(addresses) == 0:
		err = errors.New("it has no address; import the output of kubectl get services")
	}
	if err != nil {
		r.Errorf(o.Pos, "the egress of Service %.60q is not imported: %v", name, err)
		return nil
	}
	if given["kube-vip.io/egress-destination-ports"] != "" {
		r.Acceptablef(o.Pos, "egress-destination-ports",
			"kube-vip.io/egress-destination-ports is not imported: egress applies to all ports; list the servers in destinations")
	}
	if given["kube-vip.io/egress-ipv6"] == "true" && slices.ContainsFunc(addresses, netip.Addr.Is4) {
		r.Warnf(o.Pos, "egress will also apply to IPv4; to prevent that, add 0.0.0.0/0 to except")
	}
	r.Warnf(o.Pos, "pods connect from the VIP once you run: kubectl -n %s annotate service %s %s='%s'",
		namespace, name, v1alpha1.AnnotationEgress, value)
	for _, addr := range addresses {
		sources = append(sources, v1alpha1.AddressRange(addr.String()))
		r.requirePodNetwork(o, addr)
	}
	return sources
}

// egressAnnotation returns a value without single quotes.
func egressAnnotation(given map[string]string) (string, error) {
	allowed, allowedErr := parseNetworks(given["kube-vip.io/egress-allowed-networks"])
	denied, deniedErr := parseNetworks(given["kube-vip.io/egress-denied-networks"])
	if err := cmp.Or(allowedErr, deniedErr); err != nil {
		return "", err
	}
	if len(allowed)+len(denied) == 0 {
		return "true", nil
	}
	value, err := json.Marshal(v1alpha1.Egress{Destinations: allowed, Except: denied})
	return string(value), err
}

func parseNetworks(list string) (networks []v1alpha1.AddressRange, _ error) {
	for text := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		network, err := netip.ParsePrefix(text)
		if addr, addrErr := netip.ParseAddr(text); addrErr == nil {
			network, err = addr.Prefix(addr.BitLen())
		}
		if err != nil || network.Addr().Is4In6() {
			return nil, fmt.Errorf("%.60q is not a network", text)
		}
		if canonical := v1alpha1.AddressRange(network.Masked().String()); !slices.Contains(networks, canonical) {
			networks = append(networks, canonical)
		}
		if len(networks) > model.MaxRuleAddresses {
			return nil, fmt.Errorf("a list has more than %d networks", model.MaxRuleAddresses)
		}
	}
	return networks, nil
}

// requirePodNetwork imports the pod networks. Without the variable, kube-vip reads them from the cluster.
func (r *reader) requirePodNetwork(service manifest.Object, vip netip.Addr) {
	networks := r.options.PodNetworks
	flag := source.Flag{Name: "pod-network", Value: "CIDR"}
	if r.services != nil && len(networks) == 0 {
		var err error
		if networks, err = parseNetworks(r.services.text(podCIDRVariable)); err != nil {
			r.Needf(r.services.at(podCIDRVariable), flag, "%s is not imported: %v", podCIDRVariable, err)
		}
	}
	if len(networks) > 0 {
		r.config.Pool.Egress = &v1alpha1.PoolEgress{PodNetworks: networks}
	}
	if !slices.ContainsFunc(iprange.ParseAll(networks), func(n iprange.Range) bool { return n.First().Is4() == vip.Is4() }) {
		r.Needf(service.Pos, flag,
			"egress from %s needs the cluster's pod network, which the input lacks; set pool.egress.podNetworks with --pod-network", vip)
	}
}

// allowEgress grants each namespace only its own addresses.
func (r *reader) allowEgress(sources map[string][]v1alpha1.AddressRange) {
	for _, namespace := range slices.Sorted(maps.Keys(sources)) {
		added := len(r.config.Pool.Allow)
		r.addRule("egress", "", sources[namespace], selectNamespaces(metav1.LabelSelectorOpIn, []string{namespace}))
		for i := added; i < len(r.config.Pool.Allow); i++ {
			r.config.Pool.Allow[i].Egress = v1alpha1.PermissionAllowed
		}
	}
}
