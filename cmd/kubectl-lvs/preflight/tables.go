package preflight

import (
	"cmp"
	"context"
	"fmt"
	"math/bits"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/manual"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// maxEntriesPerBucket is also the threshold of the alert LVSHashTableTooSmall.
	maxEntriesPerBucket = 4
	// maxPortableBits is the most that the chart allows. Before Linux 6.5, a higher value selects the default.
	maxPortableBits = 20
)

var sizingGuide = manual.Cite("docs/guides/sizing.md#size-the-connection-table")

// ConnectionTable is the IPVS hash table of a director.
type ConnectionTable struct {
	Node             string
	Entries, Buckets int64
}

// gatherDirectors omits what it cannot read, because these checks must not change the exit status.
func (f *Facts) gatherDirectors(ctx context.Context, c *cluster.Client) {
	state, err := c.State(ctx)
	if err != nil {
		return
	}
	var directors []cluster.Reporter
	f.Directors, f.RealServerNodes = state.Directors, state.RealServerNodes
	for i := range state.Directors {
		directors = append(directors, cluster.Reporter{Component: cluster.Director, Node: state.Directors[i].Name})
	}
	f.Capacities, _ = c.Capacities(ctx, state, directors)
	ports, _ := c.Ports(ctx, state, directors, netip.Addr{})
	f.gatherOverview(ctx, c, state, ports)
	for i, director := range directors {
		if buckets := state.Directors[i].Status.ConnectionTableSize; buckets > 0 && len(ports[director]) > 0 {
			f.Tables = append(f.Tables, ConnectionTable{director.Node, telemetry.Entries(ports[director]), buckets})
		}
	}
}

// connectionTables compares the load with the largest table that the kernel allows, because a table that grows needs no setting.
func (f *Facts) connectionTables() (Status, string) {
	fullest := slices.MaxFunc(f.Tables, func(a, b ConnectionTable) int { return cmp.Compare(a.Entries*b.Buckets, b.Entries*a.Buckets) })
	message := fmt.Sprintf("%s has %d entries in %d buckets", fullest.Node, fullest.Entries, fullest.Buckets)
	if fullest.Entries <= maxEntriesPerBucket*fullest.Buckets {
		return OK, message
	}
	needed := max(maxPortableBits, bits.Len64(uint64(fullest.Entries))-1)
	remedy := fmt.Sprintf("set conn_tab_bits=%d on each director", needed)
	if needed == maxPortableBits {
		remedy = f.byInstaller(fmt.Sprintf("set the chart value director.connectionTableBits: %d, or %s,", needed, remedy), remedy)
	}
	message = fmt.Sprintf("%s; %s as in %s, and reboot", message, remedy, sizingGuide)
	if needed > maxPortableBits {
		message += fmt.Sprintf("; before Linux 6.5, the maximum is %d", maxPortableBits)
	}
	return Warning, message
}
