//go:build install

package install

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// everyObject enables all optional objects.
const everyObject = "--set=range=192.0.2.1,controlPlane.address=192.0.2.2,crds.enabled=true," +
	"monitoring.podMonitor=true,monitoring.prometheusRule=true,monitoring.grafanaDashboard=true"

// field prints the value at a dotted path. It enters the first item of a list on the way.
func field(object *unstructured.Unstructured, path string) string {
	var value any = object.Object
	for name := range strings.SplitSeq(path, ".") {
		if list, isList := value.([]any); isList {
			value = list[0]
		}
		parent, _ := value.(map[string]any)
		value = parent[name]
	}
	return fmt.Sprint(value)
}

func TestConventionalValues(t *testing.T) {
	const (
		director, agent  = "DaemonSet/lvs-operator-director", "DaemonSet/lvs-operator-realserver"
		manager, monitor = "Deployment/lvs-operator-manager", "PodMonitor/lvs-operator-monitoring"
		pod              = "spec.template.spec."
	)
	digest := "sha256:" + strings.Repeat("a", 64)
	for _, tc := range []struct{ values, object, path, suffix string }{
		{"image.repository=r,image.digest=" + digest, director, pod + "containers.image", "r@" + digest},
		{"image.tag=1,image.digest=" + digest, manager, pod + "containers.image", ":1@" + digest},
		{"director.affinity.podAffinity.a=b", director, pod + "affinity.podAffinity.a", "b"},
		{
			"director.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0].matchFields[0].key=k",
			manager, pod + "containers.args",
			`--director-affinity={"nodeSelectorTerms":[{"matchFields":[{"key":"k"}]}]} ` +
				"--excluded-standby=true --internal-clients=Auto --log-level=info --services-without-class]",
		},
		{"director.priorityClassName=high", director, pod + "priorityClassName", "high"},
		{"realServer.priorityClassName=", agent, pod + "priorityClassName", "<nil>"},
		{"manager.priorityClassName=high", manager, pod + "priorityClassName", "high"},
		{"director.updateStrategy.type=OnDelete", director, "spec.updateStrategy", "map[type:OnDelete]"},
		{"director.updateStrategy.rollingUpdate.maxUnavailable=2", director, "spec.updateStrategy.rollingUpdate", "maxSurge:0 maxUnavailable:2]"},
		{"realServer.updateStrategy.rollingUpdate.maxUnavailable=50%", agent, "spec.updateStrategy.rollingUpdate.maxUnavailable", "50%"},
		{"director.extraArgs={--a=b: #c}", director, pod + "containers.args", " --a=b: #c]"},
		{"realServer.extraArgs={--a}", agent, pod + "containers.args", " --a]"},
		{"manager.extraArgs={--a}", manager, pod + "containers.args", " --a]"},
		{"services.logLevel=warn,manager.logLevel=debug", manager, pod + "containers.args", "=debug --services-without-class]"},
		{"manager.podAnnotations.a=b", manager, "spec.template.metadata.annotations.a", "b"},
		{"commonLabels.a=common,manager.podLabels.a=own", manager, "spec.template.metadata.labels.a", "own"},
		{"commonLabels.a=common,monitoring.labels.a=own", monitor, "metadata.labels.a", "own"},
		{"monitoring.interval=15s", monitor, "spec.podMetricsEndpoints.interval", "15s"},
		{"monitoring.scrapeTimeout=5s", monitor, "spec.podMetricsEndpoints.scrapeTimeout", "5s"},
		{"monitoring.relabelings[0].action=drop", monitor, "spec.podMetricsEndpoints.relabelings", "regex:pod] map[action:drop]]"},
		{"monitoring.metricRelabelings[0].action=drop", monitor, "spec.podMetricsEndpoints.metricRelabelings.action", "drop"},
	} {
		if got := field(chart(t, everyObject, "--set", tc.values)[tc.object], tc.path); !strings.HasSuffix(got, tc.suffix) {
			t.Errorf("%s: %s of %s is %s, want it to end with %s", tc.values, tc.path, tc.object, got, tc.suffix)
		}
	}
}

func TestNamesAndLabelsReachEveryObject(t *testing.T) {
	text, err := template(t, everyObject, "--set", "fullnameOverride=edge,commonLabels.team=net")
	if err != nil {
		t.Fatal(err)
	}
	if old := regexp.MustCompile(`lvs-operator-(director|realserver|manager|uninstall|test|crds|no-hooks)\b`).Find(text); old != nil {
		t.Errorf("the chart still refers to %s", old)
	}
	for key, object := range decode(t, text) {
		if !strings.HasPrefix(object.GetName(), "edge-") && object.GetAPIVersion() != "lvs-operator.io/v1alpha1" {
			t.Errorf("%s ignores fullnameOverride", key)
		}
		hasPods := field(object, "spec.template") != "<nil>"
		if object.GetLabels()["team"] != "net" || hasPods && field(object, "spec.template.metadata.labels.team") != "net" {
			t.Errorf("%s or its pods lack commonLabels", key)
		}
		if strings.Contains(field(object, "spec.selector"), "team") {
			t.Errorf("%s has commonLabels in its selector, which is immutable", key)
		}
	}
}

func TestHarmfulValuesAreRejected(t *testing.T) {
	for values, want := range map[string]string{
		`commonLabels={"app.kubernetes.io/component":"x"}`:                    "app.kubernetes.io/component",
		`commonLabels={"rbac.authorization.k8s.io/aggregate-to-view":"true"}`: "aggregate-to-view",
		`commonLabels={"lvs-operator.io/service":"web"}`:                      "lvs-operator.io/service",
		`commonLabels={"team":"two words"}`:                                   "team",
		`director.updateStrategy={"rollingUpdate":{"maxSurge":1}}`:            "maxSurge",
		`realServer.updateStrategy={"rollingUpdate":{"maxUnavailable":"0%"}}`: "maxUnavailable",
		`image.digest="abc"`:           "digest",
		`fullnameOverride="Edge"`:      "fullnameOverride",
		`pool.ipvs={"tcpTimout":"1h"}`: "tcpTimout",
		`enabled=false`:                "umbrella",
	} {
		if _, err := template(t, "--set-json", values); err == nil || !strings.Contains(strings.SplitN(err.Error(), "exit status", 2)[1], want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestUmbrellaChart(t *testing.T) {
	umbrella := t.TempDir()
	const metadata = "apiVersion: v2\nname: site\nversion: 1.0.0\ndependencies: [{name: lvs-operator, version: '*', condition: lvs-operator.enabled}]\n"
	if err := errors.Join(
		os.CopyFS(filepath.Join(umbrella, "charts/lvs-operator"), os.DirFS(root+"/charts/lvs-operator")),
		os.WriteFile(filepath.Join(umbrella, "Chart.yaml"), []byte(metadata), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	for _, enabled := range []bool{true, false} {
		text, err := run(t, "HELM", "template", "site", umbrella, "--set", fmt.Sprint("lvs-operator.enabled=", enabled))
		if err != nil || strings.Contains(string(text), "kind: DaemonSet") != enabled {
			t.Errorf("enabled=%t: got %d bytes and %v", enabled, len(text), err)
		}
	}
}
