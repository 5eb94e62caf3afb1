// Package metallb reads MetalLB's address pools, advertisements and BGP peers.
package metallb

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// advertisement is an L2Advertisement, or the same fields of a BGPAdvertisement.
type advertisement struct {
	object
	pools, interfaces    []string
	poolSelectors, nodes selectors
}

func (a advertisement) selects(pool object) bool {
	return len(a.pools)+len(a.poolSelectors) == 0 || slices.Contains(a.pools, pool.Metadata.Name) || a.poolSelectors.match(pool.Metadata.Labels)
}

type reader struct {
	source.Report
	pools          []pool
	advertisements []advertisement
	routes         []routes
	peers          []peer
	// profiles and aliases are the BFDProfiles and communities, by name.
	profiles map[string]*v1alpha1.BFD
	aliases  map[string]string
	// hasAdvertisements includes invalid ones.
	hasAdvertisements bool
}

// Read parses one or more manifests, whose objects may refer to each other.
func Read(files []source.File, report source.Report) (*model.Config, error) {
	r := reader{Report: report, profiles: map[string]*v1alpha1.BFD{}, aliases: map[string]string{}}
	for _, file := range files {
		objects, err := decode(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file.Name, err)
		}
		for _, o := range objects {
			r.add(o)
		}
	}
	config := &model.Config{Pos: source.Pos{File: files[0].Name, Line: 1}}
	slices.SortStableFunc(r.pools, func(a, b pool) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Metadata.Name, b.Metadata.Name))
	})
	config.Pool.BGP = r.readBGP()
	for _, p := range r.pools {
		if !r.hasAdvertisements {
			r.Warnf(p.pos, "the input has no advertisements; assuming that MetalLB announces this pool in layer 2 mode")
		} else if !slices.ContainsFunc(r.advertisements, func(a advertisement) bool { return a.selects(p.object) }) {
			r.Warnf(p.pos, "IPAddressPool %s is not imported, so Services get no addresses from it: no advertisement selects it", p.Metadata.Name)
			continue
		}
		rules := r.appendRules(config.Pool.Allow, p)
		if len(rules) > len(config.Pool.Allow) && r.addPolicy(config.Pool.BGP, p) {
			config.Pool.Allow = rules
		}
	}
	r.readPlacement(&config.Pool)
	return config, nil
}

func (r *reader) add(o object) {
	reason := "only MetalLB's pools, advertisements and BGP settings are read"
	switch group, _, _ := strings.Cut(o.APIVersion, "/"); group + "/" + o.Kind {
	case "metallb.io/IPAddressPool":
		p := pool{object: o, autoAssign: true}
		if o.readSpec(map[string]any{
			"addresses": &p.addresses, "autoAssign": &p.autoAssign, "avoidBuggyIPs": &p.avoidBuggyIPs, "serviceAllocation": &p.allocation,
		}, r.Report) {
			r.pools = append(r.pools, p)
		}
		return
	case "metallb.io/L2Advertisement":
		a := advertisement{object: o}
		r.hasAdvertisements = true
		if o.readSpec(map[string]any{
			"ipAddressPools": &a.pools, "ipAddressPoolSelectors": &a.poolSelectors, "nodeSelectors": &a.nodes, "interfaces": &a.interfaces,
		}, r.Report) {
			r.advertisements = append(r.advertisements, a)
		}
		return
	case "metallb.io/BGPAdvertisement":
		r.addRoutes(o)
		return
	case "metallb.io/BGPPeer":
		r.addPeer(o)
		return
	case "metallb.io/BFDProfile":
		r.addProfile(o)
		return
	case "metallb.io/Community":
		r.addAliases(o)
		return
	case "v1/ConfigMap":
		r.addConfigMap(o)
		return
	case "metallb.io/AddressPool":
		reason = "convert MetalLB's old configuration to IPAddressPools first"
	default:
		if o.Kind != "" && group != "" && group != "metallb.io" {
			r.Notef(o.pos, "%.40s %.60q is not imported: %s", o.Kind, o.Metadata.Name, reason)
			return
		}
	}
	r.Errorf(o.pos, "%.40s %.60q is not imported: %s", cmp.Or(o.Kind, "object"), o.Metadata.Name, reason)
}
