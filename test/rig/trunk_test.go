//go:build rig

package rig

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
)

// trunkSwitch is a host whose bridge carries VLANs 10 and 20. Host N has the addresses 192.168.V.N
// and fd00:V::N on the interface vlanV.
const trunkSwitch = "switch"

func ipOn(t *testing.T, host string, commands ...string) {
	t.Helper()
	rigtest.Must(t, network.Batch(t.Context(), "ip", commands, "-n", host))
}

func addTrunkSwitch(t *testing.T) {
	t.Helper()
	rigtest.Sh(t, "", "modprobe 8021q && modprobe bonding max_bonds=0 && ip netns add "+trunkSwitch)
	ipOn(t, trunkSwitch, "link add br0 up type bridge forward_delay 0 mcast_snooping 0")
}

// joinTrunk connects a host through an active-backup bond. Its switch ports are HOST-0 and HOST-1.
func joinTrunk(t *testing.T, host string, n int) {
	t.Helper()
	// Without the kernel's own announcements, only the director's can follow a change of port.
	commands := []string{"link add bond0 up type bond mode active-backup num_grat_arp 0"}
	var ports []string
	for port := range 2 {
		ports = append(ports, fmt.Sprintf("link add %s-%d master br0 up type veth peer name port%[2]d netns %[1]s", host, port))
		commands = append(commands, fmt.Sprintf("link set port%d master bond0", port))
	}
	for _, vlan := range []int{10, 20} {
		commands = append(commands, fmt.Sprintf("link add link bond0 name vlan%d up type vlan id %[1]d", vlan),
			fmt.Sprintf("address add 192.168.%d.%d/24 dev vlan%[1]d", vlan, n), fmt.Sprintf("address add fd00:%d::%d/64 dev vlan%[1]d", vlan, n))
	}
	ipOn(t, trunkSwitch, ports...)
	ipOn(t, host, commands...)
}

// announcement is a gratuitous ARP packet or an unsolicited neighbor advertisement.
type announcement struct {
	link, address, mac string
	router             bool
	at                 time.Time
}

// announcementLog records the announcements that reach the client.
type announcementLog struct {
	mu  sync.Mutex
	all []announcement
}

func logAnnouncements(t *testing.T, links ...string) *announcementLog {
	t.Helper()
	l := &announcementLog{}
	for _, name := range links {
		for _, family := range []ethernet.Family{ethernet.IPv4, ethernet.IPv6} {
			var port ethernet.Port
			index := linkOn(t, network.Client, name).Index
			rigtest.Must(t, network.Do(network.Client, func() (err error) {
				port, err = packetsocket.Network{}.Listen(index, family)
				return err
			}))
			t.Cleanup(func() { _ = port.Close() })
			go func() {
				for port.Wait() == nil {
					_ = ethernet.Drain(port, func(frame []byte) { l.record(name, frame) })
				}
			}()
		}
	}
	return l
}

func linkOn(t *testing.T, host, name string) (link *net.Interface) {
	t.Helper()
	rigtest.Must(t, network.Do(host, func() (err error) {
		link, err = net.InterfaceByName(name)
		return err
	}))
	return link
}

func (l *announcementLog) record(link string, frame []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p, err := ethernet.DecodeARP(frame); err == nil && p.SenderIP == p.TargetIP {
		l.all = append(l.all, announcement{link, p.SenderIP.String(), p.SenderMAC.String(), false, time.Now()})
	}
	if p, err := ethernet.DecodeNDP(frame); err == nil && p.Kind == ethernet.NDPAdvertisement && p.To == ethernet.AllNodes {
		l.all = append(l.all, announcement{link, p.Target.String(), p.SenderMAC().String(), p.Flags&ethernet.Router != 0, time.Now()})
	}
}

// of returns the announcements of an address after a time, oldest first.
func (l *announcementLog) of(address string, since time.Time) []announcement {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.all), func(a announcement) bool { return a.address != address || a.at.Before(since) })
}
