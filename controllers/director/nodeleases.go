package director

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
)

// NodeLeases reads the Leases that kubelets renew. Nodes come from the Cache.
type NodeLeases struct{ Cache, Live client.Reader }

// RenewedAt returns the last renewal by the node that reports an address, or the zero time without such a node.
func (n NodeLeases) RenewedAt(ctx context.Context, addr netip.Addr) (time.Time, error) {
	var nodes corev1.NodeList
	if err := n.Cache.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
		return time.Time{}, fmt.Errorf("listing nodes: %w", err)
	}
	isAddr := func(a corev1.NodeAddress) bool { return a.Address == addr.String() }
	owners := slices.DeleteFunc(nodes.Items, func(node corev1.Node) bool { return !slices.ContainsFunc(node.Status.Addresses, isAddr) })
	if len(owners) == 0 {
		return time.Time{}, nil
	}
	latest := slices.MaxFunc(owners, func(a, b corev1.Node) int { return snapshot.ReadySince(&a).Compare(snapshot.ReadySince(&b)) })
	var lease coordinationv1.Lease
	key := client.ObjectKey{Namespace: corev1.NamespaceNodeLease, Name: latest.Name}
	if err := n.Live.Get(ctx, key, &lease); err != nil {
		return time.Time{}, fmt.Errorf("reading the Lease of node %s: %w", key.Name, err)
	}
	if lease.Spec.RenewTime == nil {
		return time.Time{}, nil
	}
	return lease.Spec.RenewTime.Time, nil
}
