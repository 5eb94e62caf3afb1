package netlab

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// LocalRoutes lists the routes to addr in the local table.
func (n *NS) LocalRoutes(addr netip.Addr) []netlink.Route {
	n.t.Helper()
	routes, err := Dump(func() ([]netlink.Route, error) {
		return n.links.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Table: unix.RT_TABLE_LOCAL}, netlink.RT_FILTER_TABLE)
	})
	n.must("listing local routes", err)
	return slices.DeleteFunc(routes, func(r netlink.Route) bool {
		return r.Dst == nil || !r.Dst.IP.Equal(net.IP(addr.AsSlice()))
	})
}

// DeleteLocalRoutes deletes the routes to addr from the local table.
func (n *NS) DeleteLocalRoutes(addr netip.Addr) {
	n.t.Helper()
	for _, r := range n.LocalRoutes(addr) {
		n.must("deleting a local route", n.links.RouteDel(&r))
	}
}

// Ping sends one ICMP echo request and waits for the reply.
func (n *NS) Ping(addr string) error { return n.ping(addr, replyTimeout) }

// Silent returns an error if addr replies to a ping.
func (n *NS) Silent(addr string) error {
	if n.ping(addr, silenceTimeout) == nil {
		return fmt.Errorf("%s answers", addr)
	}
	return nil
}

func (n *NS) ping(addr string, limit time.Duration) error {
	to := netip.MustParseAddr(addr)
	network := "ip4:icmp"
	proto := 1
	request := icmp.Type(ipv4.ICMPTypeEcho)
	reply := icmp.Type(ipv4.ICMPTypeEchoReply)
	if to.Is6() {
		network = "ip6:ipv6-icmp"
		proto = 58
		request = ipv6.ICMPTypeEchoRequest
		reply = ipv6.ICMPTypeEchoReply
	}
	var conn net.PacketConn
	err := n.Do(func() error {
		var err error
		conn, err = net.ListenPacket(network, "")
		return err
	})
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // nothing is written after the request
	echo := icmp.Message{Type: request, Body: &icmp.Echo{ID: 7, Seq: 1, Data: make([]byte, 16)}}
	data, err := echo.Marshal(nil)
	if err != nil {
		return err
	}
	if _, err := conn.WriteTo(data, &net.IPAddr{IP: net.IP(to.AsSlice())}); err != nil {
		return err
	}
	_ = conn.SetReadDeadline(time.Now().Add(limit))
	buf := make([]byte, 128)
	for {
		length, from, err := conn.ReadFrom(buf)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNoAnswer, err)
		}
		message, err := icmp.ParseMessage(proto, buf[:length])
		if err == nil && message.Type == reply && from.String() == addr {
			return nil
		}
	}
}

// ReceiveUDP listens on an address. The returned function waits for a datagram with the payload
// last, and returns all payloads up to and including it.
func (n *NS) ReceiveUDP(address string) func(last string) []string {
	n.t.Helper()
	var conn net.PacketConn
	n.must("listening on "+address, n.Do(func() error {
		var err error
		conn, err = net.ListenPacket("udp", address)
		return err
	}))
	n.t.Cleanup(func() { _ = conn.Close() })
	return func(last string) []string {
		n.t.Helper()
		_ = conn.SetReadDeadline(time.Now().Add(replyTimeout))
		var received []string
		for buf := make([]byte, 64); ; {
			size, _, err := conn.ReadFrom(buf)
			n.must("waiting for "+last, err)
			received = append(received, string(buf[:size]))
			if string(buf[:size]) == last {
				return received
			}
		}
	}
}

