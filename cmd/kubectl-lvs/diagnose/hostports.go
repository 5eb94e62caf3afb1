package diagnose

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/hostport"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
)

// capturedByHostPort fails if a host port affects the client in question, which by default is outside the cluster.
// No probe shows that, because the other pod accepts connections too.
func (e *evidence) capturedByHostPort() finding {
	conflicts := e.objects.hostPorts
	i := slices.IndexFunc(conflicts, func(c hostport.Conflict) bool { return e.affectsClient(&c) })
	if i < 0 {
		text, command := conflicts[0].Remedy()
		var details []string
		for i := range conflicts {
			details = append(details, conflicts[i].String())
		}
		f := untested(OK, "a host port can take some connections, but at present none from outside the cluster").with(details...)
		return f.with(text + ": " + command)
	}
	f := failure(CauseHostPortConflict, "%s", conflicts[i].String())
	if conflicts[i].Path == hostport.Unguarded {
		enable := e.site().ForReason(v1alpha1.ReasonGuardDisabled)
		return f.do(remedy.HostPort, enable.Text, enable.Action)
	}
	text, command := conflicts[i].Remedy()
	return f.fix(remedy.HostPort, text, "%s", command)
}

func (e *evidence) affectsClient(c *hostport.Conflict) bool {
	if c.Node == e.active || e.usesBGP {
		return true
	}
	isOnNode := slices.ContainsFunc(e.pool, func(d v1alpha1.Director) bool {
		return d.Name == c.Node && slices.ContainsFunc(addressesOf(&d, e.target.VIP), func(own netip.Prefix) bool { return own.Addr() == e.client })
	})
	return isOnNode || slices.Contains(c.LocalPods, e.client)
}
