package failstatic_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
)

func TestFailedRequests(t *testing.T) {
	tables := failstatic.Tables{Timeout: time.Minute}
	vips := []netip.Addr{netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8::100")}
	installer := func(n *faults.Node) func() error {
		n.AddLink("eth0")
		settings := failstatic.Settings{Interface: "eth0", Index: n.Link("eth0").Attrs().Index, MAC: ethernet.MAC{2, 0, 0, 0, 0, 1}}
		return func() error { return tables.Install(settings) }
	}
	onArmed := func(operation func() error) faults.Scenario {
		return func(n *faults.Node) func() error {
			n.Must(installer(n)())
			n.Must(tables.Arm("eth0", vips, time.Hour))
			return operation
		}
	}
	for name, scenario := range map[string]faults.Scenario{
		"install": installer,
		"replace a saved copy": func(n *faults.Node) func() error {
			install := installer(n)
			n.Must(install())
			n.Must(tables.Arm("eth0", vips, time.Hour))
			n.MakeTablesDormant()
			return install
		},
		"list": func(n *faults.Node) func() error {
			var armed []netip.Addr
			n.Observe = func() any { return armed }
			return onArmed(func() (err error) { armed, err = tables.Armed("eth0"); return err })(n)
		},
		"disarm":   onArmed(func() error { return tables.Arm("eth0", vips, 0) }),
		"set lone": onArmed(func() error { return tables.SetLone("eth0", vips, nil) }),
		"remove":   onArmed(func() error { return tables.Remove("eth0") }),
	} {
		t.Run(name, func(t *testing.T) { faults.Sweep(t, scenario) })
	}
}
