package routetable

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// maxHostMTU applies even to a host with jumbo frames, which cannot know the directors' MTU.
const maxHostMTU = 1500

// HostTunnel is the TunnelEnd of a real server that has the VIPs as local addresses.
type HostTunnel struct {
	End  *TunnelEnd
	VIPs []netip.Addr
	// From are the directors' networks.
	From []netip.Prefix
}

// Prepare accepts tunneled packets for the VIPs, and lowers the TCP MSS that the VIPs advertise. It
// is idempotent. TunnelEnd.Restore undoes it.
func (h HostTunnel) Prepare(ctx context.Context) error {
	_, err := h.End.prepare(ctx, h.rules())
	return err
}

// Watch reports the changes that may need a repair.
func (h HostTunnel) Watch(ctx context.Context) <-chan []drift.Change {
	return drift.Watch(ctx, h.End.ns.FD(), AffectsTunnels)
}

// Problems lists what Prepare would have to repair.
func (h HostTunnel) Problems(ctx context.Context) (problems []string, err error) {
	var all []netlink.Link
	for _, kind := range tunnelKinds {
		if !slices.ContainsFunc(h.VIPs, kind.carries) {
			continue
		}
		devices, err := h.End.devices(kind)
		if err != nil {
			return nil, err
		}
		all = append(all, devices...)
		problem, err := h.deviceProblem(ctx, kind, devices)
		if err != nil {
			return nil, err
		}
		if problem != "" {
			problems = append(problems, problem)
		}
	}
	rules := h.rules()
	if rules.Exclusive, err = h.End.exclusive(all); err != nil {
		return nil, err
	}
	if !h.End.filter().Has(rules) {
		problems = append(problems, "the nftables rules for tunnels are missing or outdated")
	}
	return problems, nil
}

// deviceProblem returns why the fallback device would drop packets, or "".
func (h HostTunnel) deviceProblem(ctx context.Context, kind tunnelKind, devices []netlink.Link) (string, error) {
	i := slices.IndexFunc(devices, isFallback)
	if i < 0 {
		return fmt.Sprintf("there is no %s device", kind.kind), nil
	}
	name := devices[i].Attrs().Name
	if devices[i].Attrs().Flags&unix.IFF_UP == 0 {
		return name + " is down", nil
	}
	if !kind.is4 {
		return "", nil
	}
	if addresses, err := h.End.ns.Route.AddrList(devices[i], netlink.FAMILY_V4); err != nil || len(addresses) == 0 {
		return name + " has no address", err
	}
	problem := ""
	err := h.End.ns.Run(ctx, func() error {
		own, ownErr := h.End.sysctls.ReadInt(sysctl.ConfPath(name, "rp_filter"))
		all, allErr := h.End.sysctls.ReadInt(sysctl.ConfPath("all", "rp_filter"))
		if max(own, all) == 1 {
			problem = name + " has a strict rp_filter"
		}
		return errors.Join(ownErr, allErr)
	})
	return problem, err
}

func (h HostTunnel) rules() lasthop.TunnelRules {
	// A client's largest segments would not fit into the tunnel. The host's replies bypass the directors, so only the
	// host itself can lower the MSS that clients see.
	return lasthop.TunnelRules{VIPs: h.VIPs, Networks: h.From, MSS4: h.mss(tunnelKinds[0]), MSS6: h.mss(tunnelKinds[1])}
}

// mss returns the TCP MSS that fits the routes to all directors, or 0 for a family without VIPs. A
// route that does not exist yet is taken into account by a later call.
func (h HostTunnel) mss(kind tunnelKind) uint16 {
	if !slices.ContainsFunc(h.VIPs, kind.carries) {
		return 0
	}
	lowest := maxHostMTU
	for _, network := range h.From {
		addr := network.Addr()
		if !network.IsSingleIP() {
			addr = addr.Next() // The first address of a network may be routed to lo.
		}
		if mtu, err := h.End.mtuTo(addr); err == nil && kind.carries(addr) {
			lowest = min(lowest, mtu)
		}
	}
	return uint16(max(lowest-kind.overhead, 1))
}
