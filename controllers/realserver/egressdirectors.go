package realserver

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// directorsObstacle returns why the directors of a pool would drop the replies to a VIP, or "".
func (in *inputs) directorsObstacle(name string, vip netip.Addr) string {
	var directors []*v1alpha1.Director
	for i := range in.directors {
		if d := &in.directors[i]; d.Spec.DirectorPoolName == name && mayForward(d) {
			directors = append(directors, d)
		}
	}
	slices.SortFunc(directors, func(a, b *v1alpha1.Director) int { return cmp.Compare(a.Name, b.Name) })
	var spec v1alpha1.DirectorPoolSpec
	for _, pool := range in.cluster.Pools() {
		if pool.Name == name {
			spec = pool.Spec
		}
	}
	return cmp.Or(olderDirector(directors), unableDirector(directors, &spec, vip))
}

func olderDirector(directors []*v1alpha1.Director) string {
	for _, d := range directors {
		if !slices.Contains(d.Status.Capabilities, v1alpha1.CapabilityEgress) {
			return "director " + d.Name + " does not support egress; upgrade it"
		}
	}
	return ""
}

// unableDirector describes a director that gets the replies to a VIP and lacks a module to return them. A standby
// counts only if BGP advertises the VIP, or if no director is able.
// Otherwise adding one would take the VIP from working pods.
func unableDirector(directors []*v1alpha1.Director, pool *v1alpha1.DirectorPoolSpec, vip netip.Addr) string {
	anyAble := slices.ContainsFunc(directors, func(d *v1alpha1.Director) bool { return missingForEgress(d, vip) == "" })
	group := int32(election.GroupOf(vip, int(pool.Election.Groups)))
	advertised := pool.BGP != nil && parsed.RoutePolicy(pool.BGP, vip).Announce != v1alpha1.AnnounceL2
	for _, d := range directors {
		active := slices.ContainsFunc(d.Status.Groups, func(g v1alpha1.GroupStatus) bool { return g.Group == group })
		getsReplies := active || advertised || !anyAble
		if module := missingForEgress(d, vip); module != "" && getsReplies {
			return fmt.Sprintf("director %s cannot return replies for %s, because its kernel lacks %s; pods keep their usual address",
				d.Name, vip, module)
		}
	}
	return ""
}

// missingForEgress returns a module that a director needs for the replies to a VIP and reports as missing, or "".
func missingForEgress(director *v1alpha1.Director, vip netip.Addr) string {
	for _, module := range director.Status.MissingModules {
		if egress.NeedsModule(vip, module.Name) {
			return module.Name
		}
	}
	return ""
}

// slimEgressStatus keeps what unableDirector reads. The roles of other directors would wake every agent at each takeover.
func slimEgressStatus(from *v1alpha1.Director, to *v1alpha1.DirectorStatus) {
	for _, vip := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		if module := missingForEgress(from, vip); module != "" {
			to.MissingModules = append(to.MissingModules, v1alpha1.MissingModule{Name: module})
			to.Groups = from.Status.Groups
		}
	}
}
