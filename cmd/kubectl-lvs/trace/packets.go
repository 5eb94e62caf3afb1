package trace

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

var (
	established = []telemetry.PacketKind{telemetry.ACK, telemetry.Data}
	refusals    = []telemetry.PacketKind{telemetry.Reset, telemetry.Unreachable}
	icmpErrors  = []telemetry.PacketKind{telemetry.Unreachable, telemetry.TooBig, telemetry.TimeExceeded}
)

// packets selects among the counters of a flow. Its methods return copies.
type packets []telemetry.Packets

func (all packets) where(keep func(telemetry.Packets) bool) packets {
	return slices.DeleteFunc(slices.Clone(all), func(p telemetry.Packets) bool { return !keep(p) })
}

func (all packets) of(kinds ...telemetry.PacketKind) packets {
	return all.where(func(p telemetry.Packets) bool { return slices.Contains(kinds, p.Kind) })
}

func (all packets) toServer() packets {
	return all.where(func(p telemetry.Packets) bool { return !p.ToClient })
}

func (all packets) toClient() packets {
	return all.where(func(p telemetry.Packets) bool { return p.ToClient })
}

func (all packets) withVIP() packets {
	return all.where(func(p telemetry.Packets) bool { return !p.Translated })
}

func (all packets) translated() packets {
	return all.where(func(p telemetry.Packets) bool { return p.Translated })
}

// addressedToNode omits the frames that a switch has flooded, or that a bridge only passes on.
func (all packets) addressedToNode() packets {
	return all.where(func(p telemetry.Packets) bool { return !p.OtherHost })
}

// onOwnPodsLink selects or omits the packets that a director sends to its own node.
func (all packets) onOwnPodsLink(selected bool) packets {
	return all.where(func(p telemetry.Packets) bool {
		return selected == (p.Interface == netstate.OwnPodsLink || p.Interface == netstate.OwnPodsEnd)
	})
}

// server returns the last server that the packets name, or the zero Addr.
func (all packets) server() (addr netip.Addr) {
	for _, p := range all {
		if p.Server.IsValid() {
			addr = p.Server
		}
	}
	return addr
}

func (all packets) interfaces() (names []string) {
	for _, p := range all {
		if !slices.Contains(names, p.Interface) {
			names = append(names, p.Interface)
		}
	}
	return names
}

// String returns text such as "3 SYN on eth0, bond0". It counts only on the first interface, because the others carry copies.
func (all packets) String() string {
	var parts []string
	for _, p := range all {
		if p.Interface != all[0].Interface {
			continue
		}
		part := fmt.Sprintf("%d %s", p.Count, p.Kind)
		if p.Sender.IsValid() {
			part += " from " + p.Sender.String()
		}
		if p.Tunneled {
			part += " in a tunnel"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ") + " on " + strings.Join(all.interfaces(), ", ")
}
