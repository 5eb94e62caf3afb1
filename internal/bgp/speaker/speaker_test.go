package speaker

import (
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	packet "github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// The errors come from GoBGP's log messages, which a new version may change. The rig tests working
// sessions against BIRD and FRR.
func TestSessionsNameTheirErrors(t *testing.T) {
	for want, reply := range map[string]*packet.BGPMessage{
		"connecting: connection refused":   nil,
		"the router closed the connection": nil,
		"sent notification: code 2":        must(packet.NewBGPOpenMessage(64999, 9, netip.MustParseAddr("192.0.2.2"), nil)),
		"the router rejected the session":  packet.NewBGPNotificationMessage(packet.BGP_ERROR_OPEN_MESSAGE_ERROR, packet.BGP_ERROR_SUB_BAD_PEER_AS, nil),
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			router := must(net.ListenTCP("tcp", &net.TCPAddr{IP: local.AsSlice()}))
			t.Cleanup(func() { _ = router.Close() })
			if strings.Contains(want, "refused") {
				_ = router.Close()
			}
			go func() {
				for conn, err := router.Accept(); err == nil; conn, err = router.Accept() {
					if _, err := conn.Read(make([]byte, 4096)); err == nil && reply != nil {
						_, _ = conn.Write(must(reply.Serialize()))
					}
					_ = conn.Close()
				}
			}()
			s := must(Start(t.Context(), bgp.Identity{ASN: 64513, RouterID: netip.MustParseAddr("192.0.2.1")}, slog.New(slog.DiscardHandler), func() {}))
			defer s.Close()
			port := netip.MustParseAddrPort(router.Addr().String()).Port()
			must(0, s.SetNeighbors(t.Context(), []bgp.Neighbor{{Peer: bgp.Peer{Address: local, Port: port, ASN: 64512, Families: bgp.IPv4, HoldTime: 9 * time.Second}}}))
			for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
				if got := must(s.Sessions(t.Context()))[local]; strings.HasPrefix(got.LastError, want) {
					return
				} else if time.Since(began) > 20*time.Second {
					t.Fatalf("the session is %+v", got)
				}
			}
		})
	}
}
