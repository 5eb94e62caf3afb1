//go:build kernel

package failstatic_test

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
)

// answerAlone sets a kernel up as an active director without peers does.
func answerAlone(t *testing.T, director *netlab.NS, vip netip.Addr) failstatic.Tables {
	t.Helper()
	client, err := kernel.New(netns.Options{NetNS: director.Path(), StateDir: t.TempDir(), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	tables, vips := client.FailStatic(), []netip.Addr{vip}
	link, err := client.Links.Link(t.Context(), "eth0")
	if err != nil {
		t.Fatal(err)
	}
	s := failstatic.Settings{Interface: link.Name, Index: link.Index, MAC: ethernet.MAC(link.MAC), Bridge: link.Bridge}
	if err := errors.Join(tables.Install(s), tables.Arm("eth0", vips, time.Hour), tables.SetLone("eth0", vips, nil)); err != nil {
		t.Fatal(err)
	}
	return tables.Tables
}
