package health

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Protocol numbers of ICMP (IANA).
const protocolICMP, protocolICMPv6 = 1, 58

// parseICMP builds a check that sends an echo request. It needs CAP_NET_RAW, because unprivileged
// ping sockets depend on the host's net.ipv4.ping_group_range.
func parseICMP(*v1alpha1.HealthCheck) (checkFunc, error) {
	return passFail(func(ctx context.Context, server netip.AddrPort) error {
		network, protocol := "ip4:icmp", protocolICMP
		var request, reply icmp.Type = ipv4.ICMPTypeEcho, ipv4.ICMPTypeEchoReply
		if server.Addr().Is6() {
			network, protocol = "ip6:ipv6-icmp", protocolICMPv6
			request, reply = ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply
		}
		// A connected socket receives only the packets of its peer.
		dialed, err := (&net.Dialer{}).DialContext(ctx, network, server.Addr().String())
		if errors.Is(err, os.ErrPermission) {
			return fmt.Errorf("%w: CAP_NET_RAW is missing", ErrInconclusive)
		}
		if err != nil {
			return connectError(err)
		}
		defer func() { _ = dialed.Close() }()
		conn, ok := dialed.(*net.IPConn)
		if !ok {
			return fmt.Errorf("%w: no raw socket", ErrInconclusive)
		}
		defer interruptWhenDone(ctx, conn)()
		id, seq := rand.IntN(1<<16), rand.IntN(1<<16) //nolint:gosec // They only match replies to requests.
		// The kernel computes the checksum of ICMPv6, which covers the addresses.
		message, err := (&icmp.Message{Type: request, Body: &icmp.Echo{ID: id, Seq: seq, Data: []byte(userAgent)}}).Marshal(nil)
		if err != nil {
			return err
		}
		if _, err := conn.Write(message); err != nil {
			return connectError(err)
		}
		return awaitEcho(conn, protocol, reply, id, seq)
	}), nil
}

func awaitEcho(conn *net.IPConn, protocol int, reply icmp.Type, id, seq int) error {
	buffer := make([]byte, maxDatagramBytes)
	for {
		// Only ReadFrom strips the IPv4 header.
		n, _, err := conn.ReadFrom(buffer)
		if err != nil {
			return connectError(err)
		}
		message, err := icmp.ParseMessage(protocol, buffer[:n])
		if err != nil || message.Type != reply {
			continue
		}
		if echo, ok := message.Body.(*icmp.Echo); ok && echo.ID == id && echo.Seq == seq {
			return nil
		}
	}
}
