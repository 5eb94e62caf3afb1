package cli

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// closeConnections gives the pod of node-1 some connections, of which one closes after each reading.
func (c *fakeCluster) closeConnections(count uint32, onListing func()) {
	traffic := &telemetry.Traffic{Active: count + 1}
	c.ports["realserver-node-1"][0].Servers[0].Traffic = traffic
	c.beforeAnswer = func(pod, path string) {
		if path == telemetry.ConnectionsPath {
			onListing()
		} else if pod == "realserver-node-1" && traffic.Active > 0 {
			traffic.Active--
		}
	}
}

func TestDrainEndsDuringTheListingOfALargeTable(t *testing.T) {
	t.Parallel()
	c := new(fakeCluster).start(t, 2)
	c.closeConnections(1, func() { <-t.Context().Done() })
	began := time.Now()
	c.run(t, 0, "drain node/node-1 --wait")
	if took := time.Since(began); took > 7*time.Second {
		t.Errorf("the last connection closed after a second, but the drain took %s", took)
	}
}
