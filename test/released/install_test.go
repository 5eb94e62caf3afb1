//go:build install

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const chart = root + "/charts/lvs-operator"

func output(t *testing.T, program string, arguments ...string) string {
	t.Helper()
	text, err := exec.CommandContext(t.Context(), program, arguments...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", program, arguments, err, text)
	}
	return string(text)
}

func render(t *testing.T, arguments ...string) string {
	t.Helper()
	helm := os.Getenv("HELM")
	if helm == "" {
		t.Fatal("HELM is not set; make test-install sets it")
	}
	return output(t, helm, append([]string{"template", "lvs-operator"}, arguments...)...)
}

func TestFlagsRemain(t *testing.T) {
	programs := t.TempDir()
	output(t, "go", "build", "-o", programs, root+"/cmd/...")
	for _, entry := range entries(t, "flags.txt") {
		command, flags, _ := strings.Cut(entry, ": ")
		words := strings.Fields(command)
		_, help, _ := strings.Cut(output(t, filepath.Join(programs, words[0]), append(words[1:], "--help")...), "Flags:")
		for flag := range strings.FieldsSeq(flags) {
			listed := regexp.MustCompile(`^ +(-\w, )?` + flag + `[ []`).MatchString
			if !slices.ContainsFunc(strings.Split(help, "\n"), listed) {
				t.Errorf("%s no longer has %s", command, flag)
			}
		}
	}
}

func TestValuesKeepTheirEffect(t *testing.T) {
	rendered := render(t, chart, "--values", "testdata/0305ef6/every-value.yaml")
	wantRendered(t, rendered,
		"example/lvs:v1", "imagePullPolicy: Always", "name: pull", "192.168.11.230-192.168.11.240", "fd00:11::200/120",
		"--directors=2", "--read-annotations=metallb\n", "--log-level=debug", "--log-level=warn", "--log-level=error",
		"role: edge", "tolerationSeconds: 60", ":1001", ":1002", ":1003", ":1004", "memory: 1Gi", "cpu: 50m", "--kube-proxy-excludes-vips",
		"a: b", "c: d", "e: f", "g: h", "role: web", "--cri-socket=/run/k0s/containerd.sock", "--netns-dir=/run/crio/netns",
		`"192.168.11.10"`, `"8443"`, "--timeout=10m", "name: edge", `"eth1"`, "leaseDuration: 5s", "syncID: 7",
		"http://10.0.0.9:8080/lvs", "probeInterval: 200ms", "services: OnRequest",
	)
	if strings.Contains(rendered, "--services-without-class") {
		t.Error("services.withoutClass=false has no effect")
	}
}

func TestValuesOf2726f18KeepTheirEffect(t *testing.T) {
	rendered := render(t, chart, "--values", "testdata/2726f18/every-value.yaml")
	wantRendered(t, rendered,
		"--extra-classes=example.com/old", "replicas: 3", "role: control", "key: control", "topologyKey: rack", ":1005", ":1006", "memory: 3Gi",
		"=777", "kind: PodMonitor", "kind: PrometheusRule", "grafana_dashboard", "team: ops", "aggregate-to-view", "address: 10.0.0.1", "64999",
	)
	if strings.Contains(rendered, "alert: LVSDirectorsAbsent\n") {
		t.Error("monitoring.disabledAlerts has no effect")
	}
}

func TestValuesOf14dc05b5KeepTheirEffect(t *testing.T) {
	wantRendered(t, render(t, chart, "--values", "testdata/14dc05b5/every-value.yaml"),
		"--control-plane=192.168.11.100:7443", "kind: VirtualServer", "port: 9345", "--internal-clients=ClusterProxy", "--flow-cache")
}

func TestValuesOf08f17e4dKeepTheirEffect(t *testing.T) {
	wantRendered(t, render(t, chart, "--values", "testdata/08f17e4d/every-value.yaml"),
		"name: edge-", "team: network", "apply-crds", "@sha256:0123",
		"manager-priority", "--log-level=debug", "--manager-argument", "manager-annotation", "manager-label",
		"director-affinity", "director-priority", "type: OnDelete", "--director-argument",
		"agent-priority", "maxUnavailable: 17", "--agent-argument", "--flow-cache-max-flows=131072",
		"45s", "12s", "target-label", "metric-label",
		"pool-label", "refreshInterval: 35s", "tcpTimeout: 2h", "guard: Enabled", "passiveDetection: Disabled")
}

func TestValuesOf130f3478KeepTheirEffect(t *testing.T) {
	rendered := render(t, chart, "--values", "testdata/130f3478/every-value.yaml")
	wantRendered(t, rendered,
		`lvs-operator.io/uninstall-hook: "false"`, "cpu: 0.75", "10.244.0.0/16", "heartbeatInterval: 30ms",
		"activeServers: Enabled", "stateInterval: 35s", "192.168.11.225", "egress: Allowed")
	if strings.Contains(rendered, "pre-delete") {
		t.Error("uninstall.hook=false has no effect")
	}
}

func TestValuesOfD43b9584KeepTheirEffect(t *testing.T) {
	wantRendered(t, render(t, chart, "--values", "testdata/d43b9584/every-value.yaml"),
		"- --internal-clients\n        - Auto\n", "size-table", "--bits=18")
}

func TestValuesOf549e6c6fKeepTheirEffect(t *testing.T) {
	wantRendered(t, render(t, chart, "--values", "testdata/549e6c6f/every-value.yaml"), "--excluded-standby", "persistenceAtZeroWeight: Keep")
}

func wantRendered(t *testing.T, rendered string, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if !strings.Contains(rendered, want) {
			t.Errorf("the rendered chart lacks %q", want)
		}
	}
}

// TestReusedValuesYieldCurrentDefaults imitates helm upgrade --reuse-values, which replaces the
// chart's values.yaml with that of the installed release.
func TestReusedValuesYieldCurrentDefaults(t *testing.T) {
	for _, release := range []string{"0305ef6", "2726f18", "14dc05b5", "08f17e4d", "130f3478", "d43b9584", "549e6c6f"} {
		t.Run(release, func(t *testing.T) { wantCurrentDefaults(t, release) })
	}
}

func wantCurrentDefaults(t *testing.T, release string) {
	reused := t.TempDir()
	if err := os.CopyFS(reused, os.DirFS(chart)); err != nil {
		t.Fatal(err)
	}
	values, err := os.ReadFile(filepath.Join("testdata", release, "values.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(reused, "values.yaml"), values, 0o644); err != nil {
		t.Fatal(err)
	}
	const set = "--set=range=192.168.11.200-192.168.11.220"
	if diff := cmp.Diff(render(t, chart, set), render(t, reused, set)); diff != "" {
		t.Errorf("the rendered chart differs (-new install +upgrade):\n%s", diff)
	}
}
