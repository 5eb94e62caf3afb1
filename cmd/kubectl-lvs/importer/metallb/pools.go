package metallb

import (
	"math"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// pool is an IPAddressPool.
type pool struct {
	manifest.Object
	addresses                 []string
	autoAssign, avoidBuggyIPs bool
	allocation                struct {
		Priority                             int32
		Namespaces                           []string
		NamespaceSelectors, ServiceSelectors selectors
	}
}

// rank orders pools as MetalLB tries them: by priority, then restricted pools, then the others.
func (p pool) rank() int64 {
	switch a := p.allocation; {
	case a.Priority > 0:
		return int64(a.Priority)
	case len(a.Namespaces)+len(a.NamespaceSelectors)+len(a.ServiceSelectors) > 0:
		return math.MaxInt64 - 1
	}
	return math.MaxInt64
}

// appendRules adds a rule for each combination of a pool's selectors, because a rule has one of each.
func (r *reader) appendRules(rules []v1alpha1.AllowRule, p pool) []v1alpha1.AllowRule {
	namespaces := p.allocation.NamespaceSelectors
	for _, name := range p.allocation.Namespaces {
		namespaces = append(namespaces, metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: name}})
	}
	namespaces, services := namespaces.merged(), p.allocation.ServiceSelectors.merged()
	lists := slices.Collect(slices.Chunk(r.ranges(p), model.MaxRuleAddresses))
	count := len(lists) * len(namespaces) * len(services)
	if len(rules)+count > model.MaxRules {
		r.Errorf(p.Pos, "IPAddressPool %s is not imported: spec.allow would exceed %d entries; merge pools that have the same settings, "+
			"since an entry holds %d ranges, or import the rest with --pool as a second DirectorPool, which needs its own nodes",
			p.Metadata.Name, model.MaxRules, model.MaxRuleAddresses)
		return rules
	}
	taken := func(name string) bool {
		// An entry with another pool's name would give its addresses to the Services that request that pool.
		ofOtherPool := name != p.Metadata.Name && slices.ContainsFunc(r.pools, func(other pool) bool { return other.Metadata.Name == name })
		return ofOtherPool || slices.ContainsFunc(rules, func(r v1alpha1.AllowRule) bool { return r.Name == name })
	}
	for i := range count {
		rule := v1alpha1.AllowRule{
			Name: model.FreeName(p.Metadata.Name, taken), Services: v1alpha1.ServicesOnRequest,
			Addresses: lists[i%len(lists)], NamespaceSelector: namespaces[i/len(lists)%len(namespaces)],
		}
		if p.autoAssign {
			rule.Services = v1alpha1.ServicesAutomatic
		}
		if len(p.allocation.ServiceSelectors) > 0 {
			rule.ServiceSelector = &services[i/len(lists)/len(namespaces)]
		}
		if rule.Name != p.Metadata.Name {
			r.Warnf(p.Pos, "IPAddressPool %s needs an entry named %s; existing Services keep their addresses, "+
				"but a new Service that requests the pool by name uses that entry only with the annotation %s=%[2]s",
				p.Metadata.Name, rule.Name, v1alpha1.AnnotationRange)
		}
		rules = append(rules, rule)
	}
	return rules
}

// ranges returns a pool's addresses in the canonical form that the API requires.
func (r *reader) ranges(p pool) (ranges []v1alpha1.AddressRange) {
	seen := map[string]bool{}
	if len(p.addresses) == 0 {
		r.Warnf(p.Pos, "IPAddressPool %s is not imported: it has no addresses", p.Metadata.Name)
	}
	for _, text := range p.addresses {
		if manifest.HasVariable(text) {
			r.Errorf(p.At("addresses"), "%.100q is not imported: %s", text, manifest.Unrendered)
			continue
		}
		text = strings.ReplaceAll(text, " ", "")
		prefix, _ := netip.ParsePrefix(text)
		if prefix.IsValid() {
			text = prefix.Masked().String()
		}
		span, err := iprange.Parse(text)
		if err != nil || span.Size() == 0 {
			r.Errorf(p.At("addresses"), "%.100q is not imported: it is neither a CIDR nor an ascending range FIRST-LAST", text)
			continue
		}
		if !prefix.IsValid() {
			text = span.String()
		}
		if last := int64(span.First().As16()[15]); !p.avoidBuggyIPs && span.First().Is4() && (last == 0 || last+span.Size() > 255) {
			r.Warnf(p.At("addresses"), "addresses that end in .0 or .255 are assigned only on request")
		}
		if !seen[text] {
			seen[text], ranges = true, append(ranges, v1alpha1.AddressRange(text))
		}
	}
	return ranges
}

// spans returns a pool's valid ranges. It reports nothing, because invalid ranges matter only in the pools that are imported.
func (p pool) spans() iprange.Ranges {
	quiet := reader{Report: source.Report{}}
	return iprange.ParseAll(quiet.ranges(p))
}

// reportSingleFamilies warns of pools whose dual-stack Services would gain an address. MetalLB takes both
// families from one pool, whereas the manager allocates each family separately.
func (r *reader) reportSingleFamilies(pools []pool) {
	for family, is4 := range map[string]bool{"IPv4": true, "IPv6": false} {
		hasFamily := func(p pool) bool {
			return slices.ContainsFunc(p.spans(), func(span iprange.Range) bool { return span.First().Is4() == is4 })
		}
		automatic := slices.IndexFunc(pools, func(p pool) bool { return p.autoAssign && hasFamily(p) })
		for _, p := range pools {
			if automatic >= 0 && !hasFamily(p) {
				r.Warnf(p.Pos, "IPAddressPool %s has no %s addresses, so its PreferDualStack Services can gain one from %s unless they name their pool; "+
					"to prevent that, first set their annotation %s to the entry that has their address",
					p.Metadata.Name, family, pools[automatic].Metadata.Name, v1alpha1.AnnotationRange)
			}
		}
	}
}

// reportOverlaps warns of pools that share addresses. MetalLB refuses those, so the input is not what it runs with.
func (r *reader) reportOverlaps() {
	type owned struct {
		iprange.Range
		owner *pool
	}
	var spans []owned
	for i := range r.pools {
		for _, span := range r.pools[i].spans() {
			spans = append(spans, owned{span, &r.pools[i]})
		}
	}
	slices.SortStableFunc(spans, func(a, b owned) int { return a.First().Compare(b.First()) })
	var highest owned
	for _, span := range spans {
		if highest.Contains(span.First()) && highest.owner != span.owner {
			r.Warnf(span.owner.Pos, "IPAddressPools %s and %s overlap, which MetalLB refuses; check that both belong to this cluster",
				highest.owner.Metadata.Name, span.owner.Metadata.Name)
		}
		if highest.Last().Less(span.Last()) {
			highest = span
		}
	}
}
