package egress

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// A TCP connection keeps its source when its pod gains or loses egress. This file has both kinds of old connection.

// Concerns reports whether a node needs a grant for its pods, given its previous report.
func (g *Grant) Concerns(pods []plan.Pod, held v1alpha1.NodeEgress) bool {
	return slices.ContainsFunc(pods, func(pod plan.Pod) bool { return g.Selects(pod) || hadVIP(pod, held) })
}

func hadVIP(pod plan.Pod, held v1alpha1.NodeEgress) bool {
	listed := slices.Contains(held.Pods, string(pod.UID)) || slices.Contains(held.FinishingPods, string(pod.UID))
	return listed && !pod.Finished
}

// finishingPods returns the sorted pods that are no longer selected, and may have connections from the VIPs.
func (g *Grant) finishingPods(view *View) (uids []string) {
	isConnected := func(addr netip.Addr) bool {
		return ofFamily(g.vips, addr).IsValid() && !view.connections(addr).Finished
	}
	for _, pod := range view.Pods {
		if !g.Selects(pod) && hadVIP(pod, view.Held[g.Name]) && slices.ContainsFunc(pod.Addresses, isConnected) {
			uids = append(uids, string(pod.UID))
		}
	}
	slices.Sort(uids)
	return uids
}

func (v *View) connections(pod netip.Addr) netstate.PodConnections {
	if v.Connections == nil {
		return netstate.PodConnections{}
	}
	return v.Connections(pod)
}

// addNotes describes the connections without a VIP in the reports that have no problem.
func (n *Node) addNotes(view *View) {
	for name, report := range n.Reports {
		if report.Reason != "" {
			continue
		}
		var notes []string
		for _, pod := range view.Pods {
			if slices.Contains(report.Pods, string(pod.UID)) {
				notes = append(notes, n.notesOn(pod, view)...)
			}
		}
		slices.Sort(notes)
		report.Message = strings.Join(slices.Compact(notes), ". ")
		n.Reports[name] = report
	}
}

func (n *Node) notesOn(pod plan.Pod, view *View) (notes []string) {
	old := 0
	for _, addr := range pod.Addresses {
		old += view.connections(addr).WithoutVIP
		if !ofFamily(n.vips[pod.UID], addr).IsValid() {
			notes = append(notes, "Dual-stack pods keep their usual address in the other IP family; "+
				"add a VIP of that family, as with ipFamilyPolicy: RequireDualStack")
		}
	}
	if old > 0 {
		notes = append(notes, fmt.Sprintf("Pod %s has older connections without the VIP (%d); restart it to end them", pod.Name.Name, old))
	}
	return notes
}
