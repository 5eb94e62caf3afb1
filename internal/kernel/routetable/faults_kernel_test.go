//go:build kernel

package routetable

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
)

// This test needs a guest, because many hosts lack the module ipip.
func TestFailedRequestsOfTunnelEnd(t *testing.T) {
	faults.SweepAndUndo(t, func(n *faults.Node) (prepare, restore func() error) {
		n.AddLink("eth0", "192.0.2.11/24")
		n.SetSysctl("ipv4/conf/all/rp_filter", "1")
		e, err := NewTunnelEnd(optionsOf(n))
		n.Must(err)
		n.T.Cleanup(func() { n.Must(e.Close()) })
		vips, directors := []netip.Addr{netip.MustParseAddr("192.0.2.100")}, []netip.Addr{netip.MustParseAddr("198.51.100.1")}
		return func() error { _, err := e.Prepare(t.Context(), vips, directors); return err }, func() error { return e.Restore(t.Context()) }
	})
}
