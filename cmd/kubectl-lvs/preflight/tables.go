package preflight

import (
	"cmp"
	"context"
	"fmt"
	"math/bits"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// maxEntriesPerBucket is also the threshold of the alert LVSHashTableTooSmall.
const maxEntriesPerBucket = 4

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
	f.Directors = state.Directors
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
	const usualBits = 20
	return Warning, fmt.Sprintf(`%s; add "options ip_vs conn_tab_bits=%d" to /etc/modprobe.d on each director, and reboot`,
		message, max(usualBits, bits.Len64(uint64(fullest.Entries))-1))
}
