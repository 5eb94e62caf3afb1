package robustness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Trait is a way in which a site differs from the plain one.
type Trait string

// The traits. A site has at most one of the first three, which are types of the nodes' uplinks.
const (
	BridgeUplink   Trait = "bridge"
	BondUplink     Trait = "bond"
	VLANUplink     Trait = "vlan"
	ARPSuppression Trait = "arp-suppression"
	SourceRoutes   Trait = "source-routes"
	Firewall       Trait = "firewall"
	// PodsOnDirectors puts a pod on each director, instead of only the first.
	PodsOnDirectors Trait = "pods-on-directors"
	// NoGateway removes the nodes' routes through the LAN's router, which is then no reference host.
	NoGateway Trait = "no-gateway"
)

var (
	uplinks = Site{BridgeUplink, BondUplink, VLANUplink}
	others  = Site{ARPSuppression, SourceRoutes, Firewall, PodsOnDirectors, NoGateway}
)

// Site is a list of traits.
type Site []Trait

// SiteOf returns the site of a seed. The seeds from 4n to 4n+3 have each uplink once, and each other trait twice.
func SiteOf(seed uint64) (site Site) {
	const block = 4
	random := rand.New(rand.NewPCG(seed/block, 1))
	position := int(seed % block)
	if position < len(uplinks) {
		site = append(site, uplinks[position])
	}
	for _, trait := range others {
		if random.Perm(block)[position] < block/2 {
			site = append(site, trait)
		}
	}
	return site
}

// ParseSite reads the result of Site.String.
func ParseSite(text string) (site Site, err error) {
	if text == site.String() {
		return nil, nil
	}
	known := slices.Concat(uplinks, others)
	for name := range strings.SplitSeq(text, ",") {
		if !known.Has(Trait(name)) || uplinks.Has(Trait(name)) && site.Uplink() != "" {
			return nil, fmt.Errorf("invalid trait %q: want plain, or one of %s and any of %s", name, uplinks, others)
		}
		site = append(site, Trait(name))
	}
	return site, nil
}

// String joins the traits by commas.
func (s Site) String() string {
	var names []string
	for _, trait := range s {
		names = append(names, string(trait))
	}
	return cmp.Or(strings.Join(names, ","), "plain")
}

// Has reports whether the site has a trait.
func (s Site) Has(trait Trait) bool { return slices.Contains(s, trait) }

// Uplink returns the trait of its uplinks, or "".
func (s Site) Uplink() Trait {
	if i := slices.IndexFunc(s, uplinks.Has); i >= 0 {
		return s[i]
	}
	return ""
}

// Select sets PodNodes. A process has one site, and must select it before it makes a Schedule.
func (s Site) Select() {
	if s.Has(PodsOnDirectors) {
		PodNodes = Nodes
	}
}
