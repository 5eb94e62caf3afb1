package inspect

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

var (
	listedNode  = netip.MustParseAddr("192.0.2.31")
	listedPorts = []telemetry.PortRange{{Protocol: "TCP", First: 80, Last: 81}, {Protocol: "UDP", First: 53, Last: 53}}
	listedVIPs  = []telemetry.Selection{
		{VIP: netip.MustParseAddr("192.0.2.1"), Ports: listedPorts}, {VIP: netip.MustParseAddr("2001:db8::1"), Ports: listedPorts},
	}
)

type withoutVIPs struct{ oneNode }

func (withoutVIPs) Keys() []netstate.Key { return nil }

type withoutServices struct{ Kernel }

func (withoutServices) Statistics(context.Context, []netstate.ServiceKey) (map[netstate.ServiceKey]telemetry.Statistics, error) {
	return nil, nil
}

func tableOf(text string) Table {
	return Table{
		Inspector: &Inspector{Director: withoutVIPs{oneNode{addr: listedNode}}, Kernel: withoutServices{}},
		Timeouts: func(context.Context) (netstate.Timeouts, error) {
			return netstate.Timeouts{TCP: 900 * time.Second, UDP: 300 * time.Second}, nil
		},
		Read: func(ctx context.Context, visit func([]syncwire.Record) error) error {
			return syncwire.ReadTable(ctx, strings.NewReader(text), visit)
		},
	}
}

func TestConnections(t *testing.T) {
	const net6 = "2001:0db8:0000:0000:0000:0000:0000:"
	table := tableOf(fmt.Sprintf("TCP C6336401 0001 C0000201 0051 %X 0051 ESTABLISHED LOCAL 869\n", netstate.DeliveryAddress(listedNode).AsSlice()) +
		"TCP C6336402 0002 C0000201 0050 0A000007 1F90 ESTABLISHED SYNC 890\n" +
		"UDP " + net6 + "0009 0003 " + net6 + "0001 0035 " + net6 + "0007 0035 UDP LOCAL 299\n" +
		"TCP C6336401 0004 C0000201 0050 0A000007 1F90 SYN_RECV LOCAL 50\n" +
		"TCP C6336401 0005 C0000201 0035 0A000007 1F90 ESTABLISHED LOCAL 50\n" +
		"TCP C6336401 0006 C0000202 0050 0A000007 1F90 ESTABLISHED LOCAL 50\n" +
		"TCP C6336401 0000 C0000201 0050 0A000007 0050 ASSURED LOCAL 18\n")
	const toNode, synced, udp = "1 192.0.2.31 30", "2 10.0.0.7 9", "3 2001:db8::7 0"
	for name, tc := range map[string]struct {
		query telemetry.ConnectionQuery
		want  []string
		other int
	}{
		"all":    {telemetry.ConnectionQuery{Selections: listedVIPs}, []string{udp, synced, toNode}, 1},
		"idle":   {telemetry.ConnectionQuery{Selections: listedVIPs, MinIdleSeconds: 5}, []string{toNode}, 1},
		"client": {telemetry.ConnectionQuery{Selections: listedVIPs, Client: netip.MustParsePrefix("198.51.100.2/31")}, []string{synced}, 0},
		"node": {
			telemetry.ConnectionQuery{Selections: []telemetry.Selection{{VIP: listedVIPs[0].VIP, Ports: listedPorts, Servers: []netip.Addr{listedNode}}}},
			[]string{toNode},
			0,
		},
	} {
		list, err := table.Connections(t.Context(), tc.query)
		var got []string
		for _, c := range list.Connections {
			got = append(got, fmt.Sprint(c.Client.Port(), " ", c.Server, " ", c.IdleSeconds))
		}
		if diff := cmp.Diff(tc.want, got); diff != "" || err != nil || list.Total != len(got) || list.Other != tc.other || list.Incomplete {
			t.Errorf("%s: got %+v, %v (-want +got):\n%s", name, list, err, diff)
		}
	}
}

func TestLargeTableGivesABoundedAndIncompleteList(t *testing.T) {
	var text strings.Builder
	for n := range 30_000 {
		fmt.Fprintf(&text, "TCP %08X 0400 C0000201 0050 0A000007 1F90 ESTABLISHED LOCAL %d\n", 0x0b000000+n, 899-n%800)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), countTime+time.Second)
		defer cancel()
		list, err := tableOf(text.String()).Connections(ctx, telemetry.ConnectionQuery{Selections: listedVIPs, ByClient: true})
		if err != nil || !list.Incomplete || list.Read != int64(list.Total) || list.Total < 10_000 {
			t.Fatalf("got the error %v, incomplete = %t, and %d of %d entries", err, list.Incomplete, list.Total, list.Read)
		}
		if n := telemetry.MaxConnections; len(list.Connections) != n || len(list.Clients) != n || list.Connections[n-1].IdleSeconds > 50 {
			t.Errorf("got %d clients and %d connections, want the %d most recent", len(list.Clients), len(list.Connections), n)
		}
	})
}
