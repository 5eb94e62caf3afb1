package guard

import (
	"bytes"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func isService(f nft.Family) []expr.Any { return f.ServiceIn(entrySet("services" + f.Version)) }

func destIsNotLocal() []expr.Any {
	destType := []expr.Any{&expr.Fib{Register: unix.NFT_REG_1, FlagDADDR: true, ResultADDRTYPE: true}}
	return nft.Concat(destType, nft.Compare(expr.CmpOpNeq, nft.Uint32(unix.RTN_LOCAL)))
}

// leavesByLoopback relies on lo having the index 1 in every network namespace (LOOPBACK_IFINDEX).
func leavesByLoopback() []expr.Any { return nft.MetaIs(expr.MetaKeyOIF, nft.Uint32(1)) }

func protocolHasPorts() []expr.Any {
	return nft.Concat(nft.LoadMeta(expr.MetaKeyL4PROTO), nft.InSet("protocols"))
}

// laterFragment4 matches a nonzero fragment offset in the IPv4 header (RFC 791).
func laterFragment4() []expr.Any {
	return nft.Concat(nft.LoadPayload(expr.PayloadBaseNetworkHeader, 6, 2), nft.HasBits([]byte{0x1f, 0xff}))
}

// laterFragment6 matches a nonzero offset in the IPv6 fragment header (RFC 8200).
func laterFragment6() []expr.Any {
	offset := &expr.Exthdr{Type: unix.IPPROTO_FRAGMENT, Offset: 2, Len: 2, Op: expr.ExthdrOpIpv6, DestRegister: unix.NFT_REG_1}
	return nft.Concat([]expr.Any{offset}, nft.HasBits([]byte{0xff, 0xf8}))
}

// loadSourceMAC aborts the rule for packets that arrived without an Ethernet header.
func loadSourceMAC() []expr.Any { return nft.LoadPayload(expr.PayloadBaseLLHeader, 6, 6) }

func senderIsDirector() []expr.Any { return nft.Concat(loadSourceMAC(), nft.InSet("directors")) }

// hasSocket matches packets for any local socket, including a listening one. It needs no comparison,
// because the expression aborts the rule if there is no socket (nft_socket.c).
func hasSocket() []expr.Any {
	return []expr.Any{&expr.Socket{Key: expr.SocketKeyTransparent, Register: unix.NFT_REG_1}}
}

func markIsOurs() []expr.Any {
	return nft.Concat(nft.LoadMeta(expr.MetaKeyMARK), nft.Mask(nft.Uint32(nft.MarkMask)), nft.Equals(nft.Uint32(nft.MarkPrefix)))
}

func markIs(mark uint32) []expr.Any { return nft.MetaIs(expr.MetaKeyMARK, nft.Uint32(mark)) }

func setMark(mark uint32) []expr.Any {
	return nft.Concat(nft.Load(nft.Uint32(mark)), nft.StoreMeta(expr.MetaKeyMARK))
}

// flipAddressBits XORs one byte of an address, without updating checksums. It writes the whole
// address, because Linux 7.2 rejects a write that starts inside one (nft_nh_write_ok in nft_payload.c).
func flipAddressBits(f nft.Family, offset uint32, index int, bits byte) []expr.Any {
	xor := make([]byte, f.AddressLen)
	xor[index] = bits
	return nft.Concat(f.LoadAddress(offset), nft.Bitwise(bytes.Repeat([]byte{0xff}, len(xor)), xor), f.StoreAddress(offset))
}
