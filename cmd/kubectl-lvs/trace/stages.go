package trace

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// stage is a place where packets of a flow should appear.
type stage struct {
	name string
	// seen describes them. It is empty if there were none.
	seen string
	// observable means that their absence is evidence.
	observable bool
	// missing describes their absence, and explain its causes.
	missing string
	explain func(*route) *Problem
}

func newStage(name string, observable bool, found packets, kinds []telemetry.PacketKind, explain func(*route) *Problem) stage {
	s := stage{name: name, observable: observable, missing: "no " + string(kinds[0]), explain: explain}
	if wanted := found.of(kinds...); len(wanted) > 0 {
		s.seen = wanted.String()
	} else if refused := found.toClient().of(refusals...); len(refused) > 0 {
		s.missing += ", but " + refused.String()
	}
	return s
}

// requestStages follows packets of some kinds from the client to the server.
func requestStages(r *route, kinds ...telemetry.PacketKind) []stage {
	director := cmp.Or(r.director.node, "the director")
	server := r.e.nameOf(r.server)
	sent := forwarded(r.director)
	stages := []stage{
		newStage("into "+director, r.director.complete, arrivals(r.director), kinds, acknowledgmentLost),
		newStage("out of "+director, r.director.complete && !r.isHidden(), sent, kinds, droppedOnDirector),
	}
	if stages[1].seen != "" && r.next.IsValid() {
		stages[1].seen += ", to " + r.e.nameOf(r.next)
	}
	if r.delivery != toNode {
		return append(stages, stage{name: "into " + server})
	}
	toServer := r.last.out().toServer().translated()
	return append(stages,
		newStage("into "+r.last.node, r.last.complete, r.delivered(), kinds, droppedByNetwork),
		newStage("to "+server, r.last.complete && r.seesServer(), toServer, kinds, droppedOnNode))
}

// replyStages follows packets of some kinds from the server to the last place before the client.
func replyStages(r *route, kinds ...telemetry.PacketKind) []stage {
	fromServer := r.last.in().toClient().translated()
	stages := []stage{newStage("from "+r.e.nameOf(r.server), r.last.complete && r.seesServer(), fromServer, kinds, noAnswer)}
	if r.last.node == "" {
		return stages
	}
	explain := noAnswer
	if stages[0].seen != "" {
		explain = replyDroppedOnNode
	}
	return append(stages, newStage("out of "+r.last.node, r.last.complete, r.replies(), kinds, explain))
}

// receiptStage shows whether the client got a SYN-ACK. Another client shows that by its next segment.
func receiptStage(r *route) stage {
	s := stage{name: "into the client", observable: r.director.complete, missing: "it acknowledges no SYN-ACK", explain: replyMissing}
	responses := r.e.everywhere(r.client).toServer().of(telemetry.ACK, telemetry.Data, telemetry.Reset)
	switch own := r.e.own; {
	case own != nil && own.connected:
		s.seen = "connected"
	case own != nil:
		s.observable = true
		s.missing = own.failure
	case len(responses) > 0:
		s.seen = fmt.Sprint("it responds with ", responses[0].Kind)
	}
	return s
}

// follow returns the hops up to the first gap, and that gap or nil. A packet at a later stage shows that it has passed the
// earlier ones, as when eBPF redirects it.
func follow(stages []stage) (hops []diagnose.Step, gap *stage) {
	for i, s := range stages {
		seenLater := slices.ContainsFunc(stages[i+1:], func(later stage) bool { return later.seen != "" })
		switch {
		case s.seen != "":
			hops = append(hops, hop(diagnose.OK, s.name, s.seen))
		case seenLater || !s.observable:
			hops = append(hops, hop(diagnose.Unknown, s.name, "not observed"))
		default:
			return append(hops, hop(diagnose.Failed, s.name, s.missing)), &s
		}
	}
	return hops, nil
}

func hop(status diagnose.Status, name string, observed ...string) diagnose.Step {
	return diagnose.Step{Name: name, Status: status, Observed: observed}
}
