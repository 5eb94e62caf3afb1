package conditions

import (
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

// maxNodeEgress is the API's limit for a RealServerNode's reports, and for the pods and the message of each.
const maxNodeEgress = 1024

// maxFinishingPods is the API's limit for that list.
const maxFinishingPods = 256

func (s *conditionSet) egressReady(in Outcome, accepted, programmed metav1.Condition) {
	const kind = v1alpha1.ConditionEgressReady
	if in.VirtualServer.Spec.Egress == nil {
		return
	}
	problems, hasPods := egressProblems(in)
	failures := slices.DeleteFunc(slices.Clone(problems), isUndecided)
	switch {
	case accepted.Status != metav1.ConditionTrue:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNotAccepted, accepted.Message)
	case programmed.Reason == v1alpha1.ReasonPending:
		s.set(kind, metav1.ConditionUnknown, v1alpha1.ReasonPending, programmed.Message)
	case programmed.Status != metav1.ConditionTrue:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNotProgrammed, programmed.Message)
	case len(failures) > 0:
		s.set(kind, metav1.ConditionFalse, failures[0].Reason, describeProblems(failures))
	case len(problems) > 0:
		s.set(kind, metav1.ConditionUnknown, problems[0].Reason, describeProblems(problems))
	case !hasPods:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNotSelected, "the selector matches no pod on any node")
	default:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonReady, describeWorkingEgress(in))
	}
}

func isUndecided(p *admission.Denial) bool {
	return p.Reason == v1alpha1.ReasonPending || p.Reason == v1alpha1.ReasonServersSilent
}

func describeWorkingEgress(in Outcome) string {
	var notes []string
	for _, addr := range addressesOf(in.VirtualServer) {
		for _, note := range in.Addresses[addr].Egress.Notes {
			notes = append(notes, strings.Split(note, ". ")...)
		}
	}
	if len(notes) == 0 {
		return "all selected pods connect from the VIP, and replies reach their nodes"
	}
	slices.Sort(notes)
	return "new connections come from the VIP, and replies reach their nodes. " + joinLimited(slices.Compact(notes), ". ")
}

// egressProblems adds failed nodes to the plans' problems, because the last report of such a node stays.
func egressProblems(in Outcome) (problems []*admission.Denial, hasPods bool) {
	for _, addr := range addressesOf(in.VirtualServer) {
		report := in.Addresses[addr].Egress
		hasPods = hasPods || len(report.Probes) > 0
		for _, node := range slices.Sorted(maps.Keys(report.Probes)) {
			if in.Report != nil && in.Report(report.Probes[node]).Status == health.Down {
				problems = append(problems, admission.Deny(v1alpha1.ReasonRepliesNotReturned,
					"node %s is down or has no rules for its pods; check that its agent is running", node))
			}
		}
		problems = append(problems, report.Problems...)
		if filter := in.Addresses[addr].FilteredEgress; filter.DropsAll() && len(report.Probes) > 0 {
			problems = append(problems, &admission.Denial{Reason: v1alpha1.ReasonReversePathFiltered, Message: filter.Message})
		}
	}
	return problems, hasPods
}

func describeProblems(problems []*admission.Denial) string {
	var messages []string
	for _, problem := range problems {
		if !slices.Contains(messages, problem.Message) {
			messages = append(messages, problem.Message)
		}
	}
	return joinLimited(messages, ". ")
}

// limitEgress fits reports into a RealServerNode.
func limitEgress(reports []v1alpha1.NodeEgress) (kept []v1alpha1.NodeEgress) {
	for _, report := range reports {
		if len(reports) > maxNodeEgress && len(report.Pods)+len(report.FinishingPods) == 0 {
			continue // It only reports a problem, and must not displace another tenant's ports.
		}
		report.Pods = report.Pods[:min(len(report.Pods), maxNodeEgress)]
		report.FinishingPods = report.FinishingPods[:min(len(report.FinishingPods), maxFinishingPods)]
		report.Message = abbreviate.Text(report.Message, maxNodeEgress)
		kept = append(kept, report)
	}
	return kept[:min(len(kept), maxNodeEgress)]
}
