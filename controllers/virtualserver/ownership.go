package virtualserver

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
)

// ownership is the part of a VirtualServer's status that this director writes.
type ownership struct {
	// terms holds the term of each group whose addresses it writes. If primary is set, it also
	// writes the rest of the status.
	terms   map[int32]int64
	primary bool
}

// ownershipOf returns this director's part of a status, based on the Leases that it holds.
func (r *Reporter) ownershipOf(vs *v1alpha1.VirtualServer) ownership {
	owned, groups := ownership{terms: map[int32]int64{}}, map[int32]bool{}
	for _, text := range vs.Spec.Addresses {
		// An invalid address is reported too, in group 0.
		addr, _ := netip.ParseAddr(string(text))
		group := r.Director.Group(addr)
		// During a handover the old director keeps announcing for a moment, but has no term. It
		// must not overwrite its successor's status, since the successor may not notice for some
		// time.
		if term, _ := r.Director.Term(group); term != 0 && r.Director.Active(group) {
			owned.terms[group] = term
			owned.primary = owned.primary || len(groups) == 0
		}
		groups[group] = true
	}
	for _, address := range vs.Status.Addresses {
		if owned.primary && !groups[address.Group] {
			// An earlier pool of this name had other groups. No other director removes their
			// entries.
			owned.terms[address.Group] = 0
		}
	}
	if len(owned.terms) == 0 || !r.responsibleFor(vs) {
		return ownership{}
	}
	return owned
}

// needsWrite reports whether the owned part of the stored status differs from desired.
func (p ownership) needsWrite(vs *v1alpha1.VirtualServer, desired v1alpha1.VirtualServerStatus) bool {
	if p.primary && conditions.ReportDiffers(vs, desired) {
		return true
	}
	for group := range p.terms {
		if conditions.AddressesDiffer(vs, group, desired) || p.primary && conditions.Superseded(vs, group) {
			return true
		}
	}
	return false
}

// responsibleFor reports whether this director's pool reports on a VirtualServer. The pool that
// sorts first also reports on those whose pool does not exist.
func (r *Reporter) responsibleFor(vs *v1alpha1.VirtualServer) bool {
	own, named := r.Shared.plans.currentSite().Pool, vs.Spec.DirectorPoolName
	if own == "" || named == own {
		return own != ""
	}
	if r.Shared.cluster.Pool(named) != nil {
		return false
	}
	pools := r.Shared.cluster.Pools()
	return len(pools) == 0 || own <= pools[0].Name
}

// write applies the owned part of a status, under field managers that all directors share. The
// primary writer sends the addresses of its groups and the rest in one request.
func (r *Reporter) write(ctx context.Context, vs *v1alpha1.VirtualServer, owned ownership, desired v1alpha1.VirtualServerStatus) error {
	groups := slices.Sorted(maps.Keys(owned.terms))
	if owned.primary {
		apply, err := conditions.ReporterApply(vs, desired, groups...)
		if err := r.apply(ctx, apply, err, conditions.ReporterManager); err != nil {
			return err
		}
		groups = slices.DeleteFunc(groups, func(group int32) bool { return !conditions.Superseded(vs, group) })
		desired.Addresses = nil
	}
	for _, group := range groups {
		apply, err := conditions.AddressesApply(vs, group, desired)
		if err := r.apply(ctx, apply, err, conditions.AddressesManager(vs.Spec.DirectorPoolName, group)); err != nil {
			return err
		}
	}
	return nil
}

// apply sends one server-side apply, unless err is set. It requests only metadata in the response,
// because decoding the whole object would double the cost of a status.
func (r *Reporter) apply(ctx context.Context, object *unstructured.Unstructured, err error, manager string) error {
	if err != nil {
		return err
	}
	body, err := object.MarshalJSON()
	if err != nil {
		return fmt.Errorf("encoding the status of VirtualServer %s/%s: %w", object.GetNamespace(), object.GetName(), err)
	}
	response := &metav1.PartialObjectMetadata{}
	response.SetGroupVersionKind(object.GroupVersionKind())
	response.SetNamespace(object.GetNamespace())
	response.SetName(object.GetName())
	if err := r.Client.Status().Patch(ctx, response, client.RawPatch(types.ApplyPatchType, body),
		client.FieldOwner(manager), client.ForceOwnership); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("writing the status of VirtualServer %s/%s: %w", object.GetNamespace(), object.GetName(), err)
	}
	return nil
}
