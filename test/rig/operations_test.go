//go:build rig

package rig

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cli"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// shopVIP is the only address for Services.
const shopVIP = "192.168.11.240"

// site has two directors and a worker. The VirtualServer web balances two hosts, and the Service
// shop the pods shop-a on director1 and shop-b on the worker.
type site struct {
	pool
	worker *rigtest.Node
}

// TestOperations covers what an administrator sees and does: metrics, alerts and kubectl lvs.
func TestOperations(t *testing.T) {
	s := site{pool: pool{rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Election.Preemption.Delay = new(seconds(2))
		spec.Allow[0].Addresses = append(spec.Allow[0].Addresses, "192.168.11.150-192.168.11.199", "192.168.11.21")
		spec.Allow[0].RealServers = append(spec.Allow[0].RealServers, "192.168.12.0/24")
		spec.Allow = append(spec.Allow, v1alpha1.AllowRule{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{shopVIP}})
	})}}
	first := s.AddDirector(t)
	s.AddDirector(t)
	s.worker = s.AddNode(t, network.Worker(1), nil)
	s.worker.Manager.Start(t)
	serveService(t, s.Rig, "shop", shopVIP, map[string]*rigtest.Node{"shop-a": first, "shop-b": s.worker})
	s.Serve(t, rigtest.Web("web", webVIP))
	s.AwaitCandidates(t)
	s.awaitSynced(t)

	t.Run("status", s.showsStatus)
	t.Run("top", s.showsRates)
	t.Run("drain", s.drains)
	t.Run("handover", s.handsOver)
	t.Run("permissions", s.namesMissingPermissions)
	t.Run("bug-report", s.writesBugReport)
	t.Run("an unresponsive director", s.namesUnresponsiveDirector)
	t.Run("Prometheus", s.feedsPrometheus)
	t.Run("why", s.namesCauses)
}

type pluginResult struct {
	args           string
	stdout, stderr string
	status         int
}

func (r pluginResult) String() string {
	return fmt.Sprintf("kubectl lvs %s: exit status %d\n%s%s", r.args, r.status, r.stdout, r.stderr)
}

// lvs runs the plugin as the administrator. It runs in this process, because starting a program
// takes seconds under emulation.
func lvs(t *testing.T, args string) pluginResult {
	var stdout, stderr bytes.Buffer
	status := cli.Run(t.Context(), append(strings.Fields(args), "--kubeconfig", network.Kubeconfig("admin")), &stdout, &stderr)
	return pluginResult{args, stdout.String(), stderr.String(), status}
}

// match returns an error unless the result has the exit status, and its output matches all patterns.
func (r pluginResult) match(status int, patterns ...string) error {
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(r.stdout + r.stderr) {
			return fmt.Errorf("the output does not match %q: %s", pattern, r)
		}
	}
	if r.status != status {
		return fmt.Errorf("want the exit status %d: %s", status, r)
	}
	return nil
}

func wantLVS(t *testing.T, args string, status int, patterns ...string) {
	t.Helper()
	result := lvs(t, args)
	rigtest.Must(t, result.match(status, patterns...))
	t.Log(result)
}

// awaitLVS is wantLVS for a result that takes time to appear.
func awaitLVS(t *testing.T, args string, status int, patterns ...string) (result pluginResult) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		result = lvs(t, args)
		return result.match(status, patterns...)
	})
	t.Log(result)
	return result
}

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	rigtest.Must(t, json.Unmarshal([]byte(text), &value))
	return value
}
