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
	// defaultBuckets is the size on most kernels. About 140 new TCP connections per second reach the threshold.
	defaultBuckets = 1 << 12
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
	for i, director := range directors {
		if buckets := state.Directors[i].Status.ConnectionTableSize; buckets > 0 && len(ports[director]) > 0 {
			f.Tables = append(f.Tables, ConnectionTable{director.Node, telemetry.Entries(ports[director]), buckets})
		}
	}
}

func (f *Facts) connectionTables() (Status, string) {
	fullest := slices.MaxFunc(f.Tables, func(a, b ConnectionTable) int { return cmp.Compare(a.Entries*b.Buckets, b.Entries*a.Buckets) })
	message := fmt.Sprintf("%s has %d entries in %d buckets", fullest.Node, fullest.Entries, fullest.Buckets)
	if fullest.Entries <= maxEntriesPerBucket*fullest.Buckets {
		return OK, message
	}
	needed := max(maxPortableBits, bits.Len64(uint64(fullest.Entries))-1)
	message = fmt.Sprintf("%s; set conn_tab_bits=%d on each director as in %s, and reboot", message, needed, sizingGuide)
	if needed > maxPortableBits {
		message += fmt.Sprintf("; before Linux 6.5, the maximum is %d", maxPortableBits)
	}
	return Warning, message
}

// smallTables names directors whatever their load, because a change needs reboots.
func (f *Facts) smallTables() (names []string) {
	for i := range f.Directors {
		size := f.Directors[i].Status.ConnectionTableSize
		names = append(names, when(size > 0 && size <= defaultBuckets, "Director "+f.Directors[i].Name)...)
	}
	return names
}
