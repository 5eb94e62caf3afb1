package plan

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

const (
	nodeUIDPrefix = "node/"
	// maxName keeps a prefixed name within the API's limit for that of a pod.
	maxName = 253 - len(nodeUIDPrefix)
)

// NodeServer returns the host-network pod that stands for a node as a real server. It is always ready, because a
// node's own readiness depends on the network plugin and on the API server.
func NodeServer(name string, labels, annotations map[string]string, internal []netip.Addr) Pod {
	sum := sha256.Sum256([]byte(name)) // A name can exceed the API's limit for a UID.
	return Pod{
		Name:        types.NamespacedName{Name: nodeUIDPrefix + name[:min(len(name), maxName)]},
		UID:         types.UID(fmt.Sprintf("%s%x", nodeUIDPrefix, sum[:16])),
		Node:        name,
		Labels:      labels,
		Annotations: annotations,
		Addresses:   internal,
		HostNetwork: true,
		Ready:       true,
	}
}

// IsNodeServer reports whether a UID or a name is that of a NodeServer.
func IsNodeServer(id string) bool { return strings.HasPrefix(id, nodeUIDPrefix) }

// addNodes adds the nodes that the nodeSelector selects.
func (r *resolver) addNodes(vs *parsed.VirtualServer, add func(*candidate)) {
	if vs.Selection.Nodes == nil {
		return
	}
	granted := r.admitter.GrantedNodes(vs)
	usable := func(addr netip.Addr) bool { return r.ofFamily(addr) && !slices.Contains(vs.Addresses, addr) }
	for _, node := range r.snapshot.NodeObjects.Servers {
		at := slices.IndexFunc(node.Addresses, usable)
		if at < 0 || !granted(node.Labels) || !vs.Selection.Nodes.Matches(labels.Set(node.Labels)) {
			continue
		}
		next := r.podCandidate(node.Addresses[at], &node, vs, nil)
		next.anyPort = true
		add(next)
	}
}
