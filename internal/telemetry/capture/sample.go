package capture

import (
	"encoding/binary"
	"math"
	"net/netip"

	"golang.org/x/net/bpf"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// maxReportedClients exceeds what the plugin shows, so that it can add up several directors.
	maxReportedClients = 100
	// An IPv6 host can use any address of its /64. More than maxMinorAddresses of them, each with less than minorShare
	// of the traffic, count as one client.
	maxMinorAddresses = 32
	minorShare        = 0.01
)

// sampling selects the packets that a director receives from clients, so that all directors together see each packet once.
type sampling struct {
	telemetry.Selection
	// directors send only packets that they have received from clients.
	directors []ethernet.MAC
	// repeating are the indexes of the interfaces whose packets also appear on another one.
	repeating []int
	// onlyAttempts selects TCP SYNs.
	onlyAttempts bool
}

// filter passes a random one in n packets.
func (s sampling) filter(n uint32) []bpf.Instruction {
	a := &assembler{}
	ip := layoutOf(s.VIP)
	a.add(bpf.LoadExtension{Num: bpf.ExtProto})
	a.dropIf(bpf.JumpNotEqual, ip.etherType)
	vip := s.VIP.AsSlice()
	for i := 0; i < len(vip); i += 4 {
		a.load(ip.addresses[1]-i, 4)
		a.dropIf(bpf.JumpNotEqual, binary.BigEndian.Uint32(vip[len(vip)-4-i:]))
	}
	a.add(bpf.LoadExtension{Num: bpf.ExtRand})
	a.dropIf(bpf.JumpGreaterThan, math.MaxUint32/n)
	s.dropRepetitions(a)
	if ip == ipv4 {
		const fragmentField, offsetMask = 6, 0x1fff
		a.load(fragmentField, 2)
		a.dropIf(bpf.JumpBitsSet, offsetMask)
	}
	a.load(ip.protocol, 1)
	if s.onlyAttempts {
		a.dropIf(bpf.JumpNotEqual, uint32(netstate.TCP))
	}
	a.add(bpf.ALUOpConstant{Op: bpf.ALUOpShiftLeft, Val: 16}, bpf.StoreScratch{Src: bpf.RegA})
	ip.skipHeader(a)
	if s.onlyAttempts {
		a.load(tcpFlagsOffset, 1)
		a.add(bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: flagSYN | flagACK | flagRST})
		a.dropIf(bpf.JumpNotEqual, flagSYN)
	}
	// A becomes the protocol followed by the destination port.
	a.load(2, 2)
	a.add(bpf.LoadScratch{Dst: bpf.RegX}, bpf.ALUOpX{Op: bpf.ALUOpOr})
	for _, r := range s.Ports {
		protocol := uint32(r.Number()) << 16
		a.jumpIf(bpf.JumpLessThan, protocol|uint32(r.First), "next range")
		a.returnIf(bpf.JumpLessOrEqual, protocol|uint32(r.Last), snapLen)
		a.label("next range")
	}
	return a.finish()
}

// dropRepetitions drops the packets that this director or another one has already seen.
func (s sampling) dropRepetitions(a *assembler) {
	const packetHost, linkEthernet, vlanMask, sourceMAC = 0, 1, 0xfff, 6
	a.add(bpf.LoadExtension{Num: bpf.ExtType})
	a.dropIf(bpf.JumpNotEqual, packetHost)
	// A tunnel carries packets from a director in another network.
	a.add(bpf.LoadExtension{Num: bpf.ExtLinkLayerType})
	a.dropIf(bpf.JumpNotEqual, linkEthernet)
	// A tagged packet appears again on the VLAN's interface.
	a.add(bpf.LoadExtension{Num: bpf.ExtVLANTagPresent})
	a.jumpIf(bpf.JumpEqual, 0, "untagged")
	a.add(bpf.LoadExtension{Num: bpf.ExtVLANTag})
	a.dropIf(bpf.JumpBitsSet, vlanMask)
	a.label("untagged")
	a.add(bpf.LoadExtension{Num: bpf.ExtInterfaceIndex})
	for _, index := range s.repeating {
		a.dropIf(bpf.JumpEqual, uint32(index))
	}
	for _, mac := range s.directors {
		a.add(bpf.LoadAbsolute{Off: sourceMAC, Size: 4})
		a.jumpIf(bpf.JumpNotEqual, binary.BigEndian.Uint32(mac[:]), "other sender")
		a.add(bpf.LoadAbsolute{Off: sourceMAC + 4, Size: 2})
		a.dropIf(bpf.JumpEqual, uint32(binary.BigEndian.Uint16(mac[4:])))
		a.label("other sender")
	}
}

// sampled has the packets that were read from one socket, by source.
type sampled struct {
	sources map[netip.Addr]telemetry.Volume
	count   int
	// rate is the number of packets per second that the sample stands for.
	rate float64
}

func (s *sampled) add(f frame) {
	if ip, _, ok := cutIP(f.Frame[f.HeaderLen:], f.Length); ok {
		// The header's length omits Ethernet padding, but a sender can overstate it.
		s.sources[ip.from] = s.sources[ip.from].Plus(telemetry.Volume{Packets: 1, Bytes: uint64(min(ip.length, f.Length))})
		s.count++
	}
}

func (s *sampled) perSecond(amount uint64) float64 {
	return float64(amount) * s.rate / float64(max(s.count, 1))
}

// estimate scales the samples of all packets and of the connection attempts.
func estimate(packets, attempts *sampled) telemetry.Clients {
	loads := map[netip.Addr]telemetry.Load{}
	for addr, v := range packets.sources {
		loads[addr] = telemetry.Load{Packets: packets.perSecond(v.Packets), Bytes: packets.perSecond(v.Bytes)}
	}
	for addr, v := range attempts.sources {
		loads[addr] = loads[addr].Plus(telemetry.Load{Attempts: attempts.perSecond(v.Packets)})
	}
	var total telemetry.Load
	for _, load := range loads {
		total = total.Plus(load)
	}
	return telemetry.Busiest(foldNetworks(loads, total), total, maxReportedClients)
}

// foldNetworks names the clients, and combines the minor addresses of a crowded IPv6 network.
func foldNetworks(loads map[netip.Addr]telemetry.Load, total telemetry.Load) map[string]telemetry.Load {
	named, minor := map[string]telemetry.Load{}, map[netip.Prefix][]netip.Addr{}
	for addr, load := range loads {
		named[addr.String()] = load
		if addr.Is6() && load.Packets <= max(minorShare*total.Packets, 1) && load.Attempts <= max(minorShare*total.Attempts, 1) {
			network := netip.PrefixFrom(addr, 64).Masked()
			minor[network] = append(minor[network], addr)
		}
	}
	for network, addresses := range minor {
		if len(addresses) <= maxMinorAddresses {
			continue
		}
		var sum telemetry.Load
		for _, addr := range addresses {
			sum = sum.Plus(loads[addr])
			delete(named, addr.String())
		}
		named[network.String()] = sum
	}
	return named
}
