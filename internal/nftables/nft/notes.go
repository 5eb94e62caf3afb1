package nft

import (
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Firewall marks of ours have MarkPrefix in the bits of MarkMask; the others tell
// services apart. IPVS compares a mark as a whole, so no bits can be left to
// others. They need none: a packet has the mark from just before IPVS looks at it
// (when kube-proxy, the CNI and routing have read theirs) until IPVS sends it on,
// where it is taken off before anybody else's rules for sending.
const (
	MarkPrefix = 0x4c000000
	MarkMask   = 0xff000000
)

// ForgetOwn clears the note in a packet's priority.
func ForgetOwn() []expr.Any { return SetPriority(0) }

// SetPriority sets the first byte of a packet's priority.
func SetPriority(first uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 4,
			Mask: binaryutil.NativeEndian.PutUint32(^uint32(MarkMask)), Xor: binaryutil.NativeEndian.PutUint32(first),
		},
		&expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: unix.NFT_REG_1},
	}
}

// IsOwn matches packets that the guard noted as coming from the node's own pods and processes.
func IsOwn() []expr.Any { return priorityIs(MarkPrefix) }

// FromDirector is the note that another director sent a packet. LastHop reads it: a node
// that is no director tells nobody's packets apart.
const FromDirector = MarkPrefix + 1<<24

// IsFromDirector matches packets that have the note FromDirector.
func IsFromDirector() []expr.Any { return priorityIs(FromDirector) }

// priorityIs compares the first byte of a packet's priority.
func priorityIs(first uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 4,
			Mask: binaryutil.NativeEndian.PutUint32(MarkMask), Xor: make([]byte, 4),
		},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(first)},
	}
}

// TrackAgain has a packet tracked that was not: the only statement that does it is that
// of its zone (nft_ct_set_zone_eval of nft_ct.c), which is the one that all others have.
func TrackAgain() []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: make([]byte, 2)},
		&expr.Ct{Key: expr.CtKeyZONE, SourceRegister: true, Register: unix.NFT_REG_1},
	}
}
