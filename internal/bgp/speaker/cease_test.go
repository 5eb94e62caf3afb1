package speaker

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/osrg/gobgp/v4/pkg/packet/bfd"
	packet "github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// answerBFD plays a router's side of BFD on an address. The channel receives the time of the first AdminDown.
func answerBFD(t *testing.T, addr netip.Addr) <-chan time.Time {
	t.Helper()
	const port = 3784
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			must(0, errors.Join(
				syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1),
				syscall.SetsockoptInt(int(fd), syscall.IPPROTO_IP, syscall.IP_TTL, 255)))
		})
	}}
	conn := must(config.ListenPacket(t.Context(), "udp4", netip.AddrPortFrom(addr, port).String()))
	t.Cleanup(func() { _ = conn.Close() })
	ended := make(chan time.Time, 1)
	go func() {
		buffer := make([]byte, 100)
		for n, _, err := conn.ReadFrom(buffer); err == nil; n, _, err = conn.ReadFrom(buffer) {
			var got bfd.BFDHeader
			must(0, got.UnmarshalBinary(buffer[:n]))
			if got.State == bfd.StateAdminDown {
				ended <- time.Now()
				return
			}
			reply := bfd.BFDHeader{
				Version: 1, State: bfd.StateInit, Final: got.Poll, DetectTimeMultiplier: 60,
				MyDiscriminator: 1, YourDiscriminator: got.MyDiscriminator, DesiredMinTxInterval: 1e6, RequiredMinRxInterval: 1e6,
			}
			_, _ = conn.WriteTo(must(reply.MarshalBinary()), &net.UDPAddr{IP: local.AsSlice(), Port: port})
		}
	}()
	return ended
}

// The cases cannot run in parallel, because BFD has a fixed port.
func TestCeasePrecedesTheEndOfBFD(t *testing.T) {
	for name, end := range map[string]func(*Speaker, bgp.Neighbor){
		"closed":  func(s *Speaker, _ bgp.Neighbor) { s.Close() },
		"restart": func(s *Speaker, _ bgp.Neighbor) { s.CloseForRestart() },
		"removed": func(s *Speaker, _ bgp.Neighbor) { must(0, s.SetNeighbors(t.Context(), nil)) },
		"changed": func(s *Speaker, n bgp.Neighbor) {
			n.Families |= bgp.IPv6
			must(0, s.SetNeighbors(t.Context(), []bgp.Neighbor{n}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			addr, deadline := local.Next(), time.Now().Add(time.Minute)
			router := must(net.ListenTCP("tcp", &net.TCPAddr{IP: addr.AsSlice()}))
			t.Cleanup(func() { _ = router.Close() })
			must(0, router.SetDeadline(deadline))
			bfdEnded := answerBFD(t, addr)
			s := must(Start(t.Context(), bgp.Identity{ASN: 64513, RouterID: own}, slog.New(slog.DiscardHandler), func() {}))
			if name != "closed" && name != "restart" {
				defer s.Close()
			}
			s.ownsBFD = true // The router has the port on its own address.
			n := bgp.Neighbor{Source: local, Peer: bgp.Peer{
				Address: addr, Port: netip.MustParseAddrPort(router.Addr().String()).Port(), ASN: 64512, Families: bgp.IPv4,
				HoldTime: time.Minute, BFDInterval: time.Second, BFDMultiplier: 3,
			}}
			must(0, s.SetNeighbors(t.Context(), []bgp.Neighbor{n}))
			conn := must(router.Accept())
			t.Cleanup(func() { _ = conn.Close() })
			must(0, conn.SetDeadline(deadline))
			send(conn, must(packet.NewBGPOpenMessage(64512, 60, own.Next(), nil)))
			send(conn, packet.NewBGPKeepAliveMessage())
			for got := (bgp.Session{}); !got.Established || got.BFD != bgp.BFDUp; got = must(s.Sessions(t.Context()))[addr] {
				if time.Now().After(deadline) {
					t.Fatalf("the session is %+v", got)
				}
				time.Sleep(20 * time.Millisecond)
			}

			var ending sync.WaitGroup
			defer ending.Wait()
			ending.Go(func() { end(s, n) })
			notification := nextMessage(t, conn, packet.BGP_MSG_NOTIFICATION).(*packet.BGPNotification)
			ceased := time.Now()
			if notification.ErrorCode != packet.BGP_ERROR_CEASE {
				t.Errorf("the notification is %+v, want Cease", notification)
			}
			select {
			case ended := <-bfdEnded:
				if lead := ended.Sub(ceased); lead < 100*time.Millisecond {
					t.Errorf("BFD ended %s after the notification, want 100ms or more", lead)
				}
			case <-time.After(time.Until(deadline)):
				t.Error("the router received no AdminDown")
			}
		})
	}
}

func TestChangesThatNeedANewSession(t *testing.T) {
	current := bgp.Neighbor{Peer: bgp.Peer{Address: local, Families: bgp.IPv4, BFDInterval: time.Second}}
	for name, tc := range map[string]struct {
		change func(*bgp.Neighbor)
		want   bool
	}{
		"password":     {func(n *bgp.Neighbor) { n.Password = "new" }, true},
		"source":       {func(n *bgp.Neighbor) { n.Source = own }, true},
		"local AS":     {func(n *bgp.Neighbor) { n.LocalASN = 65001 }, true},
		"hops":         {func(n *bgp.Neighbor) { n.Hops = 2 }, true},
		"restart time": {func(n *bgp.Neighbor) { n.RestartTime = time.Minute }, true},
		"name":         {func(n *bgp.Neighbor) { n.Name = "new" }, false},
		"next hop":     {func(n *bgp.Neighbor) { n.NextHop4 = own }, false},
		"hold time":    {func(n *bgp.Neighbor) { n.HoldTime = time.Minute }, false},
		"BFD interval": {func(n *bgp.Neighbor) { n.BFDInterval = time.Minute }, false},
		"BFD disabled": {func(n *bgp.Neighbor) { n.BFDInterval = 0 }, false},
	} {
		desired := current
		tc.change(&desired)
		if got := needsNewSession(current, desired); got != tc.want {
			t.Errorf("%s: needsNewSession = %t, want %t", name, got, tc.want)
		}
	}
}
