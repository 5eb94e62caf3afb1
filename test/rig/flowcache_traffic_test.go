//go:build rig

package rig

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	// echoPort is the port of the VIPs and the servers in TestFlowCache.
	echoPort = 7000
	// seededDatagrams is the number of datagrams that sendDatagrams sends.
	seededDatagrams = 60
)

// listenUDP opens a socket on a host that reports the hop limit and the traffic class of each datagram.
func listenUDP(t *testing.T, host string, address netip.AddrPort) (conn *net.UDPConn) {
	t.Helper()
	rigtest.Must(t, network.Do(host, func() (err error) {
		conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(address))
		return err
	}))
	t.Cleanup(func() { _ = conn.Close() })
	setOption(t, conn, unix.IP_RECVTTL, unix.IPV6_RECVHOPLIMIT, 1)
	setOption(t, conn, unix.IP_RECVTOS, unix.IPV6_RECVTCLASS, 1)
	return conn
}

// setOption sets the socket option of the socket's family.
func setOption(t *testing.T, conn *net.UDPConn, option4, option6, value int) {
	t.Helper()
	level, option := unix.IPPROTO_IPV6, option6
	if conn.LocalAddr().(*net.UDPAddr).IP.To4() != nil {
		level, option = unix.IPPROTO_IP, option4
	}
	raw, err := conn.SyscallConn()
	rigtest.Must(t, err)
	rigtest.Must(t, raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, value) }))
	rigtest.Must(t, err)
}

// receiveDatagram returns a datagram, its sender, and a description of all that arrived except a client's port.
func receiveDatagram(t *testing.T, conn *net.UDPConn) ([]byte, netip.AddrPort, string) {
	t.Helper()
	data, control := make([]byte, 4096), make([]byte, 128)
	rigtest.Must(t, conn.SetDeadline(time.Now().Add(rigtest.SlowResponse)))
	size, controlSize, _, from, err := conn.ReadMsgUDPAddrPort(data, control)
	rigtest.Must(t, err)
	text := fmt.Sprintf("%d bytes from %s, CRC %x, headers %x", size, from.Addr(), crc32.ChecksumIEEE(data[:size]), control[:controlSize])
	return data[:size], from, text
}

// cachedPath leads from the client through a VIP to the sockets of one server.
type cachedPath struct {
	name           string
	vip            netip.AddrPort
	client, server *net.UDPConn
	listener       *net.TCPListener
}

// sendDatagrams echoes the same datagrams in each call, and describes what arrives at both ends. Some are
// fragmented.
func (p cachedPath) sendDatagrams(t *testing.T) (arrived []string) {
	t.Helper()
	source := rand.NewChaCha8([32]byte{})
	random := rand.New(source)
	sizes := []int{0, 1, 18, 18, 100, 333, 500, 500, 1400, 3000}
	for range seededDatagrams {
		data := make([]byte, sizes[random.IntN(len(sizes))])
		_, _ = source.Read(data)
		setOption(t, p.client, unix.IP_TTL, unix.IPV6_UNICAST_HOPS, 3+random.IntN(250))
		setOption(t, p.client, unix.IP_TOS, unix.IPV6_TCLASS, random.IntN(256))
		_, err := p.client.WriteToUDPAddrPort(data, p.vip)
		rigtest.Must(t, err)
		data, client, request := receiveDatagram(t, p.server)
		_, err = p.server.WriteToUDPAddrPort(data, client)
		rigtest.Must(t, err)
		_, server, reply := receiveDatagram(t, p.client)
		arrived = append(arrived, request, reply, fmt.Sprint(client, server))
	}
	return arrived
}

// stream holds both ends of a TCP connection.
type stream struct{ client, server net.Conn }

func (p cachedPath) connect(t *testing.T) stream {
	t.Helper()
	client, err := network.Dial(network.Client)(t.Context(), "tcp", p.vip.String())
	rigtest.Must(t, err)
	rigtest.Must(t, p.listener.SetDeadline(time.Now().Add(rigtest.SlowResponse)))
	server, err := p.listener.Accept()
	rigtest.Must(t, err)
	t.Cleanup(func() { _ = errors.Join(client.Close(), server.Close()) })
	if client.LocalAddr().String() != server.RemoteAddr().String() {
		t.Errorf("%s: the server sees %s as %s", p.name, client.LocalAddr(), server.RemoteAddr())
	}
	return stream{client, server}
}

// exchange sends seeded messages in both directions, and fails the test unless they arrive intact.
func (s stream) exchange(t *testing.T) {
	t.Helper()
	source := rand.NewChaCha8([32]byte{})
	deadline := time.Now().Add(rigtest.SlowResponse)
	rigtest.Must(t, errors.Join(s.client.SetDeadline(deadline), s.server.SetDeadline(deadline)))
	from, to := s.client, s.server
	for range 20 {
		sent := make([]byte, 1+rand.New(source).IntN(30000))
		_, _ = source.Read(sent)
		received := make([]byte, len(sent))
		_, writeErr := from.Write(sent)
		_, readErr := io.ReadFull(to, received)
		rigtest.Must(t, errors.Join(writeErr, readErr))
		if !bytes.Equal(sent, received) {
			t.Fatalf("a message of the connection to %s was changed", s.client.RemoteAddr())
		}
		from, to = to, from
	}
}

// shutDown checks that each end receives the other's FIN.
func (s stream) shutDown(t *testing.T) {
	t.Helper()
	for _, ends := range [][2]net.Conn{{s.client, s.server}, {s.server, s.client}} {
		rigtest.Must(t, ends[0].(*net.TCPConn).CloseWrite())
		_, err := io.ReadAll(ends[1])
		rigtest.Must(t, err)
	}
}
