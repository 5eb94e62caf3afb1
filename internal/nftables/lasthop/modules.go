package lasthop

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// supported adapts the desired state to the kernel's modules. It probes the kernel only when the
// table must be written from scratch.
func (h *LastHop) supported(ctx context.Context, want netstate.LastHop) (netstate.LastHop, error) {
	if h.written == nil {
		missing, err := h.namespace().MissingModules(ctx)
		if err != nil {
			return want, err
		}
		h.missing = missing
	}
	required := nft.Modules{nft.ModuleNFTables, nft.ModuleConntrack, nft.ModuleZones, nft.ModuleNAT, nft.ModuleNATChains}
	if h.missing.HasAny(nft.ModuleHash) {
		required = append(required, nft.ModuleNumgen)
	}
	if missing := slices.DeleteFunc(required, func(m nft.Module) bool { return !h.missing.HasAny(m) }); len(missing) > 0 {
		return want, fmt.Errorf("%w: missing %v, so %s", nft.ErrNoNftables, missing, nft.LastHopImpact)
	}
	hadEgress := h.written != nil && len(h.written.Egress.Sources) > 0
	if !hadEgress && len(want.Egress.Sources) > 0 {
		var err error
		if h.hasTimeouts, err = h.namespace().HasTimeouts(); err != nil {
			return want, err
		}
	}
	if !h.missing.HasAny(nft.ModuleHash, nft.ModuleNumgen) {
		return want, nil
	}
	// Round robin needs nft_numgen and persistence needs nft_hash, so each replaces the other.
	want.Services = maps.Clone(want.Services)
	for service, backends := range want.Services {
		if h.missing.HasAny(nft.ModuleHash) {
			backends.Persistence = 0
		} else if backends.Persistence == 0 {
			backends.Persistence = time.Second
			backends.PersistencePrefix = uint8(service.Key.Addr.BitLen())
		}
		want.Services[service] = backends
	}
	return want, nil
}
