package importer

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/kubevip"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/manual"
)

const valuesHeading = "# Values for the lvs-operator chart. Merge them into your values file: Helm replaces lists such as pool.allow.\n"

// values are the chart values that an import can set.
type values struct {
	Range        []v1alpha1.AddressRange `json:"range,omitempty"`
	ControlPlane struct {
		Address string `json:"address,omitempty"`
		Port    int32  `json:"port,omitempty"`
	} `json:"controlPlane,omitzero"`
	Services struct {
		Enabled      bool     `json:"enabled,omitempty"`
		WithoutClass *bool    `json:"withoutClass,omitempty"`
		ExtraClasses []string `json:"extraClasses,omitempty"`
	} `json:"services,omitzero"`
	Pool map[string]any `json:"pool,omitempty"`
}

// Values returns the chart values that create the pool.
func (r Result) Values() ([]byte, error) {
	if r.Pool == nil {
		return nil, nil
	}
	v, spec := r.chartValues(), r.Pool.Spec
	if v.Range != nil {
		spec.Allow = spec.Allow[1:]
	}
	data, err := json.Marshal(spec)
	if err != nil {
		return nil, err
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(data, &fields); err != nil {
		return nil, err
	}
	v.Pool = map[string]any{}
	for name, field := range fields {
		if string(field) != "{}" {
			v.Pool[name] = field
		}
	}
	if spec.Interface != nil {
		v.Pool["interface"] = spec.Interface.Name
	}
	if r.Pool.Name != defaultName {
		v.Pool["name"] = r.Pool.Name
	}
	data, err = yaml.Marshal(v)
	return []byte(valuesHeading + string(data)), err
}

// chartValues returns the values outside pool.
func (r Result) chartValues() (v values) {
	if r.Chart.ControlPlane.IsValid() {
		v.ControlPlane.Address = r.Chart.ControlPlane.String()
		if r.Chart.ControlPlanePort != model.APIServerPort {
			v.ControlPlane.Port = r.Chart.ControlPlanePort
		}
	}
	allow := r.Pool.Spec.Allow
	if !slices.ContainsFunc(allow, func(rule v1alpha1.AllowRule) bool { return rule.Services != "" }) {
		return v
	}
	v.Services.Enabled = true
	v.Services.WithoutClass = &r.Chart.WithoutClass
	v.Services.ExtraClasses = r.Chart.ExtraClasses
	// The chart puts range first, as an unrestricted rule with this name.
	if first := allow[0]; first.Name == kubevip.GlobalRule && first.Services == v1alpha1.ServicesAutomatic &&
		first.NamespaceSelector.Size() == 0 && first.ServiceSelector == nil {
		v.Range = first.Addresses
	}
	return v
}

// reportChartValues names the values without which the output has no effect. services is the first input with
// ranges for Services, and kubeVIP the first object of kube-vip; each may be zero.
func (r Result) reportChartValues(services, kubeVIP source.Pos) {
	v := r.chartValues()
	if kubeVIP != (source.Pos{}) && (v.Services.Enabled || v.ControlPlane.Address != "") {
		var settings []string
		if v.ControlPlane.Address != "" {
			settings = append(settings, "controlPlane.address="+v.ControlPlane.Address)
		}
		if len(v.Range) == 1 {
			settings = append(settings, "range="+string(v.Range[0]))
		} else if v.Services.Enabled {
			settings = append(settings, "the ranges for Services")
		}
		r.Report.Warnf(kubeVIP, "keep kube-vip until the chart runs with %s; %s has the steps",
			strings.Join(settings, " and "), manual.Cite("docs/guides/from-kube-vip.md"))
	}
	if r.Format != FormatManifest {
		return
	}
	if v.ControlPlane.Address != "" {
		r.Report.Needf(r.Chart.ControlPlanePos, source.Flag{Name: "output", Value: string(FormatValues)},
			"a manifest cannot hold the API server's VIP; use --output values")
	}
	if v.Services.Enabled {
		classes := ""
		if len(v.Services.ExtraClasses) > 0 {
			classes = fmt.Sprintf(", services.extraClasses={%s}", strings.Join(v.Services.ExtraClasses, ","))
		}
		r.Report.Warnf(services, "Services get addresses only with the chart values services.enabled=true%s and services.withoutClass=%t; "+
			"--output values includes them", classes, r.Chart.WithoutClass)
	}
}
