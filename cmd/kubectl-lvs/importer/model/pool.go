package model

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// PriorityLabel is the node label that imported priorities select. The files do not name their hosts.
const PriorityLabel = "vrrp-priority"

// Limits of a DirectorPool.
const (
	MaxRules         = 32
	MaxRuleAddresses = 64
	maxGateways      = 16
	maxPriorities    = 64
)

func (b *builder) pool(configs []*Config, servers []v1alpha1.VirtualServer, chart Chart) (*v1alpha1.DirectorPool, error) {
	spec := v1alpha1.DirectorPoolSpec{Gateways: b.poolGateways()}
	for _, c := range configs {
		spec.Allow = b.appendRules(spec.Allow, c, chart)
		adopt(b, c, "nodeSelector", &spec.NodeSelector, c.Pool.NodeSelector)
		adopt(b, c, "interface", &spec.Interface, c.Pool.Interface)
		spec.BGP = cmp.Or(spec.BGP, c.Pool.BGP)
		adopt(b, c, "egress", &spec.Egress, c.Pool.Egress)
		adopt(b, c, "ipvs", &spec.IPVS, c.Pool.IPVS)
		adopt(b, c, "connectionSync", &spec.ConnectionSync, c.Pool.ConnectionSync)
		adopt(b, c, "announcement", &spec.Announcement, c.Pool.Announcement)
	}
	for _, c := range configs {
		if spec.BGP != nil && c.Pool.BGP == nil {
			b.Warnf(c.Pos, "the other input's BGP peers will also receive these VIPs, unless an entry of bgp.ranges sets announce: L2")
		} else if spec.BGP != c.Pool.BGP {
			b.Acceptablef(c.Pos, "bgp-peers",
				"these BGP peers are not imported, because the other input has its own; add them to bgp.peers")
		}
		if chart.ControlPlane.IsValid() && (c.Pool.NodeSelector.Size() > 0 || c.Pool.Interface != nil) {
			b.Warnf(c.Pos, "the pool's nodeSelector and interface also apply to the API server's VIP, so they must fit the control plane nodes")
		}
	}
	maxRules := MaxRules
	if chart.ControlPlane.IsValid() {
		maxRules-- // The chart adds one.
	}
	spec.Allow = append(spec.Allow, b.allow(configs, servers, maxRules-len(spec.Allow))...)
	if len(spec.Allow) == 0 && !chart.ControlPlane.IsValid() {
		return nil, nil
	}
	// Without virtual servers, the VRRP hosts become real servers, and their priorities rank no directors.
	if len(b.vips) > 0 {
		spec.Election = b.election(configs)
	}
	if len(spec.Allow) > maxRules || len(spec.Election.Priorities) > maxPriorities {
		return nil, fmt.Errorf("the input exceeds a DirectorPool's limit of %d entries in spec.allow, with %d ranges each, or of %d priorities; "+
			"join adjacent ranges, or import a part of the input with --pool as a second DirectorPool, which needs its own nodes",
			MaxRules, MaxRuleAddresses, maxPriorities)
	}
	return &v1alpha1.DirectorPool{
		APIVersion: v1alpha1.GroupVersion.String(), Kind: "DirectorPool",
		Name: b.Pool, Spec: spec,
	}, nil
}

// appendRules adds the rules of a configuration, and renames those whose name another input or the chart uses.
func (b *builder) appendRules(rules []v1alpha1.AllowRule, c *Config, chart Chart) []v1alpha1.AllowRule {
	taken := func(name string) bool {
		return name == "control-plane" && chart.ControlPlane.IsValid() ||
			slices.ContainsFunc(rules, func(r v1alpha1.AllowRule) bool { return r.Name == name })
	}
	for _, rule := range c.Pool.Allow {
		if name := FreeName(rule.Name, taken); name != rule.Name {
			b.Warnf(c.Pos, "the range %s is renamed to %s, because its name is taken; "+
				"a Service that requests it by name needs the annotation %s=%[2]s", rule.Name, name, v1alpha1.AnnotationRange)
			rule.Name = name
		}
		rules = append(rules, rule)
	}
	return rules
}

