package guard

import (
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func isService(f nft.Family) nft.Expr { return f.Service().In("services" + f.Version) }

func destIsNotLocal() nft.Expr { return nft.DestType.IsNot(unix.RTN_LOCAL) }

func leavesByLoopback() nft.Expr { return nft.OIF.Is(nft.LoopbackIndex) }

func protocolHasPorts() nft.Expr { return nft.L4Proto.In("protocols") }

// senderIsDirector ends the rule, even if inverted, for packets without an Ethernet header.
func senderIsDirector() nft.Expr { return nft.All(nft.SkipInCopies(), nft.EtherSaddr.In("directors")) }

func markIsOurs() nft.Expr { return nft.Mark.And(nft.MarkMask).Is(nft.MarkPrefix) }

// flipDestination XORs one byte of the destination, without updating checksums. It writes the whole
// address, because Linux 7.2 rejects a write that starts inside one (nft_nh_write_ok in nft_payload.c).
func flipDestination(f nft.Family, index int, bits byte) nft.Expr {
	xor := make([]byte, f.AddressLen)
	xor[index] = bits
	return f.Daddr().SetTo(f.Daddr().Xor(nft.ParseAddress(xor)))
}
