//go:build rig

package rig

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
)

// Each real server has the VIP, which is a local address on the directors too.
func TestSyncFromAVIPIsDropped(t *testing.T) {
	rigtest.Long(t)
	t.Run("IPv4", func(t *testing.T) {
		wantNoSyncFromVIP(t, newDatabase(t, webVIP).pool, webVIP, syncGroup4)
	})
	t.Run("IPv6", func(t *testing.T) {
		p, _ := newIPv6Pair(t)
		wantNoSyncFromVIP(t, p, webVIP6, syncGroup6)
	})
}

// wantNoSyncFromVIP sends a record from a real server, and as a control from the standby.
func wantNoSyncFromVIP(t *testing.T, p pool, vip, group string) {
	t.Helper()
	active, standby := p.roles(t)
	server := rigtest.Web("", vip).Spec.RealServers[0].Address
	forged, genuine := syncwiretest.Established(1, rigtest.HTTP(vip), string(server)), syncwiretest.Established(2, rigtest.HTTP(vip), string(server))
	sendRecordFrom(t, network.RS1, vip, group, forged)
	sendRecordFrom(t, standby.Name, standby.DirectorStatus(t).SyncAddress, group, genuine)
	awaitOutput(t, 10*time.Second, active.Name, "ipvsadm -Lnc", genuine.Client.String(), true)
	if table := rigtest.Sh(t, active.Name, "ipvsadm -Lnc"); strings.Contains(table, forged.Client.String()) {
		t.Errorf("a real server has written an entry:\n%s", table)
	}
	if rules := rigtest.Sh(t, active.Name, "nft list ruleset | grep 'sync from other hosts'"); strings.Contains(rules, "packets 0 ") {
		t.Errorf("the guard has not dropped the real server's message:\n%s", rules)
	}
}

func sendRecordFrom(t *testing.T, host, source, group string, record syncwire.Record) {
	t.Helper()
	address := func(text string, port int) unix.Sockaddr {
		if addr := netip.MustParseAddr(text); addr.Is4() {
			return &unix.SockaddrInet4{Addr: addr.As4(), Port: port}
		}
		return &unix.SockaddrInet6{Addr: netip.MustParseAddr(text).As16(), Port: port}
	}
	family := unix.AF_INET
	if netip.MustParseAddr(group).Is6() {
		family = unix.AF_INET6
	}
	rigtest.Must(t, network.Do(host, func() error {
		fd, err := unix.Socket(family, unix.SOCK_DGRAM, 0)
		if err != nil {
			return fmt.Errorf("opening a socket: %w", err)
		}
		message := syncwire.Message{Records: []syncwire.Record{record}}.Encode(knownSyncID)
		return errors.Join(unix.BindToDevice(fd, "eth0"), unix.Bind(fd, address(source, 0)), unix.Sendto(fd, message, 0, address(group, 8848)), unix.Close(fd))
	}))
}
