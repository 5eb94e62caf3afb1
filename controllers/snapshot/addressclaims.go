package snapshot

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// addressClaims reads the AddressClaims of all addresses of the VirtualServers, with or without a Service's label.
func addressClaims(ctx context.Context, reader client.Reader, servers []v1alpha1.VirtualServer) (map[netip.Addr]*v1alpha1.AddressClaimSpec, error) {
	claims := map[netip.Addr]*v1alpha1.AddressClaimSpec{}
	for i := range servers {
		for _, key := range plan.Keys(&servers[i]) {
			if _, known := claims[key.Addr]; known {
				continue
			}
			var claim v1alpha1.AddressClaim
			switch err := reader.Get(ctx, types.NamespacedName{Name: v1alpha1.AddressClaimName(key.Addr)}, &claim); {
			case apierrors.IsNotFound(err):
				claims[key.Addr] = nil
			case err != nil:
				return nil, fmt.Errorf("reading the AddressClaim of %s: %w", key.Addr, err)
			default:
				claims[key.Addr] = &claim.Spec
			}
		}
	}
	return claims, nil
}

// contested returns the keys of a VirtualServer that another namespace names too. Only their plans depend on
// plan.Acceptance.
func contested(vs *v1alpha1.VirtualServer, byAddress index[Key]) []Key {
	return slices.DeleteFunc(keysOf(vs), func(key Key) bool {
		return !slices.ContainsFunc(byAddress[key], func(other *server) bool { return other.vs.Namespace != vs.Namespace })
	})
}
