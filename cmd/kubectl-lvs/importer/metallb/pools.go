package metallb

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// pool is an IPAddressPool.
type pool struct {
	object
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
		r.Errorf(p.pos, "IPAddressPool %s is not imported: spec.allow would exceed %d entries", p.Metadata.Name, model.MaxRules)
		return rules
	}
	taken := func(name string) bool {
		return slices.ContainsFunc(rules, func(r v1alpha1.AllowRule) bool { return r.Name == name })
	}
	for i := range count {
		rule := v1alpha1.AllowRule{
			Name: freeName(p.Metadata.Name, taken), Services: v1alpha1.ServicesOnRequest,
			Addresses: lists[i%len(lists)], NamespaceSelector: namespaces[i/len(lists)%len(namespaces)],
		}
		if p.autoAssign {
			rule.Services = v1alpha1.ServicesAutomatic
		}
		if len(p.allocation.ServiceSelectors) > 0 {
			rule.ServiceSelector = &services[i/len(lists)/len(namespaces)]
		}
		if rule.Name != p.Metadata.Name {
			r.Warnf(p.pos, "IPAddressPool %s needs an entry named %s; Services that request the pool by name do not use that entry", p.Metadata.Name, rule.Name)
		}
		rules = append(rules, rule)
	}
	return rules
}

var notInLabel = regexp.MustCompile(`[^-a-z0-9]`)

// freeName returns a DNS label that is not taken.
func freeName(name string, taken func(string) bool) string {
	base := cmp.Or(strings.Trim(fmt.Sprintf("%.63s", notInLabel.ReplaceAllString(strings.ToLower(name), "-")), "-"), "pool")
	name = base
	for i := 2; taken(name); i++ {
		name = fmt.Sprintf("%.60s-%d", base, i)
	}
	return name
}

// ranges returns a pool's addresses in the canonical form that the API requires.
func (r *reader) ranges(p pool) (ranges []v1alpha1.AddressRange) {
	seen := map[string]bool{}
	if len(p.addresses) == 0 {
		r.Warnf(p.pos, "IPAddressPool %s is not imported: it has no addresses", p.Metadata.Name)
	}
	for _, text := range p.addresses {
		if hasVariable(text) {
			r.Errorf(p.at("addresses"), "%.100q is not imported: %s", text, unrendered)
			continue
		}
		text = strings.ReplaceAll(text, " ", "")
		prefix, _ := netip.ParsePrefix(text)
		if prefix.IsValid() {
			text = prefix.Masked().String()
		}
		span, err := iprange.Parse(text)
		if err != nil || span.Size() == 0 {
			r.Errorf(p.at("addresses"), "%.100q is not imported: it is neither a CIDR nor an ascending range FIRST-LAST", text)
			continue
		}
		if !prefix.IsValid() {
			text = span.String()
		}
		if last := int64(span.First().As16()[15]); !p.avoidBuggyIPs && span.First().Is4() && (last == 0 || last+span.Size() > 255) {
			r.Warnf(p.at("addresses"), "addresses that end in .0 or .255 are assigned only on request")
		}
		if !seen[text] {
			seen[text], ranges = true, append(ranges, v1alpha1.AddressRange(text))
		}
	}
	return ranges
}
