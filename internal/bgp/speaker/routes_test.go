package speaker

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	packet "github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// nextMessage returns the next message of a type that the speaker sends.
func nextMessage(t *testing.T, conn net.Conn, kind uint8) packet.BGPBody {
	t.Helper()
	for {
		header := make([]byte, packet.BGP_HEADER_LENGTH)
		if _, err := io.ReadFull(conn, header); err != nil {
			t.Fatalf("waiting for a message of type %d: %v", kind, err)
		}
		body := make([]byte, int(binary.BigEndian.Uint16(header[16:]))-len(header))
		must(io.ReadFull(conn, body))
		if message := must(packet.ParseBGPMessage(slices.Concat(header, body))); message.Header.Type == kind {
			return message.Body
		}
	}
}

var (
	local  = netip.MustParseAddr("127.0.0.1")
	own    = netip.MustParseAddr("192.0.2.1")
	routes = []netip.Prefix{netip.MustParsePrefix("192.0.2.100/32")}
)

// withRouter returns a Speaker with one neighbor, and a function that accepts a connection and exchanges OPEN messages.
func withRouter(t *testing.T, n bgp.Neighbor) (*Speaker, func() net.Conn) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	router := must(net.ListenTCP("tcp", &net.TCPAddr{IP: local.AsSlice()}))
	t.Cleanup(func() { _ = router.Close() })
	must(0, router.SetDeadline(deadline))
	s := must(Start(t.Context(), bgp.Identity{ASN: 64513, RouterID: own}, slog.New(slog.DiscardHandler), func() {}))
	t.Cleanup(s.Close)
	port := netip.MustParseAddrPort(router.Addr().String()).Port()
	n.Peer = bgp.Peer{Name: "router", Address: local, Port: port, ASN: 64512, LocalASN: n.LocalASN, Families: bgp.IPv4, HoldTime: time.Minute}
	must(0, s.SetNeighbors(t.Context(), []bgp.Neighbor{n}))
	return s, func() net.Conn {
		conn := must(router.Accept())
		t.Cleanup(func() { _ = conn.Close() })
		must(0, conn.SetDeadline(deadline))
		if open := nextMessage(t, conn, packet.BGP_MSG_OPEN).(*packet.BGPOpen); uint32(open.MyAS) != cmp.Or(n.LocalASN, 64513) || open.HoldTime != 60 {
			t.Errorf("OPEN = %+v", open)
		}
		longASN := packet.NewOptionParameterCapability([]packet.ParameterCapabilityInterface{packet.NewCapFourOctetASNumber(64512)})
		send(conn, must(packet.NewBGPOpenMessage(64512, 60, own.Next(), []packet.OptionParameterInterface{longASN})))
		return conn
	}
}

func send(conn net.Conn, message *packet.BGPMessage) { must(conn.Write(must(message.Serialize()))) }

func awaitError(t *testing.T, s *Speaker, want string) {
	t.Helper()
	for began := time.Now(); !strings.Contains(must(s.Sessions(t.Context()))[local].LastError, want); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > 20*time.Second {
			t.Fatalf("the sessions are %+v, want the error %q", must(s.Sessions(t.Context())), want)
		}
	}
}

func awaitWithdrawal(t *testing.T, conn net.Conn) {
	t.Helper()
	for withdrawn := 0; withdrawn == 0; {
		withdrawn = len(nextMessage(t, conn, packet.BGP_MSG_UPDATE).(*packet.BGPUpdate).WithdrawnRoutes)
	}
}

func TestRouterReceivesRoutesUntilTheConnectionIsLost(t *testing.T) {
	t.Parallel()
	s, accept := withRouter(t, bgp.Neighbor{})
	must(0, s.Advertise(bgp.Attributes{NextHop: own, Metric: 7, Communities: []bgp.Community{{1, 2}, {3, 4, 5}}}, routes))
	conn := accept()
	send(conn, packet.NewBGPKeepAliveMessage())
	update := fmt.Sprint(nextMessage(t, conn, packet.BGP_MSG_UPDATE))
	for _, want := range []string{"192.0.2.100/32", "Nexthop: 192.0.2.1", "Med: 7", "1:2", "3:4:5"} {
		if !strings.Contains(update, want) {
			t.Errorf("the UPDATE lacks %q: %s", want, update)
		}
	}
	must(0, s.Withdraw(routes))
	awaitWithdrawal(t, conn)
	must(0, conn.Close())
	awaitError(t, s, "the connection was lost")
}

func TestExportPolicy(t *testing.T) {
	t.Parallel()
	for asn, pathLength := range map[uint32]int{65001: 13, 64512: 0} {
		s, accept := withRouter(t, bgp.Neighbor{Peer: bgp.Peer{LocalASN: asn}, NextHop4: netip.MustParseAddr("198.51.100.1")})
		must(0, s.Advertise(bgp.Attributes{NextHop: own, Prepends: 2, Peers: []string{"other", "router"}}, routes))
		conn := accept()
		send(conn, packet.NewBGPKeepAliveMessage())
		update := fmt.Sprint(nextMessage(t, conn, packet.BGP_MSG_UPDATE))
		if strings.Count(update, fmt.Sprint(asn)) != pathLength || !strings.Contains(update, "198.51.100.1") || strings.Contains(update, "Large") {
			t.Errorf("want AS %d %d times, the neighbor's next hop and no tags: %s", asn, pathLength, update)
		}
		must(0, s.Advertise(bgp.Attributes{NextHop: own, Peers: []string{"other"}}, routes))
		awaitWithdrawal(t, conn)
	}
}

// GoBGP alone would pause for 62 s in total, which exceeds the router's deadline.
func TestNotificationsCauseNoLongBackoff(t *testing.T) {
	t.Parallel()
	s, accept := withRouter(t, bgp.Neighbor{})
	for range 6 {
		send(accept(), packet.NewBGPNotificationMessage(packet.BGP_ERROR_OPEN_MESSAGE_ERROR, packet.BGP_ERROR_SUB_UNACCEPTABLE_HOLD_TIME, nil))
		time.Sleep(200 * time.Millisecond)
		awaitError(t, s, "received notification: code 2(open) subcode 6(unacceptable hold time)")
		for addr := range s.idleSince {
			s.idleSince[addr] = time.Now().Add(-maxIdle)
		}
		must(s.Sessions(t.Context()))
	}
}

func TestMultihopBFDLiftsTheHopLimit(t *testing.T) {
	for interval, want := range map[time.Duration]uint32{0: 3, time.Second: 255} {
		peer := peerOf(bgp.Neighbor{Peer: bgp.Peer{Hops: 3, BFDInterval: interval}})
		if peer.GetEbgpMultihop().GetMultihopTtl() != want || int64(peer.GetBfd().GetRequiredMinimumReceive()) != interval.Microseconds() {
			t.Errorf("with the BFD interval %s: %v, want the TTL %d", interval, peer, want)
		}
	}
}
