package snapshot

import (
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// EgressOf returns the reports in a node's RealServerNode, by VirtualServer.
func (n *NodeStore) EgressOf(node string) map[types.NamespacedName]v1alpha1.NodeEgress {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.agents[node].egress
}

func parseEgress(reports []v1alpha1.NodeEgress) map[types.NamespacedName]v1alpha1.NodeEgress {
	if len(reports) == 0 {
		return nil
	}
	byName := make(map[types.NamespacedName]v1alpha1.NodeEgress, len(reports))
	for _, report := range reports {
		namespace, name, _ := strings.Cut(report.VirtualServer, "/")
		byName[types.NamespacedName{Namespace: namespace, Name: name}] = report
	}
	return byName
}

// changedEgress returns the VirtualServers whose report in one is missing or different in other.
func changedEgress(one, other agentInfo) (names []types.NamespacedName) {
	for name, report := range one.egress {
		if !reflect.DeepEqual(report, other.egress[name]) {
			names = append(names, name)
		}
	}
	return names
}

// nodesWithRanges returns the nodes that may still use source ports after their pods have left.
func nodesWithRanges(servers []v1alpha1.VirtualServer) (nodes []string) {
	for i := range servers {
		if status := servers[i].Status.Egress; status != nil {
			for _, r := range status.Ranges {
				nodes = append(nodes, r.Node)
			}
		}
	}
	return nodes
}
