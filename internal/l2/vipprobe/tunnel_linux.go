package vipprobe

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// tunnelTimeout is for one round trip to another site.
const tunnelTimeout = 500 * time.Millisecond

// ErrNoRoute means that this node has no route to the end of a tunnel.
var ErrNoRoute = errors.New("no route to the node")

// Tunnel sends a SYN for a VIP through the IP tunnel to a node, as IPVS forwards that of a client on the
// announcement interface. It reports whether a reply from the VIP arrives on that interface.
//
// The SYN is the probe of netstate.DeliveryProbePort. The node's rules answer it before routing, so the result
// does not depend on pods, NetworkPolicies or the protocols of the VIP's ports. A packet socket receives the reply,
// because this node's kernel may refuse a packet whose source is one of its own addresses.
func (p Prober) Tunnel(ctx context.Context, node, vip netip.Addr) (answered bool, err error) {
	source := p.sourceOf(vip.Is6())
	if !source.IsValid() || source.IsLinkLocalUnicast() {
		return false, fmt.Errorf("the interface has no routable address of the family of %s", vip)
	}
	port, release, err := reservePort(source)
	if err != nil {
		return false, fmt.Errorf("reserving a port of %s: %w", source, err)
	}
	defer release()
	socket, err := packetsocket.Open(p.Interface, unix.ETH_P_ALL, filterFor(vip.Is6(), []uint16{port}))
	if err != nil {
		return false, fmt.Errorf("opening a packet socket: %w", err)
	}
	defer func() { _ = socket.Close() }()
	syn := segment{
		from: netip.AddrPortFrom(source, port), to: netip.AddrPortFrom(vip, netstate.DeliveryProbePort),
		seq: rand.Uint32(), flags: flagSYN, lastHop: true,
	}
	if err := encapsulate(node, syn.marshal()[ethernetLen:]); err != nil {
		return false, err
	}
	err = receive(ctx, socket, time.Now().Add(tunnelTimeout), func(frame []byte) {
		if reply, ok := parse(frame); ok && reply.answers(syn) {
			answered = true
		}
	}, func() bool { return answered })
	if answered {
		return true, nil
	}
	return false, errors.Join(err, ctx.Err())
}

// answers reports whether the response is a reset or a SYN-ACK for a SYN.
func (h response) answers(syn segment) bool {
	return !h.icmpError && h.from == syn.to && h.to == syn.from && h.ack == syn.seq+1
}

// noRouteErrors result from a missing route, and from routes of the types unreachable, prohibit and blackhole.
var noRouteErrors = []error{unix.ENETUNREACH, unix.EHOSTUNREACH, unix.EACCES, unix.EINVAL}

// encapsulate sends an IP packet inside another one of the same family.
func encapsulate(to netip.Addr, packet []byte) error {
	family, protocol := unix.AF_INET6, unix.IPPROTO_IPV6
	address := unix.Sockaddr(&unix.SockaddrInet6{Addr: to.As16()})
	if to.Is4() {
		family, protocol = unix.AF_INET, unix.IPPROTO_IPIP
		address = &unix.SockaddrInet4{Addr: to.As4()}
	}
	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer func() { _ = unix.Close(fd) }()
	switch err := unix.Sendto(fd, packet, 0, address); {
	case slices.Contains(noRouteErrors, err):
		return ErrNoRoute
	case errors.Is(err, unix.EPERM):
		return nil // This node's firewall has dropped the packet, as any other on the path might.
	default:
		return os.NewSyscallError("sendto", err)
	}
}
