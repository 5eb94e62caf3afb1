package netstate

import (
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestMergedRepliesCoverTheSamePortsOnce(t *testing.T) {
	servers := []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")}
	ports := rapid.Custom(func(t *rapid.T) ServerPorts {
		first := rapid.Uint16Range(1, 20).Draw(t, "first")
		return ServerPorts{rapid.SampledFrom(servers).Draw(t, "server"), PortRange{
			rapid.SampledFrom([]Protocol{TCP, UDP}).Draw(t, "protocol"), first, rapid.Uint16Range(first, 20).Draw(t, "last"),
		}}
	})
	rapid.Check(t, func(t *rapid.T) {
		all, probe := rapid.SliceOf(ports).Draw(t, "replies"), ports.Draw(t, "probe")
		count := func(list []ServerPorts) int {
			return len(slices.DeleteFunc(slices.Clone(list), func(p ServerPorts) bool { return p.Addr != probe.Addr || !p.Contains(probe.Protocol, probe.First) }))
		}
		if merged := MergeTranslations(Translation{Replies: all}).Replies; count(merged) != min(count(all), 1) {
			t.Fatalf("the port is in %d of the ranges, and in %d of %v", count(all), count(merged), merged)
		}
	})
}
