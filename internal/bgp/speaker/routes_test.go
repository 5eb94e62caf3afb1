package speaker

import (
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

func TestRouterReceivesRoutesUntilTheConnectionIsLost(t *testing.T) {
	t.Parallel()
	local := netip.MustParseAddr("127.0.0.1")
	own := netip.MustParseAddr("192.0.2.1")
	vips := []netip.Addr{netip.MustParseAddr("192.0.2.100")}
	deadline := time.Now().Add(time.Minute)
	router := must(net.ListenTCP("tcp", &net.TCPAddr{IP: local.AsSlice()}))
	t.Cleanup(func() { _ = router.Close() })
	must(0, router.SetDeadline(deadline))
	s := must(Start(t.Context(), bgp.Identity{ASN: 64513, RouterID: own}, slog.New(slog.DiscardHandler), func() {}))
	defer s.Close()
	must(0, s.Advertise(bgp.Attributes{NextHop: own, Metric: 7, Communities: []bgp.Community{{1, 2}, {3, 4, 5}}}, vips))
	peer := bgp.Peer{Address: local, Port: netip.MustParseAddrPort(router.Addr().String()).Port(), ASN: 64512, Families: bgp.IPv4, HoldTime: time.Minute}
	must(0, s.SetNeighbors(t.Context(), []bgp.Neighbor{{Peer: peer}}))

	conn := must(router.Accept())
	must(0, conn.SetDeadline(deadline))
	if open := nextMessage(t, conn, packet.BGP_MSG_OPEN).(*packet.BGPOpen); open.MyAS != 64513 || open.HoldTime != 60 {
		t.Errorf("OPEN = %+v", open)
	}
	longASN := packet.NewOptionParameterCapability([]packet.ParameterCapabilityInterface{packet.NewCapFourOctetASNumber(64512)})
	open := must(packet.NewBGPOpenMessage(64512, 60, own.Next(), []packet.OptionParameterInterface{longASN}))
	must(conn.Write(append(must(open.Serialize()), must(packet.NewBGPKeepAliveMessage().Serialize())...)))
	update := fmt.Sprint(nextMessage(t, conn, packet.BGP_MSG_UPDATE))
	for _, want := range []string{"192.0.2.100/32", "Nexthop: 192.0.2.1", "Med: 7", "1:2", "3:4:5"} {
		if !strings.Contains(update, want) {
			t.Errorf("the UPDATE lacks %q: %s", want, update)
		}
	}
	must(0, s.Withdraw(vips))
	for withdrawn := 0; withdrawn == 0; {
		withdrawn = len(nextMessage(t, conn, packet.BGP_MSG_UPDATE).(*packet.BGPUpdate).WithdrawnRoutes)
	}

	must(0, conn.Close())
	for must(s.Sessions(t.Context()))[local].LastError != "the connection was lost" {
		if time.Now().After(deadline) {
			t.Fatalf("the sessions are %+v", must(s.Sessions(t.Context())))
		}
		time.Sleep(20 * time.Millisecond)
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
