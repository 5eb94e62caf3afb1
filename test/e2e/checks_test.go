//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// healthChecks covers the cases for which keepalived users write scripts.
func healthChecks(t *testing.T, s *suite) {
	s.runScenarios(t, []scenario{
		{"writes follow the primary of a database", followsPrimary, quick},
		{"a check script in a pod sets weights and removes servers", runsCheckScript, long},
		{"a broken check removes routed pods unless whenAllFail is Overrule", overrulesChecks, long},
	})
}

// awaitShares waits until 12 connections are distributed as given. If want is empty, all must fail.
func (s *suite) awaitShares(t *testing.T, address string, want map[string]int) {
	t.Helper()
	await(t, 2*time.Minute, func() string {
		sum := (&load.SerialClient{Address: address, Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: load.Timeout}).Send(t.Context(), 12)
		if !maps.Equal(sum.PerServer, want) {
			return fmt.Sprintf("%s: answers = %v (errors %v), want %v", address, sum.PerServer, sum.Errors, want)
		}
		return ""
	})
}

// serveHTTP runs an HTTP server on a host until the test ends.
func (s *suite) serveHTTP(t *testing.T, host, port string, handler http.HandlerFunc) {
	t.Helper()
	var listener net.Listener
	if err := s.lab.In(host, func() (err error) { listener, err = net.Listen("tcp4", port); return err }); err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: slowResponse}
	go func() { _ = server.Serve(listener) }() // Serve returns when the server is closed.
	t.Cleanup(func() { _ = server.Close() })
}

// runsCheckScript applies the script check sample. Each server chooses the script's exit status.
func runsCheckScript(t *testing.T, s *suite) {
	var statuses sync.Map
	for host, status := range map[string]int{cluster.RS1: 2 + 3, cluster.RS2: 2 + 1} {
		statuses.Store(host, status)
		s.serveHTTP(t, host, ":84", func(w http.ResponseWriter, _ *http.Request) {
			status, _ := statuses.Load(host)
			fmt.Fprint(w, status)
		})
	}
	text, err := os.ReadFile("../../config/samples/script-check.yaml")
	if err != nil {
		t.Fatal(err)
	}
	vs, scripts, pods := &v1alpha1.VirtualServer{}, &corev1.ConfigMap{}, &appsv1.Deployment{}
	objects := []client.Object{vs, scripts, pods, &corev1.Service{}}
	for i, document := range strings.Split(string(text), "\n---\n") {
		if err := yaml.UnmarshalStrict([]byte(document), objects[i]); err != nil {
			t.Fatal(err)
		}
		objects[i].SetNamespace("default")
	}
	repository, tag, err := s.deployment.Busybox(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	pods.Spec.Template.Spec.Containers[0].Image, pods.Spec.Template.Spec.TerminationGracePeriodSeconds = repository+":"+tag, new(int64(1))
	scripts.Data["check.sh"] = "#!/bin/sh\nexit $(wget -q -O - http://$1:84/ || echo 1)\n"
	vs.Spec.Scheduler, vs.Spec.HealthChecks[0].Interval = v1alpha1.SchedulerWeightedRoundRobin, duration(3*time.Second)
	for _, object := range objects[1:] {
		if err := s.api.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.api.Delete(context.Background(), object) })
	}
	s.createReady(t, vs)
	address := httpAddress(string(vs.Spec.Addresses[0]))
	s.awaitShares(t, address, map[string]int{cluster.RS1: 9, cluster.RS2: 3})
	statuses.Store(cluster.RS1, 1)
	s.awaitShares(t, address, map[string]int{cluster.RS2: 12})
}

// overrulesChecks configures an HTTP check that no pod passes. Both the director and the node agent
// run the check, so both must overrule it.
func overrulesChecks(t *testing.T, s *suite) {
	const name, vip = "overruled", "192.168.11.202"
	s.deploy(t, deploy.Farm(name, director2, 1))
	vs := podVirtualServer(name, name, vip)
	vs.Spec.HealthChecks[0].Type = v1alpha1.HealthCheckHTTP
	s.create(t, vs)
	s.awaitPods(t, name, 1)
	var pods corev1.PodList
	if err := s.api.List(t.Context(), &pods, client.MatchingLabels{"app": name}); err != nil || len(pods.Items) != 1 {
		t.Fatalf("got %d pods (%v), want 1", len(pods.Items), err)
	}
	add := func(path, value string) {
		t.Helper()
		patch := fmt.Appendf(nil, `[{"op": "add", "path": %q, "value": %s}]`, path, value)
		if err := s.api.Patch(t.Context(), vs, client.RawPatch(types.JSONPatchType, patch)); err != nil {
			t.Fatal(err)
		}
	}
	add("/spec/healthChecks/0/http", `{"statuses": [204]}`)
	s.awaitShares(t, httpAddress(vip), nil)
	add("/spec/whenAllFail", `"Overrule"`)
	t.Log(s.awaitCondition(t, name, v1alpha1.ConditionReady, v1alpha1.ReasonChecksOverruled))
	s.awaitShares(t, httpAddress(vip), map[string]int{pods.Items[0].Name: 12})
}