// adopt sets a field of the pool, unless an earlier configuration has set it.
func adopt[T any](b *builder, c *Config, name string, field *T, value T) {
	switch {
	case reflect.ValueOf(*field).IsZero():
		*field = value
	case !reflect.ValueOf(value).IsZero() && !reflect.DeepEqual(*field, value):
		b.Warnf(c.Pos, "the directors disagree on the settings for spec.%s; those of this file are ignored", name)
	}
}

// election takes the preemption settings from the highest priority, whose director would preempt.
func (b *builder) election(configs []*Config) v1alpha1.Election {
	election := v1alpha1.Election{Preemption: configs[0].Pool.Election.Preemption}
	ranked := slices.ContainsFunc(configs, func(c *Config) bool { return c.Priority != 0 && c.Priority != configs[0].Priority })
	for i, c := range configs {
		if c.Priority == 0 {
			break
		}
		if own := c.Pool.Election.Preemption; own != (v1alpha1.Preemption{}) && !reflect.DeepEqual(own, election.Preemption) {
			b.Warnf(c.PriorityPos, "this director's preemption settings are ignored; the pool uses those of %s", configs[0].PriorityPos)
		}
		if !ranked {
			b.Notef(c.PriorityPos, "all directors get the same priority; to rank them, import their files together")
			continue
		}
		b.Warnf(c.PriorityPos, "this priority applies once you label the director's node: kubectl label node NODE %s=%d", PriorityLabel, c.Priority)
		if i == 0 || c.Priority != configs[i-1].Priority {
			selector := metav1.LabelSelector{MatchLabels: map[string]string{PriorityLabel: strconv.Itoa(int(c.Priority))}}
			election.Priorities = append(election.Priorities, v1alpha1.NodePriority{NodeSelector: selector, Priority: new(c.Priority)})
		}
	}
	return election
}

// allow grants the namespace the addresses that its VirtualServers use, and more only if they do not fit into maxRules.
func (b *builder) allow(configs []*Config, servers []v1alpha1.VirtualServer, maxRules int) []v1alpha1.AllowRule {
	var backends []netip.Addr
	for i := range servers {
		backends = append(backends, hosts(&servers[i].Spec)...)
	}
	vips, widerVIPs := rangeLists(slices.Collect(maps.Keys(b.taken)), maxRules)
	realServers, widerServers := rangeLists(backends, maxRules)
	if widerVIPs || widerServers {
		b.Acceptablef(configs[0].Pos, "wider-ranges",
			"spec.allow cannot list this many separate addresses, so its ranges include addresses between them; "+
				"check that the namespace may use those")
	}
	rules := make([]v1alpha1.AllowRule, max(len(vips), len(realServers)))
	for i := range rules {
		rules[i].NamespaceSelector.MatchLabels = map[string]string{corev1.LabelMetadataName: b.Namespace}
		if i < len(vips) {
			rules[i].Addresses = vips[i]
		}
		if i < len(realServers) {
			rules[i].RealServers = realServers[i]
		}
	}
	return rules
}

// rangeLists joins consecutive addresses, and returns as many lists as the ranges need rules. If that
// exceeds maxRules, it also joins the addresses within ever larger networks.
func rangeLists(addresses []netip.Addr, maxRules int) (lists [][]v1alpha1.AddressRange, widened bool) {
	slices.SortFunc(addresses, netip.Addr.Compare)
	addresses = slices.Compact(addresses)
	for hostBits := 0; ; hostBits++ {
		if ranges := joinAddresses(addresses, hostBits); len(ranges) <= max(maxRules, 1)*MaxRuleAddresses {
			return slices.Collect(slices.Chunk(ranges, MaxRuleAddresses)), hostBits > 0
		}
	}
}

// joinAddresses joins sorted addresses that are consecutive, or differ only in their last hostBits.
func joinAddresses(addresses []netip.Addr, hostBits int) (ranges []v1alpha1.AddressRange) {
	var first, last netip.Addr
	for _, addr := range addresses {
		network := netip.PrefixFrom(addr, max(addr.BitLen()-hostBits, 0))
		if addr == last.Next() || network.Contains(last) {
			ranges[len(ranges)-1] = v1alpha1.AddressRange(first.String() + "-" + addr.String())
		} else {
			first = addr
			ranges = append(ranges, v1alpha1.AddressRange(addr.String()))
		}
		last = addr
	}
	return ranges
}
