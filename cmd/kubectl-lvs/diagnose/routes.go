package diagnose

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

// usesBGP also accepts the condition Programmed as proof, for a user who cannot read Directors.
func usesBGP(pool []v1alpha1.Director, programmed metav1.Condition) bool {
	return programmed.Reason == v1alpha1.ReasonNoBGPSession || slices.ContainsFunc(pool, func(d v1alpha1.Director) bool {
		return meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionRoutesAdvertised) != nil
	})
}

// onLink reports whether a VIP is on a director's network, where ARP and NDP reach it.
func onLink(pool []v1alpha1.Director, vip netip.Addr) bool {
	return slices.ContainsFunc(pool, func(d v1alpha1.Director) bool {
		return slices.ContainsFunc(d.Status.Addresses, func(text string) bool {
			network, err := netip.ParsePrefix(text)
			return err == nil && network.Contains(vip)
		})
	})
}

func (e *evidence) routed() finding {
	family := v1alpha1.BGPFamilyIPv6
	if e.target.VIP.Is4() {
		family = v1alpha1.BGPFamilyIPv4
	}
	var advertising, details []string
	for i := range e.pool {
		d := &e.pool[i]
		if meta.IsStatusConditionFalse(d.Status.Conditions, v1alpha1.ConditionAlive) || e.state.SeesPods && e.state.Pod(cluster.Director, d.Name) == nil {
			continue
		}
		if slices.ContainsFunc(d.Status.BGPPeers, func(p v1alpha1.BGPPeerStatus) bool { return slices.Contains(p.Families, family) }) {
			advertising = append(advertising, d.Name)
		}
		details = append(details, sessionProblems(d, family)...)
	}
	switch {
	case len(advertising) > 0:
		return found(OK, "%s routes are advertised by %s; only the router can show whether it accepts them", family, strings.Join(advertising, ", ")).with(details...)
	case onLink(e.pool, e.target.VIP):
		return found(Skipped, "no router receives %s routes, but the VIP is on the directors' network", family).with(details...)
	default:
		return failure(v1alpha1.ReasonNoBGPSession, "no router receives %s routes", family).with(details...).
			fix(sectionBGP, "Compare these settings with the router's", "kubectl get directorpool %s -o 'jsonpath={.spec.bgp}'", e.vs.Spec.DirectorPoolName)
	}
}

func sessionProblems(d *v1alpha1.Director, family v1alpha1.BGPFamily) (problems []string) {
	if c := conditionOf(d.Status.Conditions, v1alpha1.ConditionRoutesAdvertised); c.Reason == v1alpha1.ReasonLastResort || c.Reason != "" && len(d.Status.BGPPeers) == 0 {
		problems = append(problems, d.Name+": "+c.Message)
	}
	for _, peer := range d.Status.BGPPeers {
		switch session := "the session from " + d.Name + " to " + peer.Name; {
		case peer.State != v1alpha1.BGPEstablished:
			problems = append(problems, strings.TrimSuffix(fmt.Sprintf("%s is %s: %s", session, peer.State, peer.LastError), ": "))
		case !slices.Contains(peer.Families, family):
			problems = append(problems, fmt.Sprintf("%s does not carry %s", session, family))
		case peer.BFD != "" && peer.BFD != "Up":
			problems = append(problems, session+" has the BFD state "+peer.BFD)
		}
	}
	return problems
}
