package guard

import (
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// kind is a kind of entry. It has a set for each family, and usually a second one for port ranges.
type kind struct {
	// name is that of the sets, without the family.
	name string
	// flag returns the field that selects this kind, if there is one.
	flag func(*netstate.GuardKey) *bool
	// feature enables the rules that read the sets. With 0, they always exist.
	feature Features
	// value makes the sets maps.
	value    *nftables.SetDatatype
	noRanges bool
}

var (
	vipKind        = &kind{name: "vips", noRanges: true}
	serviceKind    = &kind{name: "services"}
	restrictedKind = &kind{name: restrictedSet, feature: Restricted, value: &nftables.TypeVerdict}
	limitedKind    = &kind{name: "limited", feature: Limited, value: &nftables.TypeVerdict}

	kinds = []*kind{
		vipKind,
		serviceKind,
		{name: "marks", flag: func(k *netstate.GuardKey) *bool { return &k.Marked }, feature: Marked, value: &nftables.TypeMark},
		{name: "proxied", flag: func(k *netstate.GuardKey) *bool { return &k.Proxied }, feature: Proxied, noRanges: true},
		{name: "internal", flag: func(k *netstate.GuardKey) *bool { return &k.Internal }},
		{name: "masqueraded", flag: func(k *netstate.GuardKey) *bool { return &k.Masqueraded }, feature: Masqueraded},
		{name: "remote", flag: func(k *netstate.GuardKey) *bool { return &k.Remote }},
		{name: "stateful", flag: func(k *netstate.GuardKey) *bool { return &k.Stateful }, feature: Stateful},
		restrictedKind,
		limitedKind,
	}
)

func kindOf(k netstate.GuardKey) *kind {
	if k.Refused != "" {
		return restrictedKind
	}
	if k.Limits() {
		return limitedKind
	}
	for _, kind := range kinds {
		if kind.flag != nil && *kind.flag(&k) {
			return kind
		}
	}
	if k.Protocol == 0 && k.Port == 0 {
		return vipKind
	}
	return serviceKind
}

// entrySet identifies a set that holds entries.
type entrySet struct {
	kind   *kind
	family nft.Family
	ranges bool
}

// entrySets returns the sets that exist with the features.
func entrySets(features Features) (sets []entrySet) {
	for _, f := range nft.Families {
		for _, kind := range kinds {
			sets = append(sets, entrySet{kind: kind, family: f})
			if features.Has(Ranges) && !kind.noRanges {
				sets = append(sets, entrySet{kind: kind, family: f, ranges: true})
			}
		}
	}
	return sets
}

// setFor returns the set for an entry's family and ports.
func (k *kind) setFor(entry netstate.GuardKey) entrySet {
	return entrySet{kind: k, family: nft.FamilyOf(entry.VIP), ranges: entry.EndPort != 0}
}

func setOf(entry netstate.GuardKey) entrySet { return kindOf(entry).setFor(entry) }

func (s entrySet) name() string {
	if s.ranges {
		return rangesPrefix + s.kind.name + s.family.Version
	}
	return s.kind.name + s.family.Version
}

// features returns those that the set's elements need.
func (s entrySet) features() Features {
	if s.ranges {
		return s.kind.feature | Ranges
	}
	return s.kind.feature
}

func (s entrySet) describe() *nftables.Set {
	f := s.family
	switch {
	case s.ranges:
		return rangeSet(entrySet{kind: s.kind, family: f}.describe())
	case s.kind == vipKind:
		return f.VIPSet(inetTable())
	case s.kind.value != nil:
		return f.NewMap(inetTable(), s.kind.name, f.ServiceType(), *s.kind.value)
	default:
		return f.NewSet(inetTable(), s.kind.name, f.ServiceType())
	}
}
