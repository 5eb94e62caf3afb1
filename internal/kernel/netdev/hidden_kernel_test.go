//go:build kernel

package netdev_test

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
)

func TestHiddenAddressReplacesAGlobalOne(t *testing.T) {
	host := netlab.NewNetwork(t).Host("169.254.78.1/32")
	link := host.Link("eth0")
	address := netdev.HiddenAddress{Links: open(t, host), Addr: netip.MustParseAddr("169.254.78.1")}
	if err := errors.Join(address.Convert(t.Context(), link), address.Add(link)); err != nil {
		t.Fatal(err)
	}
	if got := host.Addresses("eth0", netlink.FAMILY_V4); len(got) != 1 || got[0].Scope != unix.RT_SCOPE_NOWHERE {
		t.Errorf("the addresses are %+v, want one with the scope nowhere", got)
	}
}
