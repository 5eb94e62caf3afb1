//go:build rig

package lifecycle

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/robustness/lifecycle"
)

// The ports of the partner, which is the outside server of the egress clients. Only openPort accepts other sources than
// the VIPs. The Services have sipPort too.
const (
	mailPort = 25
	openPort = 26
	sipPort  = 5060
)

const egressInterval = 500 * time.Millisecond

func (s *egressSite) partnerAt(port uint16) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr([]string{"192.168.12.10", "fd00:12::10"}[s.family]), port)
}

// filterPartner replaces the partner's firewall.
func (s *egressSite) filterPartner(rules ...string) {
	var vips []string
	for _, v := range s.services {
		vips = append(vips, v.vips[0])
	}
	onlyVIPs := fmt.Sprintf("meta l4proto { tcp, udp } th dport { %d, %d } %s saddr != { %s } drop",
		mailPort, sipPort, []string{"ip", "ip6"}[s.family], strings.Join(vips, ", "))
	s.nft(network.Far, "flush ruleset\ntable inet partner { chain input { type filter hook input priority 0\n"+
		strings.Join(append(rules, onlyVIPs), "\n")+"\n}; }")
}

// startPartner answers each read of a TCP connection with the client's address.
func (s *egressSite) startPartner() {
	ctx := s.t.Context()
	for _, port := range []uint16{mailPort, openPort} {
		var listener net.Listener
		s.must(network.Do(network.Far, func() (err error) {
			listener, err = (&net.ListenConfig{KeepAlive: -1}).Listen(ctx, "tcp", s.partnerAt(port).String())
			return err
		}))
		context.AfterFunc(ctx, func() { _ = listener.Close() })
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				go answer(ctx, conn, conn.RemoteAddr().String())
			}
		}()
	}
}

// connect opens a connection from a pod to the partner, and returns the source that the partner sees.
func (s *egressSite) connect(p *pod, port uint16) (net.Conn, netip.AddrPort, error) {
	conn, seen, err := s.traffic.openTo(p.name, s.partnerAt(port).String(), connectTimeout)
	source, _ := netip.ParseAddrPort(seen)
	return conn, source, err
}

func (s *egressSite) begin(flow lifecycle.Flow) int {
	s.traffic.mu.Lock()
	defer s.traffic.mu.Unlock()
	return s.traffic.begin(flow)
}

// keepConnecting opens short connections from a pod until ctx ends.
func (s *egressSite) keepConnecting(ctx context.Context, p *pod, port uint16, flow lifecycle.Flow) {
	for ; ctx.Err() == nil; time.Sleep(egressInterval) {
		id := s.begin(flow)
		s.traffic.running.Go(func() {
			if conn, _, err := s.connect(p, port); err == nil {
				_ = conn.Close()
				s.traffic.arrived(id, flow.Service)
			}
		})
	}
}

// exchangeKeepalives sends requests from a fixed UDP port until sending ends, and answers those of the peer until ctx does.
func (s *egressSite) exchangeKeepalives(ctx, sending context.Context, host string, port int, peer netip.AddrPort, flow lifecycle.Flow) error {
	var socket *net.UDPConn
	if err := network.Do(host, func() (err error) {
		socket, err = net.ListenUDP("udp", &net.UDPAddr{Port: port})
		return err
	}); err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	go s.answerKeepalives(socket, flow.Service)
	s.traffic.running.Go(func() {
		for ; sending.Err() == nil; time.Sleep(egressInterval) {
			// A failure shows as a lost request.
			_, _ = socket.WriteToUDPAddrPort(fmt.Appendf(nil, "?%d", s.begin(flow)), peer)
		}
	})
	return nil
}

func (s *egressSite) answerKeepalives(socket *net.UDPConn, service string) {
	buffer := make([]byte, 32)
	for n, from, err := socket.ReadFromUDPAddrPort(buffer); err == nil; n, from, err = socket.ReadFromUDPAddrPort(buffer) {
		if id, isRequest := bytes.CutPrefix(buffer[:n], []byte("?")); isRequest {
			_, _ = socket.WriteToUDPAddrPort(id, from)
		} else if id, err := strconv.Atoi(string(id)); err == nil {
			s.traffic.arrived(id, service)
		}
	}
}