// SendUDP sends an IPv4 datagram with any source address from eth0 to a MAC address.
func (n *NS) SendUDP(mac net.HardwareAddr, from, to, text string) {
	n.t.Helper()
	source, dest := netip.MustParseAddrPort(from), netip.MustParseAddrPort(to)
	const ipHeader, udpHeader = 20, 8
	packet := make([]byte, ipHeader+udpHeader, ipHeader+udpHeader+len(text))
	packet[0] = 0x45
	packet[8] = 64
	packet[9] = unix.IPPROTO_UDP
	binary.BigEndian.PutUint16(packet[2:], uint16(ipHeader+udpHeader+len(text)))
	copy(packet[12:], source.Addr().AsSlice())
	copy(packet[16:], dest.Addr().AsSlice())
	binary.BigEndian.PutUint16(packet[10:], ^sum(packet[:ipHeader]))
	udp := packet[ipHeader:]
	binary.BigEndian.PutUint16(udp[0:], source.Port())
	binary.BigEndian.PutUint16(udp[2:], dest.Port())
	binary.BigEndian.PutUint16(udp[4:], uint16(udpHeader+len(text)))
	packet = append(packet, text...)

	link := n.Link("eth0").Attrs()
	frame := slices.Concat(mac, link.HardwareAddr, []byte{0x08, 0x00}, packet)
	n.must("sending a frame", n.Do(func() error {
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd) //nolint:errcheck // the frame has been sent
		return unix.Sendto(fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: link.Index, Halen: 6})
	}))
}

// sum is the Internet checksum (RFC 1071) before inversion.
func sum(b []byte) uint16 {
	total := uint32(0)
	for i := 0; i+1 < len(b); i += 2 {
		total += uint32(binary.BigEndian.Uint16(b[i:]))
	}
	for total > 0xffff {
		total = total>>16 + total&0xffff
	}
	return uint16(total)
}

// Conn is a client connection.
type Conn struct {
	n    *NS
	conn net.Conn
}

// Connect opens a connection, or fails the test.
func (n *NS) Connect(network, address string) *Conn {
	n.t.Helper()
	c := &Conn{n: n}
	n.must("connecting to "+address, n.Do(func() error {
		var err error
		c.conn, err = net.DialTimeout(network, address, replyTimeout)
		return err
	}))
	n.t.Cleanup(func() { _ = c.conn.Close() })
	return c
}

