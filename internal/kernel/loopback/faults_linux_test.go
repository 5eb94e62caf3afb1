package loopback

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

func TestFailedRequests(t *testing.T) {
	faults.SweepAndUndo(t, func(n *faults.Node) (prepare, restore func() error) {
		r, err := NewRealServer(netns.Options{StateDir: n.StateDir})
		n.Must(err)
		n.T.Cleanup(func() { n.Must(r.Close()) })
		vips := []netip.Addr{netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8::100")}
		return func() error { return r.Prepare(t.Context(), vips) }, func() error { return r.Restore(t.Context()) }
	})
}
