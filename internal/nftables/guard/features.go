package guard

import (
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Features are the kinds of entries whose rules slow down every packet. The table has those rules
// only if it needs them.
type Features uint32

// The features, each named after the kind of service that needs it.
const (
	Marked Features = 1 << iota
	Restricted
	Proxied
)

// Has reports whether all of the other features are included.
func (f Features) Has(other Features) bool { return f&other == other }

// FeaturesOf returns the features that entries need.
func FeaturesOf(entries ...netstate.GuardKey) (features Features) {
	for _, k := range entries {
		switch {
		case k.Refused != "":
			features |= Restricted
		case k.Marked:
			features |= Marked
		case k.Proxied:
			features |= Proxied
		}
	}
	return features
}

// withExisting adds the features of the entries in the kernel. A set that cannot be read counts as
// being in use, so that an error never opens a service.
func (f Features) withExisting(conn *nftables.Conn) Features {
	for _, family := range nft.Families {
		if !f.Has(Restricted) && nft.HasSet(conn, formerRefusedSet(family)) {
			f |= Restricted
		}
		for feature, name := range map[Features]string{Marked: "marks", Restricted: restrictedSet, Proxied: "proxied"} {
			if f.Has(feature) {
				continue
			}
			if elements, err := conn.GetSetElements(entrySet(name + family.Version)); err != nil || len(elements) > 0 {
				f |= feature
			}
		}
	}
	return f
}
