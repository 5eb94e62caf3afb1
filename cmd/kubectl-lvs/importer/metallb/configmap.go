package metallb

import (
	"strings"

	"go.yaml.in/yaml/v3"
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

// addConfigMap reads the layer 2 pools of a legacyConfig. MetalLB's manifests also have unrelated ConfigMaps.
func (r *reader) addConfigMap(o object) {
	var data struct{ Config string }
	err := o.Data.Decode(&data)
	if err == nil && !strings.Contains(data.Config, "address-pools") {
		r.Notef(o.pos, "ConfigMap %.60q is not imported: it has no address pools", o.Metadata.Name)
		return
	}
	var config legacyConfig
	if err != nil || yaml.Unmarshal([]byte(data.Config), &config) != nil || len(r.pools)+len(config.Pools) > maxObjects {
		// The decoder's error could quote a password.
		r.Errorf(o.pos, "ConfigMap %.60q is not imported: data.config is invalid, or has too many pools", o.Metadata.Name)
		return
	}
	if len(config.Peers) > 0 {
		r.Errorf(o.pos, "the BGP peers are not imported: %s", useConverter)
	}
	a := advertisement{object: object{Kind: "L2Advertisement", pos: o.pos}}
	for _, old := range config.Pools {
		if old.Protocol != "layer2" {
			r.Errorf(o.pos, "the pool %.60q is not imported, because its protocol is not layer2: %s", old.Name, useConverter)
			continue
		}
		p := pool{object: o, addresses: old.Addresses, avoidBuggyIPs: old.AvoidBuggyIPs}
		p.Metadata.Name = old.Name
		p.autoAssign = old.AutoAssign == nil || *old.AutoAssign
		r.pools = append(r.pools, p)
		a.pools = append(a.pools, old.Name)
	}
	if len(a.pools) > 0 {
		r.advertisements = append(r.advertisements, a)
		r.hasAdvertisements = true
	}
}
