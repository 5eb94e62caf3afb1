package metallb

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
)

const useConverter = "convert the ConfigMap with MetalLB's configmaptocrs, and import the result"

// legacyConfig is the configuration of MetalLB before 0.13.
type legacyConfig struct {
	Peers []yaml.Node
	Pools []struct {
		Name, Protocol string
		Addresses      []string
		AutoAssign     *bool `yaml:"auto-assign"`
		AvoidBuggyIPs  bool  `yaml:"avoid-buggy-ips"`
	} `yaml:"address-pools"`
}

func isLegacyConfig(o manifest.Object) bool {
	var data struct{ Config string }
	return o.Type() == "v1/ConfigMap" && o.Data.Decode(&data) == nil && strings.Contains(data.Config, "address-pools")
}

// addConfigMap reads the layer 2 pools of a legacyConfig.
func (r *reader) addConfigMap(o manifest.Object) {
	var data struct{ Config string }
	err := o.Data.Decode(&data)
	var config legacyConfig
	if err != nil || yaml.Unmarshal([]byte(data.Config), &config) != nil || len(r.legacyPools)+len(config.Pools) > manifest.MaxObjects {
		// The decoder's error could quote a password.
		r.Errorf(o.Pos, "ConfigMap %.60q is not imported: data.config is invalid, or has too many pools", o.Metadata.Name)
		return
	}
	if len(config.Peers) > 0 {
		r.Errorf(o.Pos, "the BGP peers are not imported: %s", useConverter)
	}
	a := advertisement{Object: manifest.Object{Kind: "L2Advertisement", Pos: o.Pos}}
	for _, old := range config.Pools {
		if old.Protocol != "layer2" {
			r.Errorf(o.Pos, "the pool %.60q is not imported, because its protocol is not layer2: %s", old.Name, useConverter)
			continue
		}
		p := pool{Object: o, addresses: old.Addresses, avoidBuggyIPs: old.AvoidBuggyIPs}
		p.Metadata.Name = old.Name
		p.autoAssign = old.AutoAssign == nil || *old.AutoAssign
		r.legacyPools = append(r.legacyPools, p)
		a.pools = append(a.pools, old.Name)
	}
	if len(a.pools) > 0 {
		r.advertisements = append(r.advertisements, a)
		r.hasAdvertisements = true
	}
}

// addLegacyPools adds the pools of ConfigMaps, unless another pool has their name.
func (r *reader) addLegacyPools() {
	for _, old := range r.legacyPools {
		i := slices.IndexFunc(r.pools, func(p pool) bool { return p.Metadata.Name == old.Metadata.Name })
		switch {
		case i < 0 || old.Metadata.Name == "":
			r.pools = append(r.pools, old)
		case !slices.Equal(r.pools[i].addresses, old.addresses) || r.pools[i].autoAssign != old.autoAssign:
			r.Errorf(old.Pos, "this definition of the pool %.60q is not imported: it differs from %s", old.Metadata.Name, r.pools[i].Pos)
		}
	}
}
