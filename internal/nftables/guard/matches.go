package guard

import (
	"bytes"
	"net"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// familyTable is the one of the guard's tables that has nothing but this family.
func familyTable(f nft.Family) *nftables.Table {
	return &nftables.Table{Name: tableName, Family: f.Only}
}

func destIsNotLocal() []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: unix.NFT_REG_1, FlagDADDR: true, ResultADDRTYPE: true},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
	}
}

func leavesByLoopback() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: nft.InterfaceName("lo")},
	}
}

func stateIs(state uint32) []expr.Any { return nft.ConnectionHas(expr.CtKeySTATE, state) }

func protocolHasPorts() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "protocols"},
	}
}

// laterFragment4 masks the fragment offset of the IPv4 header (RFC 791).
func laterFragment4() []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: 6, Len: 2, DestRegister: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 2,
			Mask: []byte{0x1f, 0xff}, Xor: []byte{0, 0},
		},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: []byte{0, 0}},
	}
}

// laterFragment6 masks the fragment offset of the fragment header (RFC 8200).
func laterFragment6() []expr.Any {
	return []expr.Any{
		&expr.Exthdr{Type: unix.IPPROTO_FRAGMENT, Offset: 2, Len: 2, Op: expr.ExthdrOpIpv6, DestRegister: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 2,
			Mask: []byte{0xff, 0xf8}, Xor: []byte{0, 0},
		},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: []byte{0, 0}},
	}
}

// senderIsDirector looks the source address of the Ethernet header up. It does not match
// what came by an interface without such headers.
func senderIsDirector() []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseLLHeader, Offset: 6, Len: 6, DestRegister: unix.NFT_REG_1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "directors"},
	}
}

// senderIs compares the source address of the Ethernet header.
func senderIs(mac net.HardwareAddr) []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseLLHeader, Offset: 6, Len: 6, DestRegister: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: mac},
	}
}

// hasSocket says that a socket here takes the packet, be it one that listens: the
// expression breaks off without one (nft_socket.c).
func hasSocket() []expr.Any {
	return []expr.Any{&expr.Socket{Key: expr.SocketKeyTransparent, Register: unix.NFT_REG_1}}
}

func markIsOurs() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 4,
			Mask: binaryutil.NativeEndian.PutUint32(nft.MarkMask), Xor: make([]byte, 4),
		},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(nft.MarkPrefix)},
	}
}

func markIs(mark uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(mark)},
	}
}

func setMark(mark uint32) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(mark)},
		&expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: unix.NFT_REG_1},
	}
}

// turnByte changes bits of a byte of an address; that twice is nothing. No checksum is mended.
// It writes the address whole: Linux 7.2 takes nothing that begins within one
// (nft_nh_write_ok of nft_payload.c).
func turnByte(f nft.Family, address uint32, number int, bits byte) []expr.Any {
	change := make([]byte, f.Size)
	change[number] = bits
	return []expr.Any{
		f.Address(address),
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: f.Size,
			Mask: bytes.Repeat([]byte{0xff}, int(f.Size)), Xor: change,
		},
		&expr.Payload{
			OperationType: expr.PayloadWrite, SourceRegister: unix.NFT_REG_1,
			Base: expr.PayloadBaseNetworkHeader, Offset: address, Len: f.Size,
		},
	}
}
