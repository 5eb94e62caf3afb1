package conditions

import (
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// BlockedChecks is part of the message of the condition Ready if all real servers are down, and the checks of the pods get no answer.
const BlockedChecks = "no pod answers its health check, so a NetworkPolicy may be blocking the directors' probes"

const blockedChecksRemedy = "admit the director nodes, or set whenAllFail to Overrule unless the check selects a primary"

// checkFailure is how a server fails the user's checks. Among several servers, the highest value counts.
type checkFailure int

const (
	// noCheckFailure includes a failure of the server's node, which explains those of other checks.
	noCheckFailure checkFailure = iota
	unanswered
	// answered proves that probes get through.
	answered
)

func (t *serviceSummary) failureOf(checks []plan.Check) (worst checkFailure) {
	for _, check := range checks {
		switch report := t.report(check.Probe); {
		case report.Status != health.Down:
		case check.Probe.Target.Type.ChecksNode():
			return noCheckFailure
		case isUnanswered(report.RedactedError):
			worst = max(worst, unanswered)
		default:
			worst = answered
		}
	}
	return worst
}

// isUnanswered recognizes the errors that a filter causes. Most network plugins drop a packet, and some reject it.
func isUnanswered(redactedError string) bool {
	for _, text := range []string{"timed out", "refused", "unreachable", "no reply", "connection failed", "permission denied"} {
		if strings.Contains(redactedError, text) {
			return true
		}
	}
	return false
}

// blockedSuffix names a NetworkPolicy as a possible cause of an outage, as the end of a message.
func (t *serviceSummary) blockedSuffix(spec *v1alpha1.VirtualServerSpec) string {
	if spec.NodeSelector != nil {
		return "" // Selected nodes are planned like pods, but no policy applies to them.
	}
	worst := noCheckFailure
	for _, checks := range t.downPods {
		worst = max(worst, t.failureOf(checks))
	}
	if worst != unanswered {
		return ""
	}
	return "; " + BlockedChecks + ": " + blockedChecksRemedy
}
