//go:build install

package install

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
)

func TestMonitoringValues(t *testing.T) {
	all := chart(t, "--set", "monitoring.podMonitor=true,monitoring.prometheusRule=true,monitoring.grafanaDashboard=true",
		"--set", "monitoring.labels.release=stack,monitoring.disabledAlerts={LVSNoStandby}")
	for _, kind := range []string{"PodMonitor", "PrometheusRule", "ConfigMap"} {
		key := kind + "/lvs-operator-monitoring"
		if chart(t)[key] != nil || all[key] == nil || all[key].GetLabels()["release"] != "stack" {
			t.Fatalf("want %s only on request, and with the additional label", key)
		}
	}
	if text := fmt.Sprint(all["PrometheusRule/lvs-operator-monitoring"].Object); strings.Contains(text, "LVSNoStandby") ||
		!strings.Contains(text, "LVSNoRealServers") || !strings.Contains(text, "{{ $labels.pool }}") {
		t.Errorf("want all alerts but LVSNoStandby, with their templates intact:\n%s", text)
	}
	if m := typed[corev1.ConfigMap](t, all, "ConfigMap/lvs-operator-monitoring"); !json.Valid([]byte(m.Data["lvs-operator.json"])) || m.Labels["grafana_dashboard"] != "1" {
		t.Errorf("Grafana's sidecar would not load %+v", m)
	}
}

func TestMaxSeries(t *testing.T) {
	for values, limit := range map[string]string{
		`{}`:                                   "0",
		`{"maxSeries":null}`:                   "0",
		`{"maxSeries":2000000}`:                "2000000",
		`{"podMonitor":true}`:                  "20000",
		`{"prometheusRule":true}`:              "20000",
		`{"grafanaDashboard":true}`:            "20000",
		`{"podMonitor":true,"maxSeries":0}`:    "0",
		`{"podMonitor":true,"maxSeries":null}`: "20000",
	} {
		text, err := template(t, "--set-json", "monitoring="+values)
		if got := strings.Count(string(text), "--metrics-max-series="+limit+"\n"); err != nil || got != 2 {
			t.Errorf("%s: %d containers have the limit %s (%v), want the director and the agent", values, got, limit, err)
		}
	}
}

func TestUserRoles(t *testing.T) {
	for _, aggregate := range []bool{false, true} {
		all := chart(t, "--set", fmt.Sprint("aggregateRoles=", aggregate))
		for _, name := range []string{"view", "edit"} {
			role := typed[rbacv1.ClusterRole](t, all, "ClusterRole/lvs-operator-"+name)
			if got := role.Labels["rbac.authorization.k8s.io/aggregate-to-"+name] == "true"; got != aggregate {
				t.Errorf("%s is aggregated = %t, want %t", name, got, aggregate)
			}
			// A DirectorPool can hold a token in its notification URL.
			for _, line := range rules(name, role.Rules) {
				if strings.Contains(line, "pods") || strings.Contains(line, "/status") || strings.Contains(line, "directorpools") {
					t.Errorf("users must not have %q", line)
				}
			}
		}
	}
}
