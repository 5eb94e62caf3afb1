package guard

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// supported returns the desired state as far as the kernel has the modules for it. It probes the
// kernel only when the table has to be written from scratch.
func (h *LastHop) supported(ctx context.Context, want netstate.LastHop) (netstate.LastHop, error) {
	if h.written == nil {
		missing, err := Guard{NetNS: h.NetNS, Timeout: h.Timeout}.MissingModules(ctx)
		if err != nil {
			return want, err
		}
		h.missing = missing
	}
	required := Modules{ModuleNFTables, ModuleConntrack, ModuleZones, ModuleNAT, ModuleNATChains}
	if h.missing.HasAny(ModuleHash) {
		required = append(required, ModuleNumgen)
	}
	if lacking := slices.DeleteFunc(required, func(m Module) bool { return !h.missing.HasAny(m) }); len(lacking) > 0 {
		return want, fmt.Errorf("%w: it lacks %v, so %s", ErrNoNftables, lacking, lastHopFeature)
	}
	if !h.missing.HasAny(ModuleHash, ModuleNumgen) {
		return want, nil
	}
	// Round robin needs nft_numgen and persistence needs nft_hash, so each replaces the other.
	want.Services = maps.Clone(want.Services)
	for service, backends := range want.Services {
		if h.missing.HasAny(ModuleHash) {
			backends.Persistence = 0
		} else if backends.Persistence == 0 {
			backends.Persistence, backends.PersistencePrefix = time.Second, uint8(service.Key.Addr.BitLen())
		}
		want.Services[service] = backends
	}
	return want, nil
}
