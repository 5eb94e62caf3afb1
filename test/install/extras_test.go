//go:build install

package install

import (
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/internal/platform/notify"
)

// componentPods renders the pods of the three components, keyed by the name of their values.
func componentPods(t *testing.T, arguments ...string) map[string]corev1.PodSpec {
	t.Helper()
	rendered := chart(t, append([]string{"--set=range=192.0.2.1,apiServer.host=192.0.2.2"}, arguments...)...)
	return map[string]corev1.PodSpec{
		"director":   typed[appsv1.DaemonSet](t, rendered, "DaemonSet/lvs-operator-director").Spec.Template.Spec,
		"realServer": typed[appsv1.DaemonSet](t, rendered, "DaemonSet/lvs-operator-realserver").Spec.Template.Spec,
		"manager":    typed[appsv1.Deployment](t, rendered, "Deployment/lvs-operator-manager").Spec.Template.Spec,
	}
}

func TestExtrasFollowTheChartsOwnEntries(t *testing.T) {
	want := componentPods(t)
	var arguments []string
	for name, pod := range want {
		id := strings.ToLower(name)
		arguments = append(arguments, fmt.Sprintf(`--set-json=%[1]s.extraEnv=[{"name":"A","value":"%[2]s: #1"}],`+
			`%[1]s.extraVolumes=[{"name":"%[2]s","emptyDir":{}}],%[1]s.extraVolumeMounts=[{"name":"%[2]s","mountPath":"/a"}]`, name, id))
		container := &pod.Containers[0]
		container.Env = append(container.Env, corev1.EnvVar{Name: "A", Value: id + ": #1"})
		container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{Name: id, MountPath: "/a"})
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: id, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
		want[name] = pod
	}
	if diff := cmp.Diff(want, componentPods(t, arguments...)); diff != "" {
		t.Errorf("the pods differ (-want +got):\n%s", diff)
	}
}

func TestLogFormatReachesEveryComponent(t *testing.T) {
	for name, pod := range componentPods(t, "--set=logFormat=json") {
		if args := pod.Containers[0].Args; !slices.Contains(args, "--log-format=json") {
			t.Errorf("%s has the arguments %q", name, args)
		}
	}
}

func TestExtraEnvCannotRepeatAVariable(t *testing.T) {
	for name, pod := range componentPods(t) {
		names := []string{"A"}
		for _, variable := range pod.Containers[0].Env {
			names = append(names, variable.Name)
		}
		_, err := template(t, "--set=range=192.0.2.1",
			fmt.Sprintf(`--set-json=%s.extraEnv=[{"name":"A"},{"name":"%s"}]`, name, strings.Join(names, `"},{"name":"`)))
		if want := name + ".extraEnv cannot set " + strings.Join(names, ", ") + ":"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q; _pods.tpl must list the chart's variables", err, want)
		}
	}
}

// TestNotificationToAPrivateCA gives the directors' client the files and variables that the manual's
// example yields. The client runs in a child process, because crypto/x509 reads the files only once.
func TestNotificationToAPrivateCA(t *testing.T) {
	const endpoint = "LVS_TEST_NOTIFY_URL"
	if url := os.Getenv(endpoint); url != "" {
		sender := notify.New(slog.Default())
		sender.SetURL(url)
		sender.SendOnce(t.Context(), notify.Message{})
		return
	}
	var received atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	defer server.Close()
	send := func(env ...string) string {
		command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		command.Env = append(env, endpoint+"="+server.URL)
		output, err := command.CombinedOutput()
		return fmt.Sprint(string(output), err)
	}
	if output := send(); received.Load() != 0 || !strings.Contains(output, "unknown authority") {
		t.Fatalf("without the CA, the server received %d messages, and the client printed: %s", received.Load(), output)
	}
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if output := send(privateCAEnvironment(t, certificate)...); received.Load() != 1 {
		t.Errorf("with the CA, the server received %d messages, and the client printed: %s", received.Load(), output)
	}
}

// privateCAEnvironment follows the manual, and stands in for the kubelet: it mounts the ConfigMap
// below a temporary root, and returns the director's variables with their paths moved there.
func privateCAEnvironment(t *testing.T, certificate []byte) (env []string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(root, "docs/guides/monitoring.md"))
	example := regexp.MustCompile("(?s)create configmap (\\S+) --from-file=(\\S+)\n.*?```yaml values\n(.*?)```").FindStringSubmatch(string(page))
	if example == nil {
		t.Fatalf("the guide has no example for a private CA (error: %v)", err)
	}
	configMap, key, dir := example[1], example[2], t.TempDir()
	write := func(path string, content []byte) string {
		path = filepath.Join(dir, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	pod := componentPods(t, "--values", write("values.yaml", []byte(example[3])))["director"]
	for _, mount := range pod.Containers[0].VolumeMounts {
		if slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool {
			return v.Name == mount.Name && v.ConfigMap != nil && v.ConfigMap.Name == configMap
		}) {
			write(filepath.Join(mount.MountPath, key), certificate)
		}
	}
	for _, variable := range pod.Containers[0].Env {
		if filepath.IsAbs(variable.Value) {
			env = append(env, variable.Name+"="+filepath.Join(dir, variable.Value))
		}
	}
	return env
}
