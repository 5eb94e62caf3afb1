package failstatic

import (
	"net"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A rule cannot read the MAC address of its interface, which may change while no process runs, as that of a bond with
// fail_over_mac does. But it is the destination of every unicast frame for the node. Such a frame follows soon, because
// the change empties the node's neighbor cache. A bridge also receives the frames for the addresses of its ports, so its
// rules learn nothing.

// changedMAC maps the type of the interface to its MAC address, while that differs from Settings.MAC.
const changedMAC = "changed-mac"

var learnMACChain = nft.ChainSpec{Name: "learn-mac"}

func changedMACMap(table *nftables.Table) nft.Set {
	set := &nftables.Set{
		Table: table, Name: changedMAC, IsMap: true, Dynamic: true,
		KeyType: nftables.TypeARPHRD, KeyByteOrder: binaryutil.NativeEndian, DataType: nftables.TypeEtherAddr,
	}
	return nft.Set{Set: set, Exclusive: true}
}

func enterLearnMAC() nft.Rule { return nft.NewRule("for this node", isUnicast(), learnMACChain.Jump()) }

func learnMAC(s Settings) []nft.Rule {
	if s.Bridge {
		return nil
	}
	hasChanged := etherDestination.IsNot(s.MAC[:])
	return []nft.Rule{
		nft.NewRule("forget the last change", nft.SkipInCopies(), nft.IIFType.DeleteFromMap(changedMAC, etherDestination)),
		nft.NewRule("remember a change", nft.SkipInCopies(), hasChanged, nft.IIFType.AddToMap(changedMAC, etherDestination)),
	}
}

// correctMAC follows a rule that has written Settings.MAC to a field.
func correctMAC(field nft.Selector[net.HardwareAddr], conditions ...nft.Expr) nft.Rule {
	return nft.NewRule("after a change of the MAC address",
		nft.SkipInCopies(), nft.All(conditions...), field.SetTo(nft.IIFType.Map(changedMAC)))
}
