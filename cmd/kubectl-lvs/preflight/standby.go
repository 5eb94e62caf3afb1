package preflight

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	standbyCheck = "standby"
	labelStandby = "kubectl label node NODE lvs-operator.io/director=true"
)

func isExcluded(node corev1.Node) bool {
	_, excluded := node.Labels[corev1.LabelNodeExcludeBalancers]
	return excluded
}

// excludesSomeNodes reports whether services.excludedStandby can have an effect. If all nodes are excluded, the manager
// chooses a standby without it.
func (f *Facts) excludesSomeNodes() bool {
	nodes := f.Nodes.Value.Items
	return slices.ContainsFunc(nodes, isExcluded) && slices.ContainsFunc(nodes, func(node corev1.Node) bool { return !isExcluded(node) })
}

// standbys warns of each pool with one director among several nodes. Before the installation, it predicts the manager's choice.
func (f *Facts) standbys() (warnings []Result) {
	nodes := f.usableNodes()
	if len(nodes) < 2 {
		return nil // The check of the nodes reports that.
	}
	allowStandby := "the other nodes have the label " + corev1.LabelNodeExcludeBalancers + "; open their firewalls, and " +
		f.byInstaller("set the chart value services.excludedStandby: true", "give the manager the flag --excluded-standby")
	ordinary := slices.DeleteFunc(slices.Clone(nodes), isExcluded)
	// With a control plane VIP, all control plane nodes become directors, whatever their labels.
	isPlanned := len(f.Pools.Items) == 0 && f.PoolsGap == "" && !f.ControlPlane.VIP.IsValid()
	if isPlanned && len(ordinary) == 1 {
		message := fmt.Sprintf("by default, only %s becomes a director, so there is no failover; %s", ordinary[0].Name, allowStandby)
		return []Result{{standbyCheck, Warning, message}}
	}
	for i := range f.Pools.Items {
		pool := f.Pools.Items[i].Name
		directors := f.directorsOf(pool)
		if len(directors) != 1 {
			continue
		}
		remedy := "the manager needs " + f.byInstaller("services.directors", "--directors") + " above 1, " +
			"and a second node that the pool selects; if you label the directors yourself, run: "
		if len(ordinary) == 1 && ordinary[0].Name == directors[0].Name {
			remedy = allowStandby + "; if you label the directors yourself, run instead: "
		}
		message := fmt.Sprintf("%s is the only director of DirectorPool %s, so there is no failover; ", directors[0].Name, pool)
		warnings = append(warnings, Result{standbyCheck, Warning, message + remedy + labelStandby})
	}
	return warnings
}

func (f *Facts) directorsOf(pool string) []v1alpha1.Director {
	return slices.DeleteFunc(slices.Clone(f.Directors), func(d v1alpha1.Director) bool { return d.Spec.DirectorPoolName != pool })
}

// gracefulRestarts warns of each pool that uses graceful restart although it has a standby.
func (f *Facts) gracefulRestarts() (warnings []Result) {
	for _, pool := range f.Pools.Items {
		directors := len(f.directorsOf(pool.Name))
		if pool.Spec.BGP == nil || directors < 2 {
			continue
		}
		var peers []string
		for _, peer := range pool.Spec.BGP.Peers {
			peers = append(peers, when(peer.GracefulRestart != nil, peer.Name)...)
		}
		if len(peers) > 0 {
			warnings = append(warnings, Result{"BGP restart", Warning, fmt.Sprintf(
				"DirectorPool %s has %d directors, so remove gracefulRestart from its peers (%s): it slows the takeover "+
					"after a crash, and routers keep sending to the crashed director", pool.Name, directors, summarize(peers))})
		}
	}
	return warnings
}
