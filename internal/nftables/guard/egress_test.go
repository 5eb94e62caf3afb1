package guard

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
)

// Agents must not translate connections whose replies the guard has no rules for.
func TestAgentsKnowTheModulesOfEgress(t *testing.T) {
	for _, module := range []nft.Module{
		nft.ModuleConntrack, nft.ModuleZones, nft.ModuleFib, nft.ModuleNAT, nft.ModuleNATChains, nft.ModuleMasq, nft.ModuleSocket,
		nft.ModuleDup4, nft.ModuleDup6, nft.ModuleNumgen, nft.ModuleHash, nft.ModuleReject, nft.ModuleHeaderWrites,
	} {
		for _, vip := range []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")} {
			returns := Settings{Features: Egress, Missing: nft.Modules{module}}.returnsEgress(nft.FamilyOf(vip))
			if needed := egress.NeedsModule(vip, string(module)); needed == returns {
				t.Errorf("without %s, the guard returns replies for %s: %t; agents need the module: %t", module, vip, returns, needed)
			}
		}
	}
}
