package hits

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
	"github.com/lvs-operator/lvs-operator/internal/telemetry/export"
)

var (
	web  = telemetry.Target{VIP: netip.MustParseAddr("192.0.2.100"), Port: 80, Protocol: "TCP"}
	host = netip.MustParseAddrPort("192.0.2.5:80")
)

// kernel has counted a number of packets for each port and server.
type kernel struct {
	export.Source
	packets uint64
}

func (k kernel) Measure(_ context.Context, ports []telemetry.Port) error {
	ports[0].Traffic = &telemetry.Traffic{Received: telemetry.Volume{Packets: k.packets}}
	ports[0].Servers[0].Traffic = new(*ports[0].Traffic)
	return nil
}

func TestDirectorAddsHitsAcrossResets(t *testing.T) {
	agentDir, ownDir := t.TempDir(), t.TempDir()
	for _, step := range []struct {
		name               string
		kernel, hits, want uint64
	}{
		{"first reading", 10, 1000, 1010},
		{"more traffic", 20, 2000, 2020},
		{"IPVS has reset its counter", 3, 2050, 53},
		{"more traffic after that", 30, 2100, 130},
		{"the report has started over", 31, 5, 36},
	} {
		scheduled := Entry{Path: Path{Target: web, Scheduled: true}, NextHops: []netip.Addr{host.Addr()}, Volume: telemetry.Volume{Packets: step.hits}}
		fromPeer := Entry{Path: Path{Target: web, Server: host}, Volume: telemetry.Volume{Packets: 7}}
		if err := Write(filepath.Join(agentDir, FileName), Report{Entries: []Entry{scheduled, fromPeer}}); err != nil {
			t.Fatal(err)
		}
		// Each step is a new process.
		source := &Source{Source: kernel{packets: step.kernel}, AgentDir: agentDir, OwnDir: ownDir}
		ports := []telemetry.Port{{Target: web, Servers: []telemetry.Server{{Address: host}}}}
		if err := source.Measure(t.Context(), ports); err != nil {
			t.Fatal(err)
		}
		got := []uint64{ports[0].Traffic.Received.Packets, ports[0].Servers[0].Traffic.Received.Packets}
		if !slices.Equal(got, []uint64{step.want, step.want}) {
			t.Errorf("%s: the port and the server have %v packets, want %d", step.name, got, step.want)
		}
	}
}

func TestRateFollowsTheTraffic(t *testing.T) {
	var r Report
	for range 30 {
		r.Add(map[Path]telemetry.Volume{{Target: web}: {Packets: 200}}, r.Time.Add(2*time.Second))
	}
	if rate := r.Entries[0].Rate.Packets; rate < 99 || rate > 101 {
		t.Errorf("the rate is %.1f, want 100", rate)
	}
	r.Add(nil, r.Time.Add(time.Minute))
	if r.Add(nil, r.Time.Add(time.Second)) {
		t.Errorf("an idle report keeps changing: %+v", r)
	}
}

func TestFullReportKeepsTheTotal(t *testing.T) {
	var r Report
	for round := range 3 {
		added := map[Path]telemetry.Volume{}
		for i := range maxEntries {
			added[Path{Target: web, MAC: fmt.Sprint(round, i)}] = telemetry.Volume{Packets: 1}
		}
		r.Add(added, time.Unix(int64(round+1), 0))
	}
	var total sum
	for _, e := range r.Entries {
		total.add(e, 1)
	}
	if len(r.Entries) != maxEntries+1 || total.Received.Packets != 3*maxEntries {
		t.Errorf("%d entries have %d packets, want %d with %d", len(r.Entries), total.Received.Packets, maxEntries+1, 3*maxEntries)
	}
}
