package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
)

// networkOrder converts a protocol number to network byte order.
func networkOrder(number uint16) uint16 {
	var b [2]byte
	binary.BigEndian.PutUint16(b[:], number)
	return binary.NativeEndian.Uint16(b[:])
}

// announce broadcasts an ARP request and a reply for each VIP, as a director does, but without pauses.
func announce(count int) error {
	link, err := net.InterfaceByName("eth0")
	if err != nil {
		return fmt.Errorf("announcing: %w", err)
	}
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("announcing: %w", err)
	}
	defer unix.Close(socket)
	broadcast := &unix.SockaddrLinklayer{
		Protocol: networkOrder(unix.ETH_P_ARP), Ifindex: link.Index, Halen: 6,
		Addr: [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
	}
	for i := range count {
		vip := plan.VIP(i).AsSlice()
		for _, operation := range []byte{1, 2} { // Request and reply (RFC 826).
			packet := append([]byte{0, 1, 8, 0, 6, 4, 0, operation}, link.HardwareAddr...)
			packet = append(append(append(packet, vip...), link.HardwareAddr...), vip...)
			for {
				err = unix.Sendto(socket, packet, 0, broadcast)
				if !errors.Is(err, unix.ENOBUFS) && !errors.Is(err, unix.EINTR) {
					break
				}
			}
			if err != nil {
				return fmt.Errorf("announcing: %w", err)
			}
		}
	}
	return nil
}
