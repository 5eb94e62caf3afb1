package kubevip

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// GlobalRule names the rule for all namespaces as the chart value range does.
const GlobalRule = "services"

const (
	global = "global"
	noDHCP = "it requests DHCP; reserve fixed addresses instead"
)

var (
	rangeKey = regexp.MustCompile(`^(?:cidr|range)-(.+)$`)
	// chartName matches the names that Helm charts give to the ConfigMap.
	chartName = regexp.MustCompile(`kube-?vip`)
)

// data returns the entries of a ConfigMap, or nil for other objects.
func data(o manifest.Object) map[string]value {
	var nodes map[string]yaml.Node
	if o.Type() != "v1/ConfigMap" || o.Data.Decode(&nodes) != nil {
		return nil
	}
	entries := map[string]value{}
	for key, node := range nodes {
		entries[key] = value{pos: source.Pos{File: o.Pos.File, Line: node.Line}, text: textOf(&node)}
	}
	return entries
}

// dataOf returns the entries of the ConfigMap that a container refers to, or nil if the input lacks it.
func (r *reader) dataOf(name string) (entries map[string]value) {
	for _, o := range r.objects {
		if o.Type() == "v1/ConfigMap" && o.Metadata.Name == name && name != "" {
			r.read[o.ID()] = true
			entries = data(o)
		}
	}
	return entries
}

// rangeData returns the entries of the cloud provider's ConfigMap.
func (r *reader) rangeData() map[string]value {
	var found []manifest.Object
	for _, o := range r.objects {
		named := o.Type() == "v1/ConfigMap" && slices.Contains(r.configMaps, o.Metadata.Name)
		switch hasRanges := slices.ContainsFunc(slices.Collect(maps.Keys(data(o))), rangeKey.MatchString); {
		case named || hasRanges && chartName.MatchString(o.Metadata.Name):
			r.read[o.ID()] = true
			found = append(found, o)
			if !hasRanges {
				r.Warnf(o.Pos, "ConfigMap %.60q has no valid key cidr-NAMESPACE or range-NAMESPACE", o.Metadata.Name)
			}
		case hasRanges:
			r.Warnf(o.Pos, "if ConfigMap %.60q holds kube-vip's ranges, import the cloud provider's Deployment too", o.Metadata.Name)
		}
	}
	found = manifest.Distinct(found, r.Report)
	if len(found) == 0 {
		return nil
	}
	kept := found[max(slices.IndexFunc(found, func(o manifest.Object) bool { return o.Metadata.Name == r.configMaps[0] }), 0)]
	for _, o := range found {
		if o.ID() != kept.ID() {
			r.Errorf(o.Pos, "ConfigMap %.60q is not imported: the cloud provider reads only one, and %s is imported", o.Metadata.Name, kept.Pos)
		}
	}
	return data(kept)
}

// readRanges adds a rule for each namespace that has its own range, and one for all others.
func (r *reader) readRanges(more []v1alpha1.AddressRange) {
	entries := r.rangeData()
	byNamespace := map[string][]v1alpha1.AddressRange{}
	for key, v := range entries {
		m := rangeKey.FindStringSubmatch(key)
		if m == nil {
			r.reportOption(key, v)
			continue
		}
		switch namespace, used := m[1], keyFor(m[1], entries); {
		case len(validation.IsDNS1123Label(namespace)) > 0:
			r.Warnf(v.pos, "%.80s is not imported: no namespace can have this name", key)
		case key != used:
			r.Warnf(v.pos, "%s is not imported: the cloud provider uses %s instead", key, used)
		default:
			byNamespace[namespace] = r.parseList(v, entries["skip-end-ips-in-cidr"].text == "true")
		}
	}
	shared := slices.Concat(byNamespace[global], more)
	delete(byNamespace, global)
	namespaces := slices.Sorted(maps.Keys(byNamespace))
	r.addRule(GlobalRule, v1alpha1.ServicesAutomatic, shared, selectNamespaces(metav1.LabelSelectorOpNotIn, namespaces))
	for _, namespace := range namespaces {
		r.addRule(namespace, v1alpha1.ServicesAutomatic, byNamespace[namespace], selectNamespaces(metav1.LabelSelectorOpIn, []string{namespace}))
	}
}

// rules returns all rules that give addresses to Services. kube-vip also announces those that MetalLB assigns.
func (r *reader) rules() []v1alpha1.AllowRule {
	return slices.Concat(r.config.Pool.Allow, r.options.MetalLB)
}

// sharedRules returns the rules of MetalLB that can replace one of kube-vip's. With BGP none can, because a
// range also needs kube-vip's mode. The input has the names of namespaces, but not their labels.
func (r *reader) sharedRules() []v1alpha1.AllowRule {
	if r.services == nil || r.config.Pool.BGP != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.options.MetalLB), func(rule v1alpha1.AllowRule) bool {
		return !selectsByName(rule.NamespaceSelector) || rule.ServiceSelector != nil
	})
}

