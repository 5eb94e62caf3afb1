package agent

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	controller "github.com/lvs-operator/lvs-operator/controllers/agent"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
)

func TestUsageErrorIsOneLine(t *testing.T) {
	tests := map[string]struct{ args, want string }{
		"an argument":           {"now", `"now"`},
		"a flag of run":         {"--vip 192.0.2.1", "--vip"},
		"invalid node name":     {"--node-name Node_A", "--node-name"},
		"relative socket":       {"--node-name a --cri-socket containerd.sock", "--cri-socket"},
		"relative netns-dir":    {"--node-name a --netns-dir netns", "--netns-dir"},
		"relative state-dir":    {"--node-name a --state-dir run", "--state-dir"},
		"relative proc-sys-net": {"--node-name a --proc-sys-net net", "--proc-sys-net"},
		"no port":               {"--node-name a --health-bind-address 127.0.0.1", "--health-bind-address"},
		"no address":            {"--node-name a --metrics-bind-address here:1", "--metrics-bind-address"},
		"log level":             {"--node-name a --log-level loud", "--log-level"},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			var stdout, stderr bytes.Buffer
			code := Run(t.Context(), strings.Fields(tc.args), &stdout, &stderr)
			got := stderr.String()
			if code != 2 || strings.Count(got, "\n") != 1 || !strings.HasPrefix(got, "realserver agent: ") || !strings.Contains(got, tc.want) || stdout.Len() > 0 {
				t.Errorf("exit %d, stderr %q, stdout %q", code, got, stdout.String())
			}
		})
	}
}

func TestHelpListsFlags(t *testing.T) {
	var stdout, stderr bytes.Buffer
	if code := Run(t.Context(), []string{"--help"}, &stdout, &stderr); code != 0 || stderr.Len() > 0 {
		t.Errorf("exit %d, stderr %q", code, stderr.String())
	}
	for _, word := range []string{
		"--node-name", "--cri-socket", "--netns-dir", "/run/containerd/containerd.sock", "/run/crio/crio.sock",
		"/run/k3s/containerd/containerd.sock", "--health-bind-address", "--state-dir",
	} {
		if !strings.Contains(stdout.String(), word) {
			t.Errorf("the help text lacks %q", word)
		}
	}
}

// agentWithoutRuntime is a pod agent whose container runtime is unavailable.
type agentWithoutRuntime struct{ controller.Agent }

var errNoRuntime = errors.New("connection refused")

func (agentWithoutRuntime) Reports() ([]podstate.Report, error) { return nil, errNoRuntime }

func TestReadyNeedsCachesButNoContainerRuntime(t *testing.T) {
	c := &cluster{pods: agentWithoutRuntime{}}
	if err := c.ready(); err == nil || errors.Is(err, errNoRuntime) {
		t.Errorf("ready() = %v before the first sync, want an error about the sync", err)
	}
	c.synced.Store(true)
	if err := c.ready(); err != nil {
		t.Errorf("not ready without the container runtime: %v", err)
	}
	if err := c.alive(); err != nil {
		t.Errorf("not alive without the container runtime: %v", err)
	}
}
