package service

import (
	"iter"
	"math/big"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// onRequestRanges returns the addresses of each OnRequest entry of all pools.
func onRequestRanges(pools []v1alpha1.DirectorPool) []iprange.Ranges {
	var entries []iprange.Ranges
	for i := range pools {
		for j := range pools[i].Spec.Allow {
			if rule := &pools[i].Spec.Allow[j]; rule.Services == v1alpha1.ServicesOnRequest {
				entries = append(entries, iprange.ParseAll(rule.Addresses))
			}
		}
	}
	return entries
}

// withhold sets the addresses that a source assigns without a request for them, and returns them. They are its ranges
// without the reserved addresses, which are subtracted because an IPv6 reservation is too large to skip one by one.
func withhold(source *ipam.Source, ranges iprange.Ranges, onRequest []iprange.Ranges) iprange.Ranges {
	var reserved iprange.Ranges
	for _, entry := range onRequest {
		for _, family := range []ipam.Family{ipam.IPv4, ipam.IPv6} {
			reserved = append(reserved, reservedIn(rangesOf(ranges, family), rangesOf(entry, family))...)
		}
	}
	assignable := without(ranges, reserved)
	source.Withholds = reserved.Contains
	source.Addresses = func(family ipam.Family) iter.Seq[netip.Addr] { return inFamily(assignable, family) }
	return assignable
}

// reservedIn returns the ranges of an OnRequest entry that reserve addresses of a source: those that are within the
// source, or overlap a larger range of it. An entry that has all of the source's addresses, or a wide range around one
// of its ranges, only grants them, perhaps with egress or under another name. Both lists have one family.
func reservedIn(source, entry iprange.Ranges) (reserved iprange.Ranges) {
	for _, r := range entry {
		overlaps := func(s iprange.Range) bool { return !r.Last().Less(s.First()) && !s.Last().Less(r.First()) }
		if !slices.ContainsFunc(source, overlaps) {
			continue
		}
		isLarger := func(s iprange.Range) bool { return overlaps(s) && sizeOf(s).Cmp(sizeOf(r)) > 0 }
		if slices.ContainsFunc(source, isLarger) || len(without(iprange.Ranges{r}, source)) == 0 {
			reserved = append(reserved, r)
		}
	}
	if len(reserved) == 0 || len(without(source, entry)) == 0 {
		return nil
	}
	return reserved
}

func rangesOf(ranges iprange.Ranges, family ipam.Family) iprange.Ranges {
	return slices.DeleteFunc(slices.Clone(ranges), func(r iprange.Range) bool { return ipam.FamilyOf(r.First()) != family })
}

// without returns the parts of ranges that are not in excluded, in the order of ranges.
func without(ranges, excluded iprange.Ranges) iprange.Ranges {
	if len(excluded) == 0 {
		return ranges
	}
	var rest iprange.Ranges
	for _, r := range ranges {
		outside := iprange.Ranges{r}.Outside(r.First())
		rest = append(rest, append(outside, excluded...).Outside(r.First())...)
	}
	return rest
}

// sizeOf counts addresses exactly. Range.Size has a cap that most IPv6 ranges exceed.
func sizeOf(r iprange.Range) *big.Int {
	size := new(big.Int).SetBytes(r.Last().AsSlice())
	size.Sub(size, new(big.Int).SetBytes(r.First().AsSlice()))
	return size.Add(size, big.NewInt(1))
}
