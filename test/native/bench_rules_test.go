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
	const rounds = 21
	r := newSite(t)
	// The switch shares the CPU, and its own filters would hide a part of the difference.
	if err := network.Sysctl("", "net.bridge.bridge-nf-call-iptables=0"); !errors.Is(err, fs.ErrNotExist) {
		rigtest.Must(t, err)
	}
	control, pools, results := addNode(t, r, network.Worker(1), nil), newPools(t, r, 2), newTable("Commit")
	defer results.publish(t, "rules", "bench-rules")
	startNginx(t, control)
	for i, p := range pools {
		node := p.directors[0]
		startNginx(t, node)
		node.Agent.Start(t)
		node.AddPod(t, fmt.Sprint("pod-", i), p.labels())
		p.serve(t, p.pods())
	}
	for _, connection := range []string{"keep-alive", "close"} {
		ratios := map[*pool][]float64{}
		for range rounds {
			base := requestRate(t, control, connection)
			for _, p := range pools {
				ratios[p] = append(ratios[p], requestRate(t, p.directors[0], connection)/base)
			}
		}
		for _, p := range pools {
			sorted := slices.Sorted(slices.Values(ratios[p]))
			results.set("Requests, "+connection, p.version.commit(t), "%.2f× (%.2f to %.2f)", sorted[rounds/2], sorted[rounds/4], sorted[3*rounds/4])
		}
	}
	for _, p := range pools {
		listing := rigtest.Sh(t, p.directors[0].Name, "nft list ruleset")
		others := rigtest.Sh(t, control.Name, "nft list ruleset")
		results.set("Base chains", p.version.commit(t), "%d", strings.Count(listing, " hook ")-strings.Count(others, " hook "))
	}
}
