package trace

import (
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// outcome is the result for one flow, or for the absence of any.
type outcome struct {
	status  diagnose.Status
	hops    []diagnose.Step
	problem *Problem
	// caveat is a sentence that limits the summary, or replaces it if no reply is known to have arrived.
	caveat string
}

// decide returns the path of the client's first failed flow, or else of a working one.
func decide(e *evidence) Report {
	report := Report{Target: e.target, Nodes: e.traces}
	rank := map[diagnose.Status]int{diagnose.Unknown: 1, diagnose.OK: 2, diagnose.Failed: 3}
	counts := map[diagnose.Status]int{}
	var shown outcome
	for _, client := range e.clients() {
		r := findRoute(e, client)
		if r.director.node == "" && r.last.node == "" {
			continue
		}
		o := evaluate(r)
		if o.status == diagnose.Failed && !r.isSettled() {
			o = outcome{status: diagnose.Unknown, caveat: "Its attempt overlapped the start or the end of the trace; try again."}
		}
		counts[o.status]++
		if rank[o.status] > rank[shown.status] {
			shown, report.Client = o, client.Addr()
			shown.hops = slices.Concat([]diagnose.Step{clientHop(r)}, resolutionHops(e), o.hops)
		}
	}
	if shown.status == "" {
		shown = withoutFlow(e)
	}
	report.Status = shown.status
	report.Hops = shown.hops
	report.Problem = shown.problem
	if shown.problem != nil {
		shown.problem.Advise(&e.remedies, shown.problem.remedy)
	}
	report.Summary = summarize(e, shown, counts)
	return report
}

func summarize(e *evidence, o outcome, counts map[diagnose.Status]int) string {
	failed, working := counts[diagnose.Failed], counts[diagnose.OK]
	switch {
	case o.status == diagnose.Failed && working > 0:
		return fmt.Sprintf("%s fails for %d of %d flows from %s: %s", e.target, failed, failed+working, e.viewpoint(), o.problem.Cause)
	case o.status == diagnose.Failed:
		return fmt.Sprintf("%s fails from %s: %s", e.target, e.viewpoint(), o.problem.Cause)
	case o.status == diagnose.Unknown:
		return fmt.Sprintf("Unknown whether %s works from %s. %s", e.target, e.viewpoint(), o.caveat)
	case !e.target.IsTCP():
		return fmt.Sprintf("%s replies to %s. %s", e.target, e.viewpoint(), o.caveat)
	case o.caveat != "":
		return fmt.Sprintf("%s answers from %s. %s", e.target, e.viewpoint(), o.caveat)
	default:
		return fmt.Sprintf("%s answers from %s.", e.target, e.viewpoint())
	}
}

func clientHop(r *route) diagnose.Step {
	if r.client.Addr() == r.e.client {
		return hop(diagnose.OK, "client", r.client.String())
	}
	return hop(diagnose.OK, "client", fmt.Sprintf("%s, which NAT appears to change to %s", r.e.client, r.client))
}

// evaluate follows one flow that has reached a node.
func evaluate(r *route) (o outcome) {
	all := r.e.everywhere(r.client)
	switch {
	case !r.e.target.IsTCP():
		o = evaluateDatagrams(r)
	case len(all.of(telemetry.SYN)) > 0:
		o = evaluateHandshake(r)
	default:
		o = evaluateOpenConnection(r)
	}
	if errs := all.of(icmpErrors...); len(errs) > 0 {
		last := &o.hops[len(o.hops)-1]
		last.Observed = append(last.Observed, "the nodes also saw "+errs.String())
	}
	return o
}

func evaluateHandshake(r *route) outcome {
	receipt := receiptStage(r)
	hops, gap := follow(slices.Concat(requestStages(r, telemetry.SYN), replyStages(r, telemetry.SYNACK), []stage{receipt}))
	if gap != nil {
		return outcome{status: diagnose.Failed, hops: hops, problem: gap.explain(r)}
	}
	if receipt.seen == "" {
		return outcome{status: diagnose.Unknown, hops: hops, caveat: incompleteCapture}
	}
	sent := r.e.everywhere(r.client).toServer()
	if r.e.own == nil && len(sent.of(established...)) == 0 {
		return outcome{status: diagnose.Unknown, hops: hops, caveat: "The client, or a firewall before it, resets the handshake."}
	}
	// A stateful filter that has not seen the SYN-ACK drops only what follows it. The way from a node to its pod
	// is omitted, because eBPF can redirect those packets unseen.
	stages := requestStages(r, established...)
	if later, gap := follow(stages[:len(stages)-1]); gap != nil {
		return outcome{status: diagnose.Failed, hops: append(hops, later...), problem: gap.explain(r)}
	}
	if r.e.own != nil {
		caveat := fmt.Sprintf("The trace sent no data. For a stalled transfer, add --from %s.", r.client.Addr())
		return outcome{status: diagnose.OK, hops: hops, caveat: caveat}
	}
	return evaluateTransfer(r, hops)
}

// evaluateOpenConnection covers a connection that is older than the trace. Its segments need no reply, and may be the last ones
// of a closed connection, so only a stall is a fault.
func evaluateOpenConnection(r *route) outcome {
	stages := append(requestStages(r, established...), replyStages(r, established...)...)
	for i := range stages {
		stages[i].observable = false
	}
	hops, _ := follow(stages)
	o := evaluateTransfer(r, hops)
	if o.status == diagnose.OK {
		o.status = diagnose.Unknown
		o.caveat = "An older connection did not stall, but the client opened no new one."
	}
	return o
}

func evaluateDatagrams(r *route) outcome {
	requests := requestStages(r, telemetry.Data)
	requests[0].observable = false // The flow may consist of an ICMP error.
	hops, gap := follow(slices.Concat(requests, replyStages(r, telemetry.Data), []stage{{name: "into the client"}}))
	toClient := r.e.everywhere(r.client).toClient()
	hasReacted := len(toClient.of(telemetry.Data)) > 0 || len(toClient.of(refusals...)) > 0
	// Without a reply, nothing tells a drop at the last request stage from an eBPF redirect.
	mayNeedNoReply := !hasReacted && len(hops) >= len(requests)
	switch {
	case gap != nil && !mayNeedNoReply:
		return outcome{status: diagnose.Failed, hops: hops, problem: gap.explain(r)}
	case gap != nil:
		hops[len(hops)-1].Status = diagnose.Unknown
		const caveat = "The server does not reply, which some protocols allow."
		return outcome{status: diagnose.Unknown, hops: hops, problem: gap.explain(r), caveat: caveat}
	case len(r.replies().of(telemetry.Data)) == 0:
		return outcome{status: diagnose.Unknown, hops: hops, caveat: "No gap was found, but the replies were not observed."}
	case r.isAsymmetric():
		return outcome{status: diagnose.OK, hops: hops, caveat: "The replies take another interface than the requests, and a router may drop them."}
	default:
		return outcome{status: diagnose.OK, hops: hops, caveat: "Only the client knows whether the replies arrive."}
	}
}
