package program

import (
	"encoding/binary"
	"math/bits"
	"net"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/hits"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// The types and constants in this file mirror bpf/maps.h.

const filterSize = 1 << 16

var filterBits = map[netstate.Protocol]byte{netstate.TCP: 1, netstate.UDP: 2}

func filterIndex(addr netip.Addr) uint16 {
	raw := addr.As16()
	return binary.NativeEndian.Uint16(raw[12:]) ^ binary.NativeEndian.Uint16(raw[14:])
}

// port is in network byte order.
type port [2]byte

func portOf(number uint16) port { return port{byte(number >> 8), byte(number)} }

func (p port) number() uint16 { return binary.BigEndian.Uint16(p[:]) }

type serviceKey struct {
	PrefixLength uint32
	VIP          [16]byte
	Protocol     [2]byte
	Port         port
}

const serviceKeyBits = 8 * (16 + 2 + 2)

// keysOf splits a service's ports into aligned blocks.
func keysOf(s flowcache.Service) (keys []serviceKey) {
	last := uint(s.Ports.Last)
	for first := uint(s.Ports.First); first <= last; {
		free := min(bits.TrailingZeros(first), bits.Len(last-first+1)-1)
		keys = append(keys, serviceKey{
			PrefixLength: uint32(serviceKeyBits - free),
			VIP:          s.VIP.As16(),
			Protocol:     [2]byte{1: byte(s.Ports.Protocol)},
			Port:         portOf(uint16(first)),
		})
		first += 1 << free
	}
	return keys
}

const (
	flagTranslated = 1 << iota
	flagReply
	flagLooped
)

type pathKey struct {
	VIP, Server      [16]byte
	Port, ServerPort port
	Protocol, Flags  uint16
}

func (k pathKey) path() hits.Path {
	target := telemetry.Target{VIP: netip.AddrFrom16(k.VIP).Unmap(), Port: k.Port.number(), Protocol: netstate.Protocol(k.Protocol).String()}
	if k.Flags&flagTranslated == 0 {
		return hits.Path{Target: target, MAC: net.HardwareAddr(k.Server[:6]).String(), Scheduled: true}
	}
	server := netip.AddrPortFrom(netip.AddrFrom16(k.Server).Unmap(), k.ServerPort.number())
	return hits.Path{Target: target, Server: server, Reply: k.Flags&flagReply != 0, Scheduled: k.Flags&flagLooped != 0}
}