// selectsByName reports whether a selector needs no other label than a namespace's name.
func selectsByName(selector metav1.LabelSelector) bool {
	keys := slices.Collect(maps.Keys(selector.MatchLabels))
	for _, requirement := range selector.MatchExpressions {
		keys = append(keys, requirement.Key)
	}
	return !slices.ContainsFunc(keys, func(key string) bool { return key != corev1.LabelMetadataName })
}

// inMetalLBPool reports whether a pool of MetalLB already offers a range to all Services.
func (r *reader) inMetalLBPool(addresses v1alpha1.AddressRange) bool {
	span, _ := iprange.Parse(string(addresses))
	covers := func(pool iprange.Range) bool { return pool.Contains(span.First()) && pool.Contains(span.Last()) }
	return slices.ContainsFunc(r.sharedRules(), func(rule v1alpha1.AllowRule) bool {
		unrestricted := rule.Services == v1alpha1.ServicesAutomatic && rule.NamespaceSelector.Size() == 0
		return unrestricted && slices.ContainsFunc(iprange.ParseAll(rule.Addresses), covers)
	})
}

// keyFor returns the one key that the cloud provider uses for a namespace. A global CIDR hides a namespace's range.
func keyFor(namespace string, entries map[string]value) string {
	keys := []string{"cidr-" + namespace, "cidr-" + global, "range-" + namespace}
	return keys[slices.IndexFunc(keys, func(key string) bool { return entries[key] != value{} })]
}

func selectNamespaces(operator metav1.LabelSelectorOperator, names []string) (selector metav1.LabelSelector) {
	if len(names) > 0 {
		selector.MatchExpressions = []metav1.LabelSelectorRequirement{{Key: corev1.LabelMetadataName, Operator: operator, Values: names}}
	}
	return selector
}

func (r *reader) addRule(name string, mode v1alpha1.ServiceAddresses, addresses []v1alpha1.AddressRange, in metav1.LabelSelector) {
	allow := &r.config.Pool.Allow
	taken := func(name string) bool {
		return slices.ContainsFunc(*allow, func(rule v1alpha1.AllowRule) bool { return rule.Name == name })
	}
	seen := map[v1alpha1.AddressRange]bool{}
	addresses = slices.DeleteFunc(addresses, func(a v1alpha1.AddressRange) bool {
		repeated := seen[a]
		seen[a] = true
		return repeated
	})
	for list := range slices.Chunk(addresses, model.MaxRuleAddresses) {
		if len(*allow) > model.MaxRules {
			return // model.Build refuses the input.
		}
		rule := v1alpha1.AllowRule{Name: model.FreeName(name, taken), Services: mode, Addresses: list, NamespaceSelector: in}
		*allow = append(*allow, rule)
	}
}

func (r *reader) parseList(v value, skipEnds bool) (ranges []v1alpha1.AddressRange) {
	if manifest.HasVariable(v.text) {
		r.Errorf(v.pos, "the range is not imported: %s", manifest.Unrendered)
		return nil
	}
	for text := range strings.SplitSeq(v.text, ",") {
		addresses, err := ParseRange(text)
		if err != nil {
			r.Errorf(v.pos, "the range is not imported: %v", err)
			continue
		}
		if prefix, _ := netip.ParsePrefix(string(addresses)); skipEnds && prefix.Addr().Is4() && prefix.Bits() < 31 {
			span, _ := iprange.Parse(string(addresses))
			addresses = v1alpha1.AddressRange(span.First().Next().String() + "-" + span.Last().Prev().String())
		}
		ranges = append(ranges, addresses)
	}
	return ranges
}

// ParseRange returns an address, a CIDR or FIRST-LAST in the canonical form that the API requires.
func ParseRange(text string) (v1alpha1.AddressRange, error) {
	canonical := strings.Join(strings.Fields(text), "")
	if prefix, err := netip.ParsePrefix(canonical); err == nil {
		canonical = prefix.Masked().String()
	}
	ends := strings.Split(canonical, "-")
	for i, end := range ends {
		if addr, err := netip.ParseAddr(end); err == nil {
			ends[i] = addr.String()
		}
	}
	canonical = strings.Join(ends, "-")
	span, err := iprange.Parse(canonical)
	switch {
	case err == nil && span.Last().IsUnspecified():
		return "", fmt.Errorf("%.100q is not an address: %s", text, noDHCP)
	case err != nil || !span.First().IsGlobalUnicast():
		return "", fmt.Errorf("%.100q is neither a CIDR nor an ascending range FIRST-LAST of global unicast addresses", text)
	}
	return v1alpha1.AddressRange(canonical), nil
}

func (r *reader) reportOption(key string, v value) {
	severity, reason := source.Warning, ""
	switch {
	case key == "skip-end-ips-in-cidr" || v.text == "false" || v.text == "asc":
		return
	case key == "search-order":
		severity, reason = source.Note, "existing Services keep their addresses, and the manager chooses those of new ones"
	case strings.HasPrefix(key, "allow-share-"):
		reason = "new Services get their own addresses; Services of different namespaces that share one need lvs-operator.io/share"
	case strings.HasPrefix(key, "interface-"):
		severity, reason = source.Note, ownInterface
	}
	r.Addf(v.pos, severity, "%.80s is not imported: %s", key, cmp.Or(reason, "the import does not know this key"))
}
