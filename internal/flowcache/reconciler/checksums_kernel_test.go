//go:build kernel

package reconciler

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/features"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

// computeChecksums turns a device's offload off, so that the next host verifies each checksum.
func (s *site) computeChecksums(host *netlab.NS, device string) {
	s.t.Helper()
	s.ethtool(host, device, unix.ETHTOOL_STXCSUM, 0)
}

func (s *site) ethtool(host *netlab.NS, device string, command, value uint32) {
	s.t.Helper()
	s.must(host.Do(func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
		if err != nil {
			return err
		}
		request := struct {
			name  [unix.IFNAMSIZ]byte
			value *[2]uint32
			_     [16]byte
		}{value: &[2]uint32{command, value}}
		copy(request.name[:], device)
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); errno != 0 {
			err = errno
		}
		return errors.Join(err, unix.Close(fd))
	}))
}

// wantNoLoss uses UDP, because TCP would repeat a damaged packet until it is a miss.
func (s *site) wantNoLoss(conn *netlab.Conn) {
	s.t.Helper()
	s.hits()
	for size := range 20 {
		conn.Echo(strings.Repeat("x", size+1))
	}
	if requests, replies := s.hits(); requests == 0 || replies == 0 {
		s.t.Errorf("%d requests and %d replies were hits, want some of both", requests, replies)
	}
}

func TestChecksums(t *testing.T) {
	forEachFamily(t, func(_ *testing.T, s *site) {
		s.pod.ServeUDP(s.server, "pod")
		stream := s.open()
		datagrams := s.client.Connect("udp", s.vip)
		// The cache first sees partial checksums, and then complete ones.
		s.computeChecksums(s.node, "eth0")
		s.computeChecksums(s.node, "pod")
		s.wantNoLoss(datagrams)
		s.wantCached(stream, true)
		s.computeChecksums(s.client, "eth0")
		s.computeChecksums(s.pod, "eth0")
		s.wantNoLoss(datagrams)
		s.wantCached(stream, true)
	})
}

// Some network cards sum up the whole packet. No virtual device does, but a test run can.
func TestSumOfTheNetworkCardStaysValid(t *testing.T) {
	forEachFamily(t, func(t *testing.T, s *site) {
		s.pod.ServeUDP(s.server, "pod")
		s.open()
		conn := s.client.Connect("udp", s.vip)
		var request []byte
		stop := s.node.Sniff("eth0", func(frame []byte) bool {
			if bytes.HasSuffix(frame, []byte("xxxx")) {
				request = slices.Clone(frame)
			}
			return false
		})
		s.wantNoLoss(conn)
		stop()
		const ifindex, redirect, checksumComplete = 10, 7, 1 << 2 // A word of __sk_buff, a tc action and a flag.
		skb := [ifindex + 1]uint32{ifindex: uint32(s.node.Link("eth0").Attrs().Index)}
		s.must(s.cache.Invalidate())
		conn.Echo("renews the flow")
		var action uint32
		err := s.node.Do(func() (err error) {
			action, err = s.cache.Programs().Ingress.Run(&ebpf.RunOptions{Data: request, Context: skb, Flags: checksumComplete})
			return err
		})
		if version, _ := features.LinuxVersionCode(); version < 6<<16|11<<8 {
			t.Skip("a test run verifies the sum only since Linux 6.11")
		}
		if err != nil || action != redirect {
			t.Errorf("the program returned %d, %v; want a redirect", action, err)
		}
	})
}
