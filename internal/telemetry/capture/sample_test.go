package capture

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestEstimateFoldsACrowdedNetwork(t *testing.T) {
	sources := map[netip.Addr]telemetry.Volume{netip.MustParseAddr("2001:db8::1"): {Packets: 300}, netip.MustParseAddr("2001:db8:1::1"): {Packets: 1}}
	for addr := netip.MustParseAddr("2001:db8::2"); len(sources) < 701; addr = addr.Next() {
		sources[addr] = telemetry.Volume{Packets: 1}
	}
	want := []telemetry.Client{
		{Address: "2001:db8::/64", Load: telemetry.Load{Packets: 6990}},
		{Address: "2001:db8::1", Load: telemetry.Load{Packets: 3000}},
		{Address: "2001:db8:1::1", Load: telemetry.Load{Packets: 10}},
	}
	if diff := cmp.Diff(want, estimate(&sampled{sources: sources, count: 1000, rate: 10_000}, &sampled{}).Clients); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAttemptsAreNotHiddenByDownloads(t *testing.T) {
	sources, flooder := map[netip.Addr]telemetry.Volume{}, netip.MustParseAddr("203.0.113.7")
	for addr := netip.MustParseAddr("10.0.0.1"); len(sources) < 2*maxReportedClients; addr = addr.Next() {
		sources[addr] = telemetry.Volume{Packets: 10}
	}
	attempts := &sampled{sources: map[netip.Addr]telemetry.Volume{flooder: {Packets: 100}}, count: 100, rate: 50}
	got := estimate(&sampled{sources: sources, count: 2000, rate: 1e6}, attempts).Clients
	if len(got) != maxReportedClients || !slices.Contains(got, telemetry.Client{Address: flooder.String(), Load: telemetry.Load{Attempts: 50}}) {
		t.Errorf("got %v, want %d clients that include %s", got, maxReportedClients, flooder)
	}
}
