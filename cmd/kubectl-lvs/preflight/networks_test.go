package preflight

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// siteWith has a node for each list of prefixes. The first node is the director of a pool with the range, if the site is installed.
func siteWith(installed bool, addressRange string, nodes ...string) *Facts {
	f := healthyInstallation()
	template := f.Nodes.Value.Items[0]
	f.Nodes.Value.Items = nil
	for i, prefixes := range nodes {
		node, agent := template, v1alpha1.RealServerNode{}
		node.Name = fmt.Sprintf("n%03d", i)
		agent.Name, agent.Status.Addresses = node.Name, strings.Fields(prefixes)
		internal, _, _ := strings.Cut(prefixes, "/")
		node.Status.Addresses = []corev1.NodeAddress{{Address: node.Name}, {Address: internal}}
		f.Nodes.Value.Items = append(f.Nodes.Value.Items, node)
		f.RealServerNodes = append(f.RealServerNodes, agent)
	}
	if !installed {
		return &Facts{Nodes: f.Nodes}
	}
	f.Pools.Items[0].Spec.Allow = []v1alpha1.AllowRule{
		{Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{v1alpha1.AddressRange(addressRange)}},
	}
	status := v1alpha1.DirectorStatus{Addresses: strings.Fields(nodes[0])}
	status.Address, _, _ = strings.Cut(nodes[0], "/")
	f.Directors = []v1alpha1.Director{{Spec: v1alpha1.DirectorSpec{DirectorPoolName: "default"}, Status: status}}
	return f
}

func TestRemoteNodes(t *testing.T) {
	const lan, neighbor, remote, onLAN = "192.168.11.2/24", "192.168.11.3/24", "100.64.0.9/32", "192.168.11.240/28"
	bgp := func(f *Facts) { f.Pools.Items[0].Spec.BGP = &v1alpha1.BGP{} }
	proxied := func(f *Facts) {
		f.Components.Deployments.Items[0].Spec.Template.Spec.Containers = []corev1.Container{{Args: []string{"--services-forwarding-method=ClusterProxy"}}}
	}
	for name, tc := range map[string]struct {
		installed    bool
		addressRange string
		nodes        []string
		change       func(*Facts)
		// want is a part of the only result, or empty if there is none.
		want string
	}{
		"planned on one network":   {false, onLAN, []string{lan, neighbor}, nil, ""},
		"planned with a VPN":       {false, onLAN, []string{lan, remote}, nil, "advice outside 192.168.11.0/24 (assumed; check again after the installation): n001;"},
		"planned and routed":       {false, "203.0.113.0/28", []string{lan, remote}, nil, ""},
		"planned and wide":         {false, "192.168.10.250-192.168.11.1", []string{lan, "192.168.10.2/23"}, nil, ""},
		"planned for IPv6":         {false, "fd00:1::100/120", []string{"fd00:1::2/64", "fd00:2::2/64", lan}, nil, "n001;"},
		"one network":              {true, onLAN, []string{lan, neighbor}, nil, ""},
		"a VPN":                    {true, onLAN, []string{lan, neighbor, remote}, nil, "default: n002;"},
		"the remedy":               {true, onLAN, []string{lan, remote}, nil, "set the chart value services.forwardingMethod: ClusterProxy"},
		"the remedy for manifests": {true, onLAN, []string{lan, remote}, removeChartLabels, "flag --services-forwarding-method=ClusterProxy"},
		"a VPN beside the LAN":     {true, onLAN, []string{lan, remote + " " + neighbor}, nil, ""},
		"a large network":          {true, "10.0.0.240/28", []string{"10.0.0.2/16", "10.0.7.2/16"}, nil, ""},
		"a routed range":           {true, "203.0.113.0/28", []string{lan, neighbor}, nil, ""},
		"a node in the range":      {true, onLAN, []string{lan, "192.168.11.240/24"}, nil, ""},
		"a node of another family": {true, onLAN, []string{lan, "fd00:2::2/64"}, nil, ""},
		"BGP":                      {true, onLAN, []string{lan, remote}, bgp, ""},
		"no director has started":  {true, onLAN, []string{lan, remote}, func(f *Facts) { f.Directors = nil }, ""},
		"the value is set":         {true, onLAN, []string{lan, remote}, proxied, "ok outside the directors' network of DirectorPool default: n001; kube-proxy"},
		"a large cluster":          {true, onLAN, append([]string{lan}, slices.Repeat([]string{remote}, 500)...), nil, "n010 and 490 more;"},
	} {
		f := siteWith(tc.installed, tc.addressRange, tc.nodes...)
		if tc.change != nil {
			tc.change(f)
		}
		planned, err := ParseRanges(when(!tc.installed, tc.addressRange))
		if err != nil {
			t.Fatal(err)
		}
		results := slices.DeleteFunc(Evaluate(f, planned), func(r Result) bool { return r.Name != "node networks" })
		if len(results) != min(len(tc.want), 1) || !strings.Contains(fmt.Sprint(results), tc.want) {
			t.Errorf("%s: got %v, want %q", name, results, tc.want)
		}
	}
}
