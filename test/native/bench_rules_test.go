//go:build rig

package native

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// proxyRules give a node the hooks of connection tracking and NAT, as kube-proxy does.
const proxyRules = `table ip proxy { chain in { type nat hook prerouting priority -100; ip daddr 10.96.0.1 dnat to 10.9.9.9; }; }`

// startNginx serves a page of 1 KB on a node's own address, on the first CPU.
func startNginx(t *testing.T, node *rigtest.Node) {
	t.Helper()
	const config = `daemon off; master_process off; pid %s/nginx.pid; events {}
		http {
			client_body_temp_path %[1]s/body; proxy_temp_path %[1]s/proxy; fastcgi_temp_path %[1]s/fastcgi;
			uwsgi_temp_path %[1]s/uwsgi; scgi_temp_path %[1]s/scgi;
			access_log off; keepalive_requests 1000000;
			server { listen 80; root %[1]s; }
		}`
	dir := network.StateDir(node.Name)
	rigtest.Must(t, os.WriteFile(dir+"/page", make([]byte, 1024), 0o644))
	rigtest.Must(t, os.WriteFile(dir+"/nginx.conf", fmt.Appendf(nil, config, dir), 0o644))
	rigtest.Sh(t, node.Name, "nft '"+proxyRules+"'")
	rigtest.Start(t, node.Name, append([]string{"taskset", "1"}, rigtest.Debian("nginx", "-e", "stderr", "-c", dir+"/nginx.conf")...)...)
}

// requestRate runs wrk for a second on nginx's CPU.
func requestRate(t *testing.T, node *rigtest.Node, connection string) float64 {
	t.Helper()
	wrk := rigtest.Debian("wrk", "-t1", "-c8", "-d1s", "-H", "Connection: "+connection, "http://"+node.IP()+"/page")
	out, err := network.Run(t.Context(), farm, "", append([]string{"taskset", "1"}, wrk...)...)
	if err != nil || strings.Contains(out, "Non-2xx") {
		t.Fatalf("wrk: %v\n%s", err, out)
	}
	return sum(t, out, `Requests/sec: +(\S+)`)
}

// TestBenchRules compares nginx on an active director that has a pod with nginx on a node that only tracks connections.
func TestBenchRules(t *testing.T) {
	rigtest.Long(t)
	const rounds = 15
	r := newSite(t)
	// The switch shares the CPU, and its own filters would hide a part of the difference.
	if err := network.Sysctl("", "net.bridge.bridge-nf-call-iptables=0"); !errors.Is(err, fs.ErrNotExist) {
		rigtest.Must(t, err)
	}
	control, pools, results := addNode(t, r, network.Worker(1), nil), newPools(t, r, 2), newTable("Request rate")
	defer results.publish(t, "rules", "bench-rules")
	startNginx(t, control)
	for i, p := range pools {
		node := p.directors[0]
		startNginx(t, node)
		node.Agent.Start(t)
		node.AddPod(t, fmt.Sprint("pod-", i), p.labels())
		p.serve(t, p.pods())
	}
	nodes, columns := []*rigtest.Node{}, []string{}
	for _, p := range pools {
		nodes, columns = append(nodes, p.directors[0]), append(columns, p.version.column(t))
	}
	empty := addNode(t, r, network.Worker(2), nil)
	startNginx(t, empty)
	chains := copyBaseChains(t, nodes[len(nodes)-1], empty)
	nodes, columns = append(nodes, empty), append(columns, fmt.Sprintf("our %d base chains, without rules", chains))
	for _, connection := range []string{"keep-alive", "close"} {
		ratios := make([][]float64, len(nodes))
		for range rounds {
			base := requestRate(t, control, connection)
			for i, node := range nodes {
				ratios[i] = append(ratios[i], requestRate(t, node, connection)/base)
			}
		}
		for i, all := range ratios {
			slices.Sort(all)
			results.set("Requests, "+connection, columns[i], "%.2f× (%.2f to %.2f)", all[rounds/2], all[rounds/4], all[3*rounds/4])
		}
	}
}

// copyBaseChains copies the operator's base chains without their rules, which no change of a rule can beat.
func copyBaseChains(t *testing.T, from, to *rigtest.Node) (count int) {
	t.Helper()
	var table, script string
	for line := range strings.Lines(rigtest.Sh(t, from.Name, "nft list chains")) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "table ") {
			table = line
		} else if strings.HasPrefix(line, "type ") && strings.Contains(table, "lvs-operator") {
			count++
			script += fmt.Sprintf("%s chain base%d { %s }; }\n", table, count, line)
		}
	}
	_, err := network.Run(t.Context(), to.Name, script, "nft", "-f", "-")
	rigtest.Must(t, err)
	return count
}
