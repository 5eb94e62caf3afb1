//go:build kernel

package reconciler

import (
	"errors"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

// dial returns a socket of the client with one option.
func (s *site) dial(network string, level, option, value int) (conn net.Conn) {
	s.t.Helper()
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), level, option, value) })
	}}
	s.must(s.client.Do(func() (err error) {
		conn, err = dialer.DialContext(s.t.Context(), network, s.vip)
		return err
	}))
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// Each pause makes the client send a bare ACK between two large segments.
func TestLargeRequestsHit(t *testing.T) {
	forEachFamily(t, func(t *testing.T, s *site) {
		s.sync(v1alpha1.ReasonFlowCacheAttached)
		conn := s.client.Connect("tcp", s.vip)
		const count = 30
		for range count {
			s.must(conn.EchoMany(1300))
			time.Sleep(60 * time.Millisecond)
		}
		if requests, _ := s.hits(); requests < count*3/2 {
			t.Errorf("%d requests and their ACKs had %d hits", count, requests)
		}
	})
}

// The client splits each write into datagrams, and the node receives them in one batch.
func TestBurstsHit(t *testing.T) {
	forEachFamily(t, func(t *testing.T, s *site) {
		s.must(s.node.Links().LinkDel(s.node.Link("eth0")))
		s.must(s.client.Links().LinkDel(s.client.Link("eth0")))
		wire := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "eth0", PeerNamespace: netlink.NsFd(s.client.FD())}
		s.must(s.node.Links().LinkAdd(wire))
		for number, host := range map[string]*netlab.NS{"1": s.node, "10": s.client} {
			host.Up("eth0")
			host.Address("eth0", s.lan+number+s.bits)
		}
		s.client.Neighbor("eth0", s.lan+"100", s.node.MAC("eth0"))
		s.ethtool(s.node, "eth0", unix.ETHTOOL_SGRO, 1)
		s.ethtool(s.client, "eth0", unix.ETHTOOL_STSO, 0)
		s.must(s.client.Links().LinkSetGSOMaxSegs(s.client.Link("eth0"), 1))
		s.pod.ServeUDP(s.server, "pod")
		s.open()
		const bursts, datagrams, size = 50, 8, 100
		conn := s.dial("udp", unix.SOL_UDP, unix.UDP_SEGMENT, size)
		for range bursts {
			_, err := conn.Write(make([]byte, datagrams*size))
			s.must(err)
			time.Sleep(5 * time.Millisecond)
		}
		if requests, _ := s.hits(); requests < bursts*datagrams*3/4 {
			t.Errorf("%d of %d datagrams were hits", requests, bursts*datagrams)
		}
	})
}

// More flows than fit make CPUs reuse the elements that others are reading.
func TestConcurrentFlowsKeepTheirTargets(t *testing.T) {
	s := newSite(t, families[0])
	s.cfg.MaxFlows = 512
	s.open()
	var clients sync.WaitGroup
	for range 4 {
		var conns []*netlab.Conn
		for range 80 {
			conns = append(conns, s.client.Connect("tcp", s.vip))
		}
		clients.Go(func() {
			for _, conn := range slices.Repeat(conns, 4) {
				if err := errors.Join(conn.EchoMany(100), conn.EchoMany(100), conn.EchoMany(100)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	if requests, replies := s.hits(); requests == 0 || replies == 0 {
		t.Errorf("%d requests and %d replies were hits, want some of both", requests, replies)
	}
}

// On a CPU that reorders memory accesses, a reader can see one flow's hash with another's forwarding fields.
func TestTornEntryIsNoHit(t *testing.T) {
	const nextHopOffset = 72 // That of macs in struct flow.
	forEachFamily(t, func(t *testing.T, s *site) {
		conn := s.open()
		flows := newestMap(s, "flows")
		entries := map[string][]byte{}
		var key, value []byte
		for all := flows.Iterate(); all.Next(&key, &value); {
			entries[string(key)] = slices.Clone(value)
		}
		for key, value := range entries {
			value[nextHopOffset+1]++
			s.must(flows.Put([]byte(key), value))
		}
		s.wantCached(conn, false)
	})
}

func newestMap(s *site, name string) (newest *ebpf.Map) {
	for id, err := ebpf.MapGetNextID(0); err == nil; id, err = ebpf.MapGetNextID(id) {
		m, err := ebpf.NewMapFromID(id)
		if err != nil {
			continue // An earlier test's map has just been freed.
		}
		s.t.Cleanup(func() { _ = m.Close() })
		if info, err := m.Info(); err == nil && info.Name == name {
			newest = m
		}
	}
	return newest
}
