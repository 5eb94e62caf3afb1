package failstatic

import (
	"encoding/binary"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// The fields of Ethernet, ARP (RFC 826), IPv6 (RFC 8200) and NDP (RFC 4861, 4.3 and 4.4).
var (
	etherDestination = nft.LinkField(0, 6)
	etherSource      = nft.LinkField(6, 6)
	etherType        = nft.LinkField(12, 2)

	arpOperation = nft.NetworkField(6, 2)
	arpSenderMAC = nft.NetworkField(8, 6)
	arpSenderIP  = nft.NetworkField(14, 4)
	arpTargetMAC = nft.NetworkField(18, 6)
	arpTargetIP  = nft.NetworkField(24, 4)

	flowLabel     = nft.NetworkField(2, 2) // Its lower 16 bits.
	payloadLength = nft.NetworkField(4, 2)
	hopLimit      = nft.NetworkField(7, 1)
	ipSource      = nft.NetworkField(8, 16)
	ipDestination = nft.NetworkField(24, 16)

	ndpType      = nft.ICMPField(0, 2) // With the code.
	ndpFlags     = nft.ICMPField(4, 4)
	ndpTarget    = nft.ICMPField(8, 16)
	optionHeader = nft.ICMPField(ndpLength, 2)
	optionMAC    = nft.ICMPField(ndpLength+2, 6)
)

const (
	ndpLength, optionLength          = 24, 8
	sourceMACOption, targetMACOption = 1, 2
)

func uint16Bytes(v uint16) []byte { return binary.BigEndian.AppendUint16(nil, v) }

// replyByARP swaps the IP addresses by way of the target's MAC address, which a request does not use.
// A swap through registers has no nft syntax.
func replyByARP(s Settings) []nft.Rule {
	spare := arpTargetMAC.Word(0)
	return []nft.Rule{
		nft.NewRule("swap the IP addresses", spare.CopyFrom(arpTargetIP), arpTargetIP.CopyFrom(arpSenderIP), arpSenderIP.CopyFrom(spare)),
		nft.NewRule("reply", arpTargetMAC.CopyFrom(arpSenderMAC), arpSenderMAC.Set(s.MAC[:]...), arpOperation.Set(0, byte(ethernet.ARPReply))),
		sendBack(s),
	}
}

func replyByNDP(s Settings) []nft.Rule {
	const flags = ethernet.Solicited | ethernet.Override
	rules := []nft.Rule{
		adjustChecksum(),
		nft.NewRule("from the VIP", ipDestination.CopyFrom(ipSource), ipSource.CopyFrom(ndpTarget)),
		nft.NewRule("advertisement", ndpType.Set(byte(ethernet.NDPAdvertisement), 0), ndpFlags.Set(byte(flags), 0, 0, 0)),
		nft.NewRule("with a MAC address", payloadLength.Is(0, ndpLength+optionLength),
			optionHeader.Set(targetMACOption, 1), optionMAC.Set(s.MAC[:]...)),
	}
	for _, router := range s.Routers {
		if router.Is6() {
			rules = append(rules, nft.NewRule("of a gateway", ndpTarget.Is(router.AsSlice()...), ndpFlags.Set(byte(flags|ethernet.Router), 0, 0, 0)))
		}
	}
	return append(rules, sendBack(s))
}

// adjustChecksum accounts for the VIP replacing the destination in the pseudo-header, which the
// nftables library cannot request. It repeats that replacement in the unused flags of the request.
func adjustChecksum() nft.Rule {
	steps := ndpFlags.Set(0, 0, 0, 0)
	for i := range uint32(4) {
		steps = nft.Concat(steps, ndpFlags.WithoutChecksum().CopyFrom(ipDestination.Word(i)), ndpFlags.CopyFrom(ndpTarget.Word(i)))
	}
	return nft.NewRule("checksum for the new addresses", steps, ndpFlags.WithoutChecksum().Set(0, 0, 0, 0))
}

func sendBack(s Settings) nft.Rule {
	return nft.NewRule("send it back", etherDestination.CopyFrom(etherSource), etherSource.Set(s.MAC[:]...), nft.DupTo(s.Index), nft.Drop())
}
