package diagnose

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
)

// avoidedByProxy are the causes whose remedies become a remedy.OrProxy.
var avoidedByProxy = []string{
	CauseTunnelBroken, CauseDroppedByNetwork, CauseVIPMissing, CauseNoReturnRoute, CauseHandshakesStall, v1alpha1.ReasonAnswersLost,
}

// use sets a failure's remedy. Without one, it gets that of its cause, which must then be a reason of the API.
func (f finding) use(r remedy.Remedy) finding {
	f.remedy = r
	return f
}

func (f finding) do(section remedy.Section, text string, action remedy.Action) finding {
	return f.use(remedy.Remedy{Section: section, Text: text, Action: action})
}

// fix sets a remedy whose action is a remedy.Runf.
func (f finding) fix(section remedy.Section, text, command string, args ...any) finding {
	return f.do(section, text, remedy.Runf(command, args...))
}

func (e *evidence) site() *remedy.Site {
	site := &remedy.Site{State: e.state, VirtualServer: e.vs, VIP: e.target.VIP}
	if e.hasOnlyDestination() {
		site.InsteadOfDrain = WhyCommand(e.target.String())
	}
	return site
}

// advise words the remedy of the step that has failed, if any.
func (p *Path) advise(ctx context.Context, api client.Reader, site *remedy.Site) {
	if p.Problem == nil {
		return
	}
	site.FindTalos(ctx, api)
	r := p.remedy
	if r.Action == nil {
		r = site.ForReason(p.Problem.Cause)
	}
	if slices.Contains(avoidedByProxy, p.Problem.Cause) {
		r.Action = remedy.OrProxy{Action: r.Action}
	}
	p.Problem.Advise(site, r)
}

// Advise sets Remedy, Command and Link.
func (p *Problem) Advise(site *remedy.Site, r remedy.Remedy) {
	p.Remedy, p.Command = site.Render(r)
	p.Link = r.Section.Link()
}
