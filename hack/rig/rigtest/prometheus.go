package rigtest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	// MonitoringDir holds the chart's alerts and Grafana dashboard.
	MonitoringDir = network.BinDir + "/monitoring"
	// ScrapeInterval is how often Prometheus scrapes, and evaluates the alerts.
	ScrapeInterval = 4 * time.Second

	prometheusAddress = "127.0.0.1:9090"
)

// StartPrometheus runs Debian's Prometheus with the chart's alerts until the test ends. It returns
// when it has scraped each daemon.
func StartPrometheus(t *testing.T, daemons ...*Daemon) {
	t.Helper()
	config := fmt.Sprintf("global: {scrape_interval: %s, evaluation_interval: %[1]s}\nrule_files: [%s/alerts.yaml]\n"+
		"scrape_configs:\n- job_name: lvs-operator\n  honor_labels: true\n  static_configs:\n", ScrapeInterval, MonitoringDir)
	for _, d := range daemons {
		config += fmt.Sprintf("  - {targets: ['%s:%d'], labels: {node: %s}}\n", d.node.ManagementIP(), d.metricsPort, d.node)
	}
	command := Debian("prometheus",
		"--config.file=config.yaml", "--storage.tsdb.path=data", "--web.listen-address="+prometheusAddress, "--log.level=error")
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	Must(t, os.WriteFile(filepath.Join(cmd.Dir, "config.yaml"), []byte(config), 0o600))
	Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	Eventually(t, 3*time.Minute, func() error {
		up, err := query(t.Context(), "sum(up)")
		if err == nil && up[""] != float64(len(daemons)) {
			err = fmt.Errorf("%v of %d targets are up", up[""], len(daemons))
		}
		return err
	})
}

// Query evaluates an expression in Prometheus. The result is keyed by the values of the given
// labels, joined by spaces.
func Query(t *testing.T, expression string, labels ...string) map[string]float64 {
	t.Helper()
	result, err := query(t.Context(), expression, labels...)
	Must(t, err)
	return result
}

func query(ctx context.Context, expression string, labels ...string) (map[string]float64, error) {
	body, err := fetch(ctx, "", http.MethodGet, "http://"+prometheusAddress+"/api/v1/query?query="+url.QueryEscape(expression))
	if err != nil {
		return nil, err
	}
	var response struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	if err := json.Unmarshal([]byte(body), &response); err != nil {
		return nil, err
	}
	result := map[string]float64{}
	for _, sample := range response.Data.Result {
		var key []string
		for _, label := range labels {
			key = append(key, sample.Metric[label])
		}
		if result[strings.Join(key, " ")], err = strconv.ParseFloat(fmt.Sprint(sample.Value[1]), 64); err != nil {
			return nil, err
		}
	}
	return result, nil
}
