package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

const maxDatagramSize = 65535

// datagrams holds one UDP socket per address family. A host with VIPs on lo must set the source
// address of each reply, and the control messages for that are specific to the family.
type datagrams struct {
	v4 inet4
	// v6 is nil if the kernel has no IPv6.
	v6 *inet6
}

type inet4 struct{ conn *ipv4.PacketConn }

type inet6 struct{ conn *ipv6.PacketConn }

func listenDatagrams(ctx context.Context, address string) (datagrams, error) {
	var config net.ListenConfig
	first, err := config.ListenPacket(ctx, "udp4", address)
	if err != nil {
		return datagrams{}, fmt.Errorf("listening on UDP over IPv4: %w", err)
	}
	d := datagrams{v4: inet4{ipv4.NewPacketConn(first)}}
	err = d.v4.conn.SetControlMessage(ipv4.FlagDst, true)
	if err == nil {
		err = d.listen6(ctx, address)
	}
	if err != nil {
		return datagrams{}, errors.Join(fmt.Errorf("listening on UDP: %w", err), d.close())
	}
	return d, nil
}

func (d *datagrams) listen6(ctx context.Context, address string) error {
	var config net.ListenConfig
	conn, err := config.ListenPacket(ctx, "udp6", address)
	if errors.Is(err, syscall.EAFNOSUPPORT) {
		return nil
	}
	if err != nil {
		return err
	}
	d.v6 = &inet6{ipv6.NewPacketConn(conn)}
	return d.v6.conn.SetControlMessage(ipv6.FlagDst, true)
}

func (d *datagrams) close() error {
	err := d.v4.conn.Close()
	if d.v6 != nil {
		err = errors.Join(err, d.v6.conn.Close())
	}
	return err
}

// answer replies to each datagram from the address that it was sent to. A failed reply is only
// logged, because that address may have been removed or may be a broadcast address.
func (s inet4) answer(body []byte) error {
	buffer := make([]byte, maxDatagramSize)
	for {
		_, control, from, err := s.conn.ReadFrom(buffer)
		if err != nil {
			return fmt.Errorf("reading datagrams: %w", err)
		}
		_, err = s.conn.WriteTo(body, &ipv4.ControlMessage{Src: control.Dst}, from)
		logUnanswered(from, err)
	}
}

func (s inet6) answer(body []byte) error {
	buffer := make([]byte, maxDatagramSize)
	for {
		_, control, from, err := s.conn.ReadFrom(buffer)
		if err != nil {
			return fmt.Errorf("reading datagrams: %w", err)
		}
		_, err = s.conn.WriteTo(body, &ipv6.ControlMessage{Src: control.Dst}, from)
		logUnanswered(from, err)
	}
}

func logUnanswered(from net.Addr, err error) {
	if err != nil {
		fmt.Fprintf(os.Stderr, "responder: answering %s: %v\n", from, err)
	}
}
