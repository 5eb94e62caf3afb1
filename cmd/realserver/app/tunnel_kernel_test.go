//go:build kernel

package app

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

const tunnelFlags = bothVIPs + " --tunnel --tunnel-from 192.168.11.16/29,fd00:11::21"

func (h host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h host) nftables() *nftables.Conn {
	conn, err := nftables.New(nftables.WithNetNSFd(h.ns.FD()))
	h.must(err)
	return conn
}

func (h host) flushRuleset() {
	conn := h.nftables()
	conn.FlushRuleset()
	h.must(conn.Flush())
}

func (h host) expectNoTunnel() {
	h.t.Helper()
	tables, err := h.nftables().ListTables()
	h.must(err)
	up := (h.ns.Link("tunl0").Attrs().Flags | h.ns.Link("ip6tnl0").Attrs().Flags) & net.FlagUp
	addresses, filter := h.ns.Addresses("tunl0", netlink.FAMILY_V4), h.ns.Sysctl("ipv4/conf/tunl0/rp_filter")
	if len(tables)+len(addresses) > 0 || up != 0 || filter == "2" {
		h.t.Errorf("%d tables, the addresses %v, the flags %v and rp_filter %s are left", len(tables), addresses, up, filter)
	}
}

func TestTunnelProblemsAreReportedAndRepaired(t *testing.T) {
	h := newHost(t)
	h.ns.SetSysctl("ipv4/conf/all/rp_filter", "1")
	h.do("run --once "+tunnelFlags, 0)
	for problem, cause := range map[string]func(){
		"ip6tnl0 is down":      func() { h.ns.Down("ip6tnl0") },
		"tunl0 has no address": func() { h.ns.DeleteAddress("tunl0", "169.254.78.2/32") },
		"strict rp_filter":     func() { h.ns.SetSysctl("ipv4/conf/tunl0/rp_filter", "0") },
		"missing":              h.flushRuleset,
		"outdated":             func() { h.must(h.ns.Links().LinkSetMTU(h.ns.Link("eth0"), 1400)) },
	} {
		cause()
		if got := h.do("status", exitNotConfigured).stdout.String(); !strings.Contains(got, problem) {
			t.Errorf("the status lacks %q:\n%s", problem, got)
		}
		h.do("run --once "+tunnelFlags, 0)
		h.do("status", 0)
	}
	h.do("run --once "+bothVIPs, 0)
	h.expectNoTunnel()

	for interval, cause := range map[string]func(){"1h": h.flushRuleset, "100ms": func() { h.ns.Down("tunl0") }} {
		p := h.startProcess("run --check-interval " + interval + " " + tunnelFlags)
		p.waitForLog(configuredMessage)
		// The check at startup may make the first repair.
		for i := range 2 {
			cause()
			p.until("the tunnel is repaired", func() bool { return strings.Count(p.stderr.String(), "what=tunnel") > i })
		}
		h.do("status", 0)
		p.signal(syscall.SIGTERM)
		h.expectNoTunnel()
	}
}

// The first fragment ends before the inner destination.
func TestFragmentedTunnelIsAcceptedOnlyFromDirectors(t *testing.T) {
	lan := netlab.NewNetwork(t)
	h := host{t: t, ns: lan.Host("192.168.11.135/24", "fd00:11::135/64"), dir: t.TempDir()}
	h.do("run --once "+tunnelFlags, 0)
	const noNextHeader = 59
	inner := slices.Concat([]byte{0x60, 0, 0, 0, 0, 0, noNextHeader, 64}, netip.MustParseAddr("fd00:11::10").AsSlice(), netip.MustParseAddr(vip6).AsSlice())
	for want, address := range []string{"fd00:11::22/64", "fd00:11::21/64"} {
		sender := lan.Host(address)
		h.must(sender.Ping("fd00:11::135"))
		var conn net.Conn
		h.must(sender.Do(func() (err error) { conn, err = net.Dial("ip6:44", "fd00:11::135"); return err }))
		for offsetAndMore, part := range map[uint16][]byte{1: inner[:16], 16: inner[16:]} {
			_, err := conn.Write(slices.Concat(binary.BigEndian.AppendUint16([]byte{syscall.IPPROTO_IPV6, 0}, offsetAndMore), []byte{0, 0, 0, 1}, part))
			h.must(err)
		}
		h.must(conn.Close())
		h.must(sender.Ping("fd00:11::135"))
		if got := h.ns.Link("ip6tnl0").Attrs().Statistics.RxPackets; got != uint64(want) {
			t.Errorf("after fragments from %s, %d packets were decapsulated, want %d", address, got, want)
		}
	}
}
