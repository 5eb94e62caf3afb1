package plan

import "fmt"

// OneRange is the name of the path to which source ranges are compared.
const OneRange = "ranges-1"

// RangePaths returns the paths to VIPs with source ranges. They are measured apart from Paths, because
// one such VIP changes the rules for all VIPs of its pool.
func RangePaths() []Path {
	return []Path{
		{Name: OneRange, Title: "1 source range", Via: Director, VIP: OneRangeVIP, Server: Server.Name, Ranges: 1},
		{Name: "ranges-255", Title: "255 source ranges", Via: Director, VIP: ManyRangesVIP, Server: Server.Name, Ranges: 255},
	}
}

// Outsider is a host that no source range allows.
var Outsider = IPVS

// SourceRanges returns the path's ranges in ascending order. Gaps keep them from being merged. The client is
// in the last one, which a linear search reaches last. That one also covers the directors, which are always
// allowed and would otherwise add ranges.
func (p Path) SourceRanges(f Family) (ranges []string) {
	format := [...]string{"10.1.%d.0/25", "fd00:1:%x::/64"}[f]
	for i := 1; i < p.Ranges; i++ {
		ranges = append(ranges, fmt.Sprintf(format, i))
	}
	return append(ranges, fmt.Sprint(Address(Client, f), "-", Address(Standby, f)))
}
