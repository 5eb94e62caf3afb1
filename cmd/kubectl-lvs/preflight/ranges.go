package preflight

import (
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
)

// outsideRanges warns of the Services that work, but would not get their address again.
func (f *Facts) outsideRanges() []Result {
	var names []string
	for i := range f.Services.Value.Items {
		service := &f.Services.Value.Items[i]
		c := meta.FindStatusCondition(service.Status.Conditions, v1alpha1.ConditionAddressReady)
		if c != nil && c.Reason == v1alpha1.ReasonAddressOutsideRange {
			names = append(names, "Service "+service.Namespace+"/"+service.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	state := &cluster.State{Operator: f.Operator, Installer: f.Components.installer(), Pools: f.Pools.Items, SeesPools: f.PoolsGap == ""}
	site := remedy.ForService(state, "", "")
	sentence, command := site.Render(site.ForAddress(v1alpha1.ReasonAddressOutsideRange))
	const risk = ": no range offers the address anymore, so a recreated Service would not get it. "
	return []Result{{"address ranges", Warning, summarize(names) + risk + sentence + ": " + command}}
}
