package diagnose

import (
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// omitsFamily reports whether the manager has closed a Service's VIP, which it does by admitting only a multicast address.
func (e *evidence) omitsFamily() bool {
	ranges := iprange.ParseAll(e.vs.Spec.SourceRanges)
	return e.vs.Labels[v1alpha1.LabelService] != "" && len(ranges) == 1 && ranges[0].Size() == 1 && ranges[0].First().IsMulticast()
}

func (e *evidence) familyNotAllowed() finding {
	family, all := "IPv6", "::/0"
	if e.target.VIP.Is4() {
		family, all = "IPv4", "0.0.0.0/0"
	}
	return failure(CauseClientNotAllowed, "loadBalancerSourceRanges has no %s network, so no client can connect to %s", family, e.target.VIP).
		do(remedy.ToDirector, "Add your clients' networks, or "+all+" to admit all", remedy.SetField{Field: remedy.SourceRanges})
}

// sourceRestrictions names the lists that only a client's address can test.
func (e *evidence) sourceRestrictions() (details []string) {
	if e.client.IsValid() {
		return nil
	}
	if len(e.vs.Spec.SourceRanges) > 0 {
		details = append(details, "sourceRanges admits only some clients; test one with --from")
	}
	if len(e.vs.Spec.DeniedSources) > 0 {
		details = append(details, "deniedSources excludes some clients; test one with --from")
	}
	return details
}

// excludedClient detects a client that deniedSources or sourceRanges drops. Neither applies to the pool's directors.
func (e *evidence) excludedClient() (finding, bool) {
	if !e.client.IsValid() || slices.Contains(e.senders().Directors, e.client) {
		return finding{}, false
	}
	for _, entry := range e.vs.Spec.DeniedSources {
		if denied, err := iprange.Parse(string(entry)); err == nil && denied.Contains(e.client) {
			return failure(CauseClientNotAllowed, "the entry %s of deniedSources contains the client %s", entry, e.client).
				do(remedy.ToDirector, "To admit the client, remove or narrow that entry", remedy.SetField{Field: remedy.DeniedSources}), true
		}
	}
	if ranges := e.vs.Spec.SourceRanges; len(ranges) == 0 || iprange.ParseAll(ranges).Contains(e.client) {
		return finding{}, false
	}
	field := "sourceRanges"
	if e.vs.Labels[v1alpha1.LabelService] != "" {
		field = "loadBalancerSourceRanges"
	}
	change := remedy.SetField{Field: remedy.SourceRanges}
	if e.objects.annotatesRanges {
		return failure(CauseClientNotAllowed, "the Service's source ranges exclude the client %s", e.client).
			do(remedy.ToDirector, "Admit the client. The Service's annotations set its source ranges, or make them a deny list", change), true
	}
	change.Append = fmt.Sprintf(`"%s/%d"`, e.client, e.client.BitLen())
	return failure(CauseClientNotAllowed, "%s does not contain the client %s", field, e.client).do(remedy.ToDirector, "Admit the client", change), true
}
