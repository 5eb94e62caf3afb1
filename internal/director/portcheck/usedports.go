package portcheck

import (
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
)

// maxUsedPorts is the number of ports of which the kernel can remember a client.
const maxUsedPorts = 1 << 14

// usedPorts tracks the ports of which the kernel may remember clients, to remove those clients with their port.
// The next owner of the address may refuse them by policy, which would look like an outage.
type usedPorts struct {
	store   Store
	adopted bool
	usedAt  map[netip.AddrPort]time.Time
}

// adopt adds the ports of an earlier process, once.
func (u *usedPorts) adopt(kernel Kernel, now time.Time) error {
	if u.adopted {
		return nil
	}
	ports, err := kernel.PortsWithClients()
	u.adopted = err == nil
	for _, port := range ports {
		u.add(port, now)
	}
	return err
}

// add ignores the ports of real servers, which the kernel records with NAT.
func (u *usedPorts) add(port netip.AddrPort, now time.Time) {
	_, known := u.usedAt[port]
	hasRoom := len(u.usedAt) < maxUsedPorts
	isNew := !known && hasRoom && u.served(port)
	if known || isNew {
		u.usedAt[port] = now
	}
}

// forgetRemoved removes the clients of the ports that are no longer served. The next call retries a failure.
func (u *usedPorts) forgetRemoved(kernel Kernel, now time.Time) error {
	var removed []netip.AddrPort
	for port, at := range u.usedAt {
		if now.Sub(at) > handshakes.ClientTimeout {
			delete(u.usedAt, port)
		} else if !u.served(port) {
			removed = append(removed, port)
		}
	}
	if len(removed) == 0 {
		return nil
	}
	if err := kernel.ForgetClients(removed); err != nil {
		return err
	}
	for _, port := range removed {
		delete(u.usedAt, port)
	}
	return nil
}

func (u *usedPorts) served(port netip.AddrPort) bool {
	desired, _ := u.store.Plan(netstate.Key{Addr: port.Addr()})
	for service := range desired.State.Services {
		matches := service.Port == port.Port() || desired.Policy(service).SeveralPorts
		if service.Protocol == netstate.TCP && matches {
			return true
		}
	}
	return false
}
