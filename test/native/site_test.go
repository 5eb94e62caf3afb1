//go:build rig

package native

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/rig/simulation"
)

const (
	// farm answers for all simulated nodes and real servers.
	farm    = "farm"
	gateway = "10.10.0.1"
)

// onSite moves a host to a network that has room for thousands of nodes and VIPs.
func onSite(host network.Host) network.Host {
	host.Addresses = []string{"10.10.0" + path.Ext(host.IP()) + "/16"}
	host.Setup = []string{"route replace default via " + gateway}
	return host
}

// newSite returns a rig with a router and the farm, but without nodes.
func newSite(t *testing.T, changes ...func(*v1alpha1.DirectorPoolSpec)) *rigtest.Rig {
	t.Helper()
	allow := func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{
			Addresses: []v1alpha1.AddressRange{simulation.VIPRange}, RealServers: []v1alpha1.AddressRange{simulation.NodeRange},
		}}
	}
	r := rigtest.NewEmpty(t, slices.Insert(changes, 0, allow)...)
	rigtest.Sh(t, network.Router, "ip address add "+gateway+"/16 dev eth0")
	host := onSite(network.Plain(farm, 40))
	// The second range has the destinations of delivery probes.
	host.Setup = append(host.Setup, "route add local "+simulation.NodeRange+" dev lo", "route add local 240.0.0.0/4 dev lo")
	rigtest.Must(t, network.Add(t.Context(), host))
	return r
}

// addNode adds a node whose daemons have the chart's memory limits as GOMEMLIMIT, like their pods. It starts none.
func addNode(t *testing.T, r *rigtest.Rig, host network.Host, labels map[string]string) *rigtest.Node {
	t.Helper()
	type component struct{ Resources corev1.ResourceRequirements }
	var values struct{ Director, RealServer, Manager component }
	text, err := os.ReadFile(current.file("values.yaml"))
	rigtest.Must(t, errors.Join(err, yaml.Unmarshal(text, &values)))
	node := r.AddNode(t, onSite(host), labels)
	for daemon, chart := range map[*rigtest.Daemon]component{node.Director: values.Director, node.Agent: values.RealServer, node.Manager: values.Manager} {
		daemon.Env = append(daemon.Env, fmt.Sprint("GOMEMLIMIT=", chart.Resources.Limits.Memory().Value()))
	}
	return node
}

// addDirectors adds nodes to the pool, without starting their directors.
func addDirectors(t *testing.T, r *rigtest.Rig, v version, count int) {
	t.Helper()
	for range count {
		node := addNode(t, r, network.Director(len(r.Directors)+1), map[string]string{objects.DirectorLabel: "true"})
		v.install(node)
		r.Directors = append(r.Directors, node)
	}
}
