package rigtest

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
)

// Announcers broadcasts three ARP requests from a host, and returns the MAC addresses that reply.
func Announcers(t *testing.T, host, device, vip string) (macs []string) {
	t.Helper()
	request := ethernet.ARP{Destination: ethernet.Broadcast, Op: ethernet.ARPRequest, SenderIP: netip.IPv4Unspecified(), TargetIP: netip.MustParseAddr(vip)}
	if network.SuppressesARP() {
		request.SenderIP = netip.MustParseAddr("192.168.11.9") // The bridge ignores requests without a sender.
	}
	var port ethernet.Port
	Must(t, network.Do(host, func() error {
		link, err := net.InterfaceByName(device)
		if err != nil {
			return err
		}
		request.Source = ethernet.MAC(link.HardwareAddr)
		request.SenderMAC = request.Source
		port, err = packetsocket.Network{}.Listen(link.Index, ethernet.IPv4)
		return err
	}))
	defer func() { Must(t, port.Close()) }()
	for range 3 {
		Must(t, port.Send(request.Encode()))
		time.Sleep(pollInterval)
	}
	Must(t, ethernet.Drain(port, func(frame []byte) {
		if reply, err := ethernet.DecodeARP(frame); err == nil && reply.Destination == request.Source && reply.SenderIP == request.TargetIP {
			macs = append(macs, reply.SenderMAC.String())
		}
	}))
	slices.Sort(macs)
	return slices.Compact(macs)
}
