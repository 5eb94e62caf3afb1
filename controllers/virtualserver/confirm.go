package virtualserver

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/paging"
)

// Confirm returns the VIPs and gateways of the director's pool that must stay, based on an uncached list of
// VirtualServers. A VIP that is absent from the result may be removed. After an error, none may be.
func (p *Planner) Confirm(ctx context.Context) (map[netstate.Key]struct{}, error) {
	site := p.Director.Site()
	if site.Pool == "" {
		return nil, errors.New("the director has not joined a DirectorPool, or has not read its node yet")
	}
	byVIP, err := serversByVIP(ctx, p.Live, site.Pool)
	if err != nil {
		return nil, err
	}
	for _, key := range plan.GatewayKeys(p.Shared.cluster.Pool(site.Pool)) {
		byVIP[key] = nil // No VirtualServer may use it.
	}
	keep := map[netstate.Key]struct{}{}
	for key, uids := range byVIP {
		s, missing, err := p.Shared.cluster.Snapshot(ctx, site, site.Pool, key)
		if err != nil {
			return nil, fmt.Errorf("reading the snapshot of %s: %w", key, err)
		}
		if s.Pool == nil {
			return nil, fmt.Errorf("DirectorPool %s does not exist", site.Pool)
		}
		desired, _ := plan.For(s)
		// A VirtualServer can exist and still be rejected, so the list alone does not decide. But the plan comes from
		// the cache, and an empty one justifies a removal only if that cache has synced and has every listed object.
		if !desired.Empty() || missing != 0 || !containsAll(s.VirtualServers, uids) {
			keep[key] = struct{}{}
		}
	}
	return keep, nil
}

// serversByVIP returns the UIDs of a pool's VirtualServers, by VIP.
func serversByVIP(ctx context.Context, live client.Reader, pool string) (map[netstate.Key][]types.UID, error) {
	byVIP := map[netstate.Key][]types.UID{}
	err := paging.Each(ctx, live, &v1alpha1.VirtualServerList{}, func(vs *v1alpha1.VirtualServer) error {
		if vs.Spec.DirectorPoolName == pool {
			for _, key := range plan.Keys(vs) {
				byVIP[key] = append(byVIP[key], vs.UID)
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("listing VirtualServers: %w", err)
	}
	return byVIP, nil
}

// containsAll reports whether every UID is among servers. If not, the cache is stale, and its plan
// does not justify a removal.
func containsAll(servers []v1alpha1.VirtualServer, uids []types.UID) bool {
	for _, uid := range uids {
		if !slices.ContainsFunc(servers, func(vs v1alpha1.VirtualServer) bool { return vs.UID == uid }) {
			return false
		}
	}
	return true
}