// ConnectFrom opens a TCP or UDP connection from a local port (0 for any) with a timeout.
func (n *NS) ConnectFrom(port int, network, address string, limit time.Duration) (*Conn, error) {
	n.t.Helper()
	dialer := net.Dialer{Timeout: limit, LocalAddr: &net.TCPAddr{Port: port}}
	if network == "udp" {
		dialer.LocalAddr = &net.UDPAddr{Port: port}
	}
	c := &Conn{n: n}
	err := n.Do(func() error {
		var err error
		c.conn, err = dialer.DialContext(context.Background(), network, address)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("connecting to %s: %w", address, err)
	}
	n.t.Cleanup(func() { _ = c.conn.Close() })
	return c, nil
}

// LocalPort returns the client's port.
func (c *Conn) LocalPort() int {
	return int(netip.MustParseAddrPort(c.conn.LocalAddr().String()).Port())
}

// Echo sends text and returns the response, or fails the test.
func (c *Conn) Echo(text string) string {
	c.n.t.Helper()
	answer, err := c.Try(text)
	c.n.must("sending "+text, err)
	return answer
}

// Try is like Echo, but returns the error.
func (c *Conn) Try(text string) (string, error) { return c.TryFor(text, replyTimeout) }

// TryFor is Try with a timeout.
func (c *Conn) TryFor(text string, limit time.Duration) (string, error) {
	_ = c.conn.SetDeadline(time.Now().Add(limit))
	if _, err := c.conn.Write([]byte(text)); err != nil {
		return "", fmt.Errorf("writing: %w", err)
	}
	buf := make([]byte, len(text))
	size, err := c.conn.Read(buf)
	if err != nil {
		return "", fmt.Errorf("reading: %w", err)
	}
	return string(buf[:size]), nil
}

// EchoMany sends size bytes and waits until all have been echoed.
func (c *Conn) EchoMany(size int) error {
	_ = c.conn.SetDeadline(time.Now().Add(replyTimeout))
	sent := make(chan error, 1)
	go func() {
		_, err := c.conn.Write(make([]byte, size))
		sent <- err
	}()
	back, err := io.CopyN(io.Discard, c.conn, int64(size))
	if err != nil {
		_ = c.conn.Close()
		return errors.Join(fmt.Errorf("%d of %d bytes came back: %w", back, size, err), <-sent)
	}
	return <-sent
}

// TooBig sends the peer the ICMP error that a router sends for an oversized packet.
func (c *Conn) TooBig() {
	c.n.t.Helper()
	local := netip.MustParseAddrPort(c.conn.LocalAddr().String())
	remote := netip.MustParseAddrPort(c.conn.RemoteAddr().String())
	// The error quotes the dropped packet's IP header and TCP ports.
	network := "ip4:icmp"
	lost := []byte{0x45, 0, 0x05, 0xdc, 0, 0, 0x40, 0, 64, unix.IPPROTO_TCP, 0, 0}
	if remote.Addr().Is6() {
		network, lost = "ip6:ipv6-icmp", []byte{0x60, 0, 0, 0, 0x05, 0xb4, unix.IPPROTO_TCP, 64}
	}
	lost = slices.Concat(lost, remote.Addr().AsSlice(), local.Addr().AsSlice())
	lost = binary.BigEndian.AppendUint16(lost, remote.Port())
	lost = binary.BigEndian.AppendUint16(lost, local.Port())
	lost = append(lost, 0, 0, 0, 0) // a sequence number
	message := icmp.Message{Type: ipv4.ICMPTypeDestinationUnreachable, Code: 4, Body: &icmp.DstUnreach{Data: lost}}
	if remote.Addr().Is6() {
		message = icmp.Message{Type: ipv6.ICMPTypePacketTooBig, Body: &icmp.PacketTooBig{MTU: 1280, Data: lost}}
	}
	data, err := message.Marshal(nil)
	c.n.must("making an ICMP error", err)
	c.n.must("sending an ICMP error", c.n.Do(func() error {
		conn, err := net.ListenPacket(network, "")
		if err != nil {
			return err
		}
		_, err = conn.WriteTo(data, &net.IPAddr{IP: net.IP(remote.Addr().AsSlice())})
		return errors.Join(err, conn.Close())
	}))
}

// ServeEcho runs a TCP echo server until the test ends.
func (n *NS) ServeEcho(address string) {
	n.t.Helper()
	var listener net.Listener
	n.must("listening on "+address, n.Do(func() error {
		var err error
		listener, err = net.Listen("tcp", address)
		return err
	}))
	var open sync.Map
	// A client's FIN may have been lost. An open connection keeps the namespace alive, and a kernel
	// that waits for its devices creates and deletes no other namespace.
	n.t.Cleanup(func() {
		_ = listener.Close()
		open.Range(func(conn, _ any) bool { _ = conn.(*net.TCPConn).Close(); return true })
	})
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			// Close with a reset, so that nothing is retransmitted to a client that no longer
			// exists.
			_ = conn.(*net.TCPConn).SetLinger(0)
			open.Store(conn, nil)
			go func() {
				echo(conn)
				open.Delete(conn)
			}()
		}
	}()
}

func echo(conn net.Conn) {
	defer conn.Close() //nolint:errcheck // the client is gone
	buf := make([]byte, 16<<10)
	for {
		size, err := conn.Read(buf)
		if err != nil {
			return
		}
		if _, err := conn.Write(buf[:size]); err != nil {
			return
		}
	}
}

// LabeledAddress adds an address with a label to a link.
func (n *NS) LabeledAddress(link, prefix, label string) {
	n.t.Helper()
	addr, err := netlink.ParseAddr(prefix)
	n.must("parsing "+prefix, err)
	addr.Label = label
	n.must("adding "+prefix+" to "+link, n.links.AddrAdd(n.Link(link), addr))
}

// DeleteAddress removes an address from a link.
func (n *NS) DeleteAddress(link, prefix string) {
	n.t.Helper()
	addr, err := netlink.ParseAddr(prefix)
	n.must("parsing "+prefix, err)
	n.must("deleting "+prefix, n.links.AddrDel(n.Link(link), addr))
}

// Gateway adds a default route.
func (n *NS) Gateway(addr string) {
	n.t.Helper()
	n.must("adding a default route", n.links.RouteAdd(&netlink.Route{Gw: net.ParseIP(addr)}))
}
