package diagnose

import (
	"fmt"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Troubleshooting is the page that Problem.Link points into.
const Troubleshooting = remedy.Troubleshooting

// Status is the result of a step, a path or a report.
type Status string

// The statuses. Only a step can be Skipped, which means that it does not apply.
const (
	OK      Status = "ok"
	Failed  Status = "failed"
	Unknown Status = "unknown"
	Skipped Status = "skipped"
)

func worse(a, b Status) Status {
	switch {
	case a == Failed || b == Failed:
		return Failed
	case a == Unknown || b == Unknown:
		return Unknown
	default:
		return OK
	}
}

// Report is the result for one Query.
type Report struct {
	// Status is the worst among the paths.
	Status Status `json:"status"`
	Paths  []Path `json:"paths"`
	// Gaps lists the data that was unavailable.
	Gaps []string `json:"gaps,omitempty"`
}

// Path is the result for one port of one VIP, or for its egress. Its steps end with the first that failed.
type Path struct {
	Subject string   `json:"subject"`
	Status  Status   `json:"status"`
	Steps   []Step   `json:"steps"`
	Problem *Problem `json:"problem,omitempty"`
	Egress  bool     `json:"egress,omitempty"`
	// AnswersFrom is the node from which a connection to the VIP has reached a server. Other clients can still fail.
	AnswersFrom string `json:"answersFrom,omitempty"`
	// Summary states the result in a sentence.
	Summary string `json:"summary"`

	// remedy is the input of advise.
	remedy remedy.Remedy
}

// Step is one stage of a packet's path.
type Step struct {
	Name   string `json:"name"`
	Status Status `json:"status"`
	// Untested qualifies OK or Skipped: no fault is known, but no probe could test the step for clients.
	Untested bool `json:"untested,omitempty"`
	// Observed has a summary, followed by details.
	Observed []string `json:"observed"`
}

// Problem is the reason why a step failed.
type Problem struct {
	// Cause is a condition reason or one of this package's constants.
	Cause string `json:"cause"`
	// Remedy is a sentence that introduces Command.
	Remedy  string `json:"remedy"`
	Command string `json:"command"`
	Link    string `json:"link"`
}

// Causes that no condition reports.
const (
	CauseNotFound           = "NotFound"
	CauseNotLoadBalancer    = "NotLoadBalancer"
	CauseNoManager          = "NoManager"
	CauseNotHandled         = "NotHandled"
	CausePortNotExposed     = "PortNotExposed"
	CauseAddressConflict    = "AddressConflict"
	CauseServerAnswersARP   = "ServerAnswersARP"
	CauseNotResolved        = "NotResolved"
	CauseHostPortConflict   = "HostPortConflict"
	CauseClientNotAllowed   = "ClientNotAllowed"
	CauseAllDrained         = "AllDrained"
	CauseServerUnreachable  = "ServerUnreachable"
	CauseVIPMissing         = "VIPMissing"
	CauseNotListening       = "NotListening"
	CauseNotListeningOnVIP  = "NotListeningOnVIP"
	CauseDroppedOnServer    = "DroppedOnServer"
	CausePodNotListening    = "PodNotListening"
	CauseForwardingDisabled = "ForwardingDisabled"
	CauseNotForwarded       = "NotForwarded"
	CauseDroppedOnNode      = "DroppedOnNode"
	CauseTunnelBroken       = "TunnelBroken"
	CauseNoReturnRoute      = "NoReturnRoute"
	CauseDroppedByNetwork   = "DroppedByNetwork"
	CauseHandshakesStall    = "HandshakesStall"
)

// finding is what a step returns.
type finding struct {
	status   Status
	untested bool
	observed []string
	problem  *Problem
	remedy   remedy.Remedy
}

func found(status Status, format string, args ...any) finding {
	return finding{status: status, observed: []string{fmt.Sprintf(format, args...)}}
}

func untested(status Status, format string, args ...any) finding {
	f := found(status, format, args...)
	f.untested = true
	return f
}

// failure returns a failed finding. See use for its remedy.
func failure(cause, format string, args ...any) finding {
	f := found(Failed, format, args...)
	f.problem = &Problem{Cause: cause}
	return f
}

const maxDetails = 10

func (f finding) with(details ...string) finding {
	f.observed = append(f.observed, details[:min(len(details), maxDetails)]...)
	if len(details) > maxDetails {
		f.observed = append(f.observed, fmt.Sprintf("and %d more", len(details)-maxDetails))
	}
	return f
}

func (p *Path) add(name string, f finding) {
	p.Steps = append(p.Steps, Step{Name: name, Status: f.status, Untested: f.untested, Observed: f.observed})
	p.Status, p.Problem = worse(p.Status, f.status), f.problem
	p.remedy = f.remedy
	p.Summary = p.summarize()
}

// summarize says "answers" only if a connection has shown it, and then says from where.
func (p *Path) summarize() string {
	const incomplete = "no fault was found, but the steps with ? were not tested."
	verb := "answer"
	if p.Egress {
		verb = "work"
	}
	switch {
	case p.Status == Failed && p.Steps[len(p.Steps)-1].Name == stepTunnel:
		return fmt.Sprintf("%s does not answer through all its servers: %s", p.Subject, p.Problem.Cause)
	case p.Status == Failed:
		return fmt.Sprintf("%s does not %s: %s", p.Subject, verb, p.Problem.Cause)
	case p.Status == Unknown && p.AnswersFrom != "":
		return fmt.Sprintf("Unknown whether clients reach %s: %s does, but see the steps with ?.", p.Subject, p.AnswersFrom)
	case p.Status == Unknown:
		return fmt.Sprintf("Unknown whether %s %ss: %s", p.Subject, verb, incomplete)
	case p.Egress:
		return p.Subject + " works."
	case p.AnswersFrom != "":
		return fmt.Sprintf("%s answers from %s.", p.Subject, p.AnswersFrom)
	default:
		return fmt.Sprintf("No fault was found for %s, but no connection tested the whole path.", p.Subject)
	}
}

func nameOf(server *telemetry.Server) string {
	if node := cluster.SelectedNode(server); node != "" {
		return fmt.Sprintf("node %s (%s)", node, server.Address.Addr())
	}
	if server.Pod != "" {
		return fmt.Sprintf("pod %s (%s)", server.Pod, server.Address.Addr())
	}
	return server.Address.Addr().String()
}
