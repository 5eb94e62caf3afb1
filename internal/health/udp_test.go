package health

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// udpServer responds to each datagram with the datagrams that reply returns.
func udpServer(t *testing.T, reply func([]byte) [][]byte) string {
	t.Helper()
	conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	go func() {
		buffer := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			for _, datagram := range reply(buffer[:n]) {
				_, _ = conn.WriteTo(datagram, from)
			}
		}
	}()
	return conn.LocalAddr().String()
}

func TestUDPCheck(t *testing.T) {
	echo := udpServer(t, func(in []byte) [][]byte { return [][]byte{append([]byte{0xca, 0xfe}, in...)} })
	closed, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = closed.Close()
	for name, tc := range map[string]struct {
		server string
		check  *v1alpha1.UDPCheck
		want   string
	}{
		"any reply":                        {echo, nil, ""},
		"a matching prefix":                {echo, &v1alpha1.UDPCheck{Payload: "01 02", ReplyBegins: "CAFE 0102"}, ""},
		"another prefix":                   {echo, &v1alpha1.UDPCheck{Payload: "01 02", ReplyBegins: "babe"}, "reply starts with cafe, expected babe"},
		"a refusal":                        {closed.LocalAddr().String(), nil, "connection refused"},
		"a refusal with an optional reply": {closed.LocalAddr().String(), &v1alpha1.UDPCheck{Reply: v1alpha1.UDPReplyOptional}, "connection refused"},
	} {
		t.Run(name, func(t *testing.T) {
			wantOutcome(t, checkOnce(t, tc.server, v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckUDP, UDP: tc.check}), tc.want)
		})
	}
}

func TestDNSCheck(t *testing.T) {
	questions := make(chan dnsmessage.Question, 1)
	server := func(code dnsmessage.RCode) string {
		return udpServer(t, func(in []byte) [][]byte {
			var query dnsmessage.Message
			if err := query.Unpack(in); err != nil || len(query.Questions) != 1 {
				return nil
			}
			questions <- query.Questions[0]
			query.Response, query.RCode = true, code
			reply, err := query.Pack()
			if err != nil {
				return nil
			}
			// The check must skip garbage and responses to other queries.
			other := append([]byte{reply[0] + 1}, reply[1:]...)
			return [][]byte{{1}, other, reply}
		})
	}
	for name, tc := range map[string]struct {
		code  dnsmessage.RCode
		check *v1alpha1.DNSCheck
		name  string
		kind  dnsmessage.Type
		want  string
	}{
		"the root":           {dnsmessage.RCodeSuccess, nil, ".", dnsmessage.TypeSOA, ""},
		"a name":             {dnsmessage.RCodeSuccess, &v1alpha1.DNSCheck{Name: "www.example.com", Type: "AAAA"}, "www.example.com.", dnsmessage.TypeAAAA, ""},
		"a broken server":    {dnsmessage.RCodeServerFailure, nil, ".", dnsmessage.TypeSOA, "DNS response code SERVFAIL, expected NOERROR"},
		"a refused query":    {dnsmessage.RCodeRefused, nil, ".", dnsmessage.TypeSOA, "DNS response code REFUSED"},
		"an unassigned code": {11, nil, ".", dnsmessage.TypeSOA, "DNS response code 11"},
	} {
		t.Run(name, func(t *testing.T) {
			wantOutcome(t, checkOnce(t, server(tc.code), v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckDNS, DNS: tc.check}), tc.want)
			got := <-questions
			if got.Name.String() != tc.name || got.Type != tc.kind {
				t.Errorf("query = %s %s, want %s %s", got.Name, got.Type, tc.name, tc.kind)
			}
		})
	}
}

// A check with an optional reply would take a datagram that was never sent for a success.
func TestUDPExchangeReportsEachFailedStep(t *testing.T) {
	server := netip.MustParseAddrPort(udpServer(t, func(in []byte) [][]byte { return [][]byte{in} }))
	noSocket := net.Dialer{Control: func(string, string, syscall.RawConn) error { return syscall.EMFILE }}
	for name, tc := range map[string]struct {
		dialer net.Dialer
		size   int
		want   error
	}{
		"opening the socket": {noSocket, 1, ErrInconclusive},
		"sending":            {size: 1 << 16, want: syscall.EMSGSIZE},
		"none":               {size: 1},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		err := exchange(ctx, &tc.dialer, server, make([]byte, tc.size), func([]byte) (bool, error) { return true, nil })
		cancel()
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: error = %v, want %v", name, err, tc.want)
		}
	}
}
