package nft

// CiliumLink exists on every node that runs Cilium. The routes to its pods lead through it.
const CiliumLink = "cilium_host"

// CiliumOrigin is the part of the packet mark in which Cilium records a packet's sender
// (MARK_MAGIC_HOST and MARK_MAGIC_IDENTITY in its BPF programs).
type CiliumOrigin uint32

const (
	// CiliumHost means a process of the node.
	CiliumHost CiliumOrigin = 0x0c00
	// CiliumPod means that the rest of the mark holds the sender's security identity.
	CiliumPod CiliumOrigin = 0x0f00

	ciliumOriginMask uint32 = 0x0f00
)

// CiliumOriginIs matches packets that Cilium has marked with an origin.
func CiliumOriginIs(origin CiliumOrigin) Expr {
	return Mark.And(ciliumOriginMask).Is(uint32(origin))
}

// ClearCiliumOrigin removes the origin from the packet's mark.
func ClearCiliumOrigin() Expr {
	return Mark.SetTo(Mark.And(^ciliumOriginMask))
}

// LeavesByCilium matches packets that are routed to Cilium's pods.
func LeavesByCilium() Expr { return OIFName.Is(CiliumLink) }
