//go:build kernel

package realserver_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

// Addresses on the test network.
const (
	clientAddress = "192.168.11.10"
	hostAddress   = "192.168.11.135"
	vip           = "192.168.11.200"
)

type lab struct {
	client, host *netlab.NS
}

func newLab(t *testing.T) lab {
	network := netlab.NewNetwork(t)
	return lab{client: network.Host(clientAddress + "/24"), host: network.Host(hostAddress + "/24")}
}

func (l lab) open(t *testing.T) *loopback.RealServer {
	t.Helper()
	host, err := loopback.NewRealServer(netns.Options{NetNS: l.host.Path(), StateDir: t.TempDir(), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = host.Close() })
	return host
}

// answersARP reports whether the host answers ARP requests for the VIP. The client first requests
// the host's own address until the new network works. It then requests the VIP, and the host's
// address again: a reply for the VIP must arrive before that last reply. A second source address
// separates late replies to the first request from replies to the last.
func (l lab) answersARP(t *testing.T) bool {
	t.Helper()
	answers := false
	err := l.client.Do(func() error {
		arp, err := newARPClient(l.client.Link("eth0").Attrs())
		if err != nil {
			return err
		}
		defer unix.Close(arp.fd) //nolint:errcheck // No writes are pending.
		if _, err := arp.untilAnswered(hostAddress, vip); err != nil {
			return err
		}
		arp.from = netip.MustParseAddr(clientAddress).Next()
		if err := arp.request(vip); err != nil {
			return err
		}
		answers, err = arp.untilAnswered(hostAddress, vip)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return answers
}

// arpClient sends ARP requests.
type arpClient struct {
	fd   int
	at   *unix.SockaddrLinklayer
	mac  net.HardwareAddr
	from netip.Addr
}

func newARPClient(link *netlink.LinkAttrs) (arpClient, error) {
	a := arpClient{
		at:   &unix.SockaddrLinklayer{Protocol: bigEndian(unix.ETH_P_ARP), Ifindex: link.Index},
		mac:  link.HardwareAddr,
		from: netip.MustParseAddr(clientAddress),
	}
	var err error
	a.fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, int(bigEndian(unix.ETH_P_ARP)))
	if err != nil {
		return a, err
	}
	limit := unix.NsecToTimeval(int64(300 * time.Millisecond))
	return a, errors.Join(unix.Bind(a.fd, a.at), unix.SetsockoptTimeval(a.fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit))
}

func (a arpClient) request(addr string) error {
	return unix.Sendto(a.fd, arpRequest(a.mac, a.from, addr), 0, a.at)
}

// untilAnswered requests addr until it gets a reply, and reports whether a reply for other came
// first.
func (a arpClient) untilAnswered(addr, other string) (otherAnswered bool, err error) {
	const attempts = 50
	frame := make([]byte, 128)
	for range attempts {
		if err := a.request(addr); err != nil {
			return false, err
		}
		for {
			n, _, err := unix.Recvfrom(a.fd, frame, 0)
			if err != nil {
				break
			}
			sender, ok := arpReply(frame[:n], a.from)
			if ok && sender == netip.MustParseAddr(addr) {
				return otherAnswered, nil
			}
			otherAnswered = otherAnswered || ok && sender == netip.MustParseAddr(other)
		}
	}
	return otherAnswered, fmt.Errorf("no ARP reply for %s", addr)
}

// arpRequest builds an Ethernet frame (RFC 826).
func arpRequest(mac net.HardwareAddr, from netip.Addr, target string) []byte {
	var frame bytes.Buffer
	frame.Write([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	frame.Write(mac)
	frame.Write([]byte{0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0, 1})
	frame.Write(mac)
	frame.Write(from.AsSlice())
	frame.Write(make([]byte, 6))
	frame.Write(netip.MustParseAddr(target).AsSlice())
	return frame.Bytes()
}

// arpReply returns the sender if frame is an ARP reply addressed to from.
func arpReply(frame []byte, from netip.Addr) (sender netip.Addr, ok bool) {
	if len(frame) < 42 || frame[21] != 2 || !bytes.Equal(frame[38:42], from.AsSlice()) {
		return netip.Addr{}, false
	}
	return netip.AddrFromSlice(frame[28:32])
}

func bigEndian(v uint16) uint16 { return v<<8 | v>>8 }

func TestHostAnswersNoARPForItsVIP(t *testing.T) {
	l := newLab(t)
	l.host.Address("lo", vip+"/32")
	if !l.answersARP(t) {
		t.Fatal("the host does not answer even without the sysctls, so this test proves nothing")
	}
	host := l.open(t)
	reconciler := realserver.Reconciler{Host: host, VIPs: addrs(vip), Log: slog.New(slog.DiscardHandler)}
	if err := reconciler.SetUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	if l.answersARP(t) {
		t.Error("the host answers ARP for the VIP")
	}
	if err := host.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !l.answersARP(t) {
		t.Error("the host does not answer ARP after Restore")
	}
}

// For each value of arp_ignore, Settings must change it exactly if the kernel answers ARP for the
// VIP.
func TestSettingsMatchKernelBehavior(t *testing.T) {
	l := newLab(t)
	l.host.Address("lo", vip+"/32")
	host := l.open(t)
	for value := range 11 {
		l.host.SetSysctl("ipv4/conf/all/arp_ignore", strconv.Itoa(value))
		if value == 8 {
			// This value also suppresses replies for the host's own address.
			continue
		}
		answers := l.answersARP(t)
		state, err := host.Observe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		changed := false
		for _, d := range realserver.Deviations(nil, state) {
			changed = changed || d.Subject == "net.ipv4.conf.all.arp_ignore"
		}
		if changed != answers {
			t.Errorf("arp_ignore=%d: host answers = %v, but value changed = %v", value, answers, changed)
		}
	}
}

func TestSetUpRejectsInterfaceThatExposesVIP(t *testing.T) {
	l := newLab(t)
	l.host.SetSysctl("ipv4/conf/eth0/arp_ignore", "3")
	host := l.open(t)
	reconciler := realserver.Reconciler{Host: host, VIPs: addrs(vip), Log: slog.New(slog.DiscardHandler)}
	if err := reconciler.SetUp(t.Context()); err == nil {
		t.Error("SetUp() succeeded, want an error")
	}
	l.host.SetSysctl("ipv4/conf/all/arp_ignore", "1")
	l.host.Address("lo", vip+"/32")
	if !l.answersARP(t) {
		t.Error("the host does not answer ARP, so the rejection was unnecessary")
	}
}

func TestSetUpAddsNoVIPIfSysctlsFail(t *testing.T) {
	l := newLab(t)
	host, err := loopback.NewRealServer(netns.Options{NetNS: l.host.Path(), StateDir: t.TempDir(), Sysctls: unwritable(t), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = host.Close() }()
	reconciler := realserver.Reconciler{Host: host, VIPs: addrs(vip), Log: slog.New(slog.DiscardHandler)}
	if err := reconciler.SetUp(t.Context()); !errors.Is(err, unix.EACCES) {
		t.Fatalf("SetUp() = %v, want permission denied", err)
	}
	state, err := host.Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range state.Addresses {
		if a.Addr == netip.MustParseAddr(vip) {
			t.Errorf("the VIP is on %s", a.Link)
		}
	}
	if len(state.Found) > 0 || len(state.Recorded) > 0 {
		t.Errorf("a record is left: %+v", state)
	}
}

// unwritable returns a copy of /proc/sys/net whose settings not even root can write.
func unwritable(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	for _, link := range []string{"all", "lo"} {
		dir := filepath.Join(root, "ipv4/conf", link)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{sysctl.ARPIgnore, sysctl.ARPAnnounce} {
			if err := os.Symlink("/proc/sys/kernel/ngroups_max", filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	return root
}
