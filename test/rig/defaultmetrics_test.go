//go:build rig

package rig

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestDefaultMetricsNameNoWorkload reads the metrics ports from a host outside the cluster.
func TestDefaultMetricsNameNoWorkload(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t, objects.AllowEgress)}
	director, worker := p.AddDirectorNode(t), p.AddNode(t, network.Worker(1), nil)
	director.DefaultMetrics, worker.DefaultMetrics = true, true
	director.Director.Start(t)
	p.addEgress(t, worker, webVIP, webVIP6)
	p.Serve(t, rigtest.Web("storefront", "192.168.11.202"))
	wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP("192.168.11.202"), 10))

	workload := regexp.MustCompile(`.*(mail|storefront|[{,](namespace|virtualserver|service|pod|server|vip)=).*`)
	scrape := func(node *rigtest.Node, port int) string {
		return rigtest.Get(t, network.Client, fmt.Sprintf("http://%s:%d/metrics", node.IP(), port))
	}
	for _, text := range []string{scrape(director, 7957), scrape(director, 7960), scrape(worker, 7960)} {
		if lines := workload.FindAllString(text, -1); len(lines) > 0 {
			t.Errorf("these series name a workload: %q", lines)
		}
	}
	metrics := director.Director.Metrics(t)
	if entries := sumOf(metrics, "lvs_director_ipvs_entries"); entries < 10 || sumOf(metrics, "lvs_director_ipvs_buckets") == 0 {
		t.Errorf("the director reports %d entries, want those of 10 requests, and the size of its table", entries)
	}
	awaitLVS(t, "top", 0, "storefront")
	awaitLVS(t, "why 192.168.11.202", 0)

	t.Log("a limit enables the series")
	worker.DefaultMetrics = false
	worker.Agent.Replace(t)
	egress := regexp.MustCompile(`lvs_realserver_egress_ports\{.*"mail"`)
	rigtest.Eventually(t, time.Minute, func() error {
		text, err := worker.Agent.Exposition(t.Context())
		if err == nil && !egress.MatchString(text) {
			return fmt.Errorf("no series matches %s", egress)
		}
		return err
	})
}
