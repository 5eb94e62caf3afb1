package lasthop

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Services with the same source ranges share one chain. The kernel scans all sets of a table to add one, so
// sets for each service would make the time to write the table grow with the square of their number.

// refusalChain returns the chain that drops these clients. Tenants choose the ranges, so the hash in the name has to
// resist collisions.
func refusalChain(refused []netstate.ClientRange) nft.ChainSpec {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", refused))
	return nft.ChainSpec{Name: fmt.Sprintf("clients-%x", sum[:16])}
}

// checkSourceRanges returns the rule that jumps to refusalChain, if the service has source ranges.
func checkSourceRanges(backends netstate.Backends) []nft.Rule {
	if len(backends.Refused) == 0 {
		return nil
	}
	return []nft.Rule{nft.NewRule("source ranges", refusalChain(backends.Refused).Jump())}
}

// refusalChains returns the chains that the services of one need, and those of other do not.
func refusalChains(one, other netstate.LastHop) (chains []nft.Chain) {
	seen := map[nft.ChainSpec]bool{}
	for service, backends := range one.Services {
		if len(backends.Refused) == 0 {
			continue
		}
		chain := refusalChain(backends.Refused)
		if !seen[chain] && !anyRefuses(other, backends.Refused) {
			chains = append(chains, chain.In(podsTable(), nft.FamilyOf(service.Key.Addr).DropClients(backends.Refused)...))
		}
		seen[chain] = true
	}
	return chains
}

func anyRefuses(hop netstate.LastHop, refused []netstate.ClientRange) bool {
	for _, backends := range hop.Services {
		if slices.Equal(backends.Refused, refused) {
			return true
		}
	}
	return false
}
