//go:build rig

package rig

import (
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/platform/notify"
)

// awaitServerState waits until the status shows a real server in a state, and returns its reason.
func awaitServerState(t *testing.T, r *rigtest.Rig, name, address string, state v1alpha1.ObservedState) (reason string) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		servers := r.VirtualServer(t, name).Status.RealServers
		for _, server := range servers {
			if server.Address == address && server.State == state {
				reason = server.Reason
				return nil
			}
		}
		return fmt.Errorf("real server %s of %s is not %s: %+v", address, name, state, servers)
	})
	return reason
}

func wantReason(t *testing.T, reason string, texts ...string) {
	t.Helper()
	wantMentions(t, metav1.Condition{Type: "real server", Message: reason}, texts...)
}

func removesFailingServer(t *testing.T, r *rigtest.Rig) {
	// The check has its own port, so that the servers of other scenarios stay up.
	const name, vip, port = "health", "192.168.11.211", ":81"
	first := rigtest.Respond(t, network.RS1, port)
	rigtest.Respond(t, network.RS2, port)
	r.Serve(t, rigtest.Web(name, vip, func(spec *v1alpha1.VirtualServerSpec) { spec.HealthChecks[0].Port = 81 }))
	rigtest.Terminate(t, first, syscall.SIGKILL)
	awaitServerState(t, r, name, rigtest.RS1IP, v1alpha1.ObservedDown)
	wantAnswers(t, rigtest.HTTP(vip), map[string]int{network.RS2: 9})
	rigtest.Respond(t, network.RS1, port)
	r.AwaitReady(t, name)
}

// followsReadinessPage stops a server that fails its HTTP check for a while before it exits.
func followsReadinessPage(t *testing.T, r *rigtest.Rig) {
	const name, vip, port = "page", "192.168.11.229", ":82"
	first := rigtest.Respond(t, network.RS1, port, "--grace", "20s")
	rigtest.Respond(t, network.RS2, port)
	r.Serve(t, rigtest.Web(name, vip, func(spec *v1alpha1.VirtualServerSpec) {
		spec.Ports = []v1alpha1.Port{{Port: 82}}
		spec.OnFailure = v1alpha1.OnFailureQuiesce // Remove would reset a request that is in progress.
		spec.HealthChecks = []v1alpha1.HealthCheck{{
			Name: "ready", Type: v1alpha1.HealthCheckHTTP, HTTP: &v1alpha1.HTTPCheck{Path: "/readyz"},
			Interval: seconds(1), Timeout: seconds(5), FailureThreshold: 2,
		}}
	}))
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: vip + port, Rate: 20, Timeout: rigtest.SlowResponse})
	rigtest.Must(t, network.Signal([]int{first.PID}, syscall.SIGTERM))
	wantReason(t, awaitServerState(t, r, name, rigtest.RS1IP, v1alpha1.ObservedDown), `"ready"`, "82", "503", "200-299")
	<-first.Exited
	sum := stop()
	wantNoFailures(t, sum)
	if len(sum.PerServer) != 2 {
		t.Errorf("answers came from %v, want both servers", sum.PerServer)
	}
}

// detectsMissingVIP has a server without the VIP on lo, as after a reboot without its set-up
// script. Only a check through the VIP can detect that.
func detectsMissingVIP(t *testing.T, r *rigtest.Rig) {
	const name, vip = "vipless", "192.168.11.228"
	rigtest.AddVIP(t, network.RS1, vip)
	r.Create(t, rigtest.Web(name, vip, func(spec *v1alpha1.VirtualServerSpec) {
		spec.HealthChecks[0].Target = v1alpha1.HealthCheckVirtualAddress
	}))
	awaitServerState(t, r, name, rigtest.RS1IP, v1alpha1.ObservedUp)
	wantReason(t, awaitServerState(t, r, name, rigtest.RS2IP, v1alpha1.ObservedDown), `"default"`, rigtest.HTTP(vip), "direct routing")
	wantAnswers(t, rigtest.HTTP(vip), map[string]int{network.RS1: 9})
	rigtest.AddVIP(t, network.RS2, vip)
	r.AwaitReady(t, name)
}

// TestNotifications lets a real server fail and recover. The webhook rejects the first delivery of
// each reason, so the director must retry.
func TestNotifications(t *testing.T) {
	const name, port = "notified", ":83"
	r := rigtest.New(t)
	r.PatchPool(t, `{"spec":{"notify":{"url":"http://192.168.11.10:8080/lvs"}}}`)
	var rejected, accepted sync.Map
	listener, err := network.Listen(t.Context(), network.Client, ":8080")
	rigtest.Must(t, err)
	webhook := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		var message notify.Message
		if json.NewDecoder(request.Body).Decode(&message) != nil || message.Name != name && message.Name != network.Director1 {
			return
		}
		if _, retry := rejected.LoadOrStore(message.Reason, true); !retry {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		accepted.Store(message.Reason, message)
	})}
	go func() { _ = webhook.Serve(listener) }()
	t.Cleanup(func() { _ = webhook.Close() })
	awaitNotified := func(reasons ...string) {
		t.Helper()
		rigtest.Eventually(t, 2*time.Minute, func() error {
			for _, reason := range reasons {
				if _, found := accepted.Load(reason); !found {
					return fmt.Errorf("no notification has the reason %s", reason)
				}
			}
			return nil
		})
		accepted.Clear()
	}

	director := r.AddDirector(t).Director
	rigtest.Respond(t, network.RS1, port)
	second := rigtest.Respond(t, network.RS2, port)
	r.Serve(t, rigtest.Web(name, "192.168.11.201", func(spec *v1alpha1.VirtualServerSpec) {
		spec.Ports, spec.Quorum = []v1alpha1.Port{{Port: 83}}, &v1alpha1.Quorum{MinimumWeight: intstr.FromInt32(2)}
	}))
	rigtest.Terminate(t, second, syscall.SIGKILL)
	awaitNotified("RealServersDown", "QuorumLost")
	director.AwaitMetric(t, time.Minute, "lvs_director_checks_failing", 1)
	rigtest.Respond(t, network.RS2, port)
	awaitNotified("RealServersUp", "QuorumRegained")
	director.AwaitMetric(t, time.Minute, "lvs_director_checks_failing", 0)
	director.Stop(t)
	awaitNotified("Standby")
}
