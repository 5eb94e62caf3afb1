//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	nethttp "net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/internal/platform/notify"
)

// healthChecks runs what keepalived's users do by scripts.
func healthChecks(t *testing.T, s *suite) {
	s.each(t, []scenario{
		{"writes follow the primary of a database", followsPrimary, quick},
		{"a program is told of servers and of the quorum", notifies, quick},
		{"an old script in a pod weighs servers and takes them out", asksScript, long},
		{"a broken check takes routed pods out only if that is wanted", overrulesChecks, long},
	})
}

// awaitShares waits until 12 connections go to the servers as wanted. With no server all have to fail.
func (s *suite) awaitShares(t *testing.T, address string, want map[string]int) {
	t.Helper()
	await(t, 2*time.Minute, func() string {
		sum := (&load.Asker{Address: address, Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: load.Timeout}).Ask(t.Context(), 12)
		if !maps.Equal(sum.PerServer, want) {
			return fmt.Sprintf("%s is answered by %v %v, want %v", address, sum.PerServer, sum.Errors, want)
		}
		return ""
	})
}

// serveHTTP answers on a host until the test ends.
func (s *suite) serveHTTP(t *testing.T, host, port string, handler nethttp.HandlerFunc) {
	t.Helper()
	var listener net.Listener
	if err := s.lab.In(host, func() (err error) { listener, err = net.Listen("tcp4", port); return err }); err != nil {
		t.Fatal(err)
	}
	server := &nethttp.Server{Handler: handler, ReadHeaderTimeout: podPatience}
	go func() { _ = server.Serve(listener) }() // It ends with Close.
	t.Cleanup(func() { _ = server.Close() })
}

// notifies has a real server fail and come back. The program that is told refuses each first try.
func notifies(t *testing.T, s *suite) {
	const name, vip, port = "told", "192.168.11.201", ":83"
	var refused, taken sync.Map
	s.serveHTTP(t, cluster.Client, ":8080", func(w nethttp.ResponseWriter, r *nethttp.Request) {
		var message notify.Message
		if json.NewDecoder(r.Body).Decode(&message) != nil || message.Name != name && message.Name != lone {
			return
		}
		if _, again := refused.LoadOrStore(message.Reason, true); !again {
			w.WriteHeader(nethttp.StatusServiceUnavailable)
			return
		}
		taken.Store(message.Reason, message)
	})
	awaitTold := func(failing int, reasons ...string) {
		t.Helper()
		await(t, 2*time.Minute, func() string {
			for _, reason := range reasons {
				if _, told := taken.Load(reason); !told {
					return "no message has the reason " + reason
				}
			}
			if metric := fmt.Sprintf("\nlvs_director_checks_failing %d\n", failing); !strings.Contains(s.metrics(lone), metric) {
				return "the metrics lack" + metric
			}
			return ""
		})
	}
	s.patchPool(t, `{"spec":{"notify":{"url":"http://192.168.11.10:8080/lvs"}}}`)
	t.Cleanup(func() { s.patchPool(t, `{"spec":{"notify":null}}`) })
	s.respond(t, cluster.RS1, port)
	stop := s.respond(t, cluster.RS2, port)
	s.serve(t, web(name, vip, func(spec *v1alpha1.VirtualServerSpec) {
		spec.Ports, spec.Quorum = []v1alpha1.Port{{Port: 83}}, &v1alpha1.Quorum{MinimumWeight: intstr.FromInt32(2)}
	}))
	stop()
	awaitTold(1, "RealServersDown", "QuorumLost")
	taken.Clear()
	s.respond(t, cluster.RS2, port)
	awaitTold(0, "RealServersUp", "QuorumRegained")
	if *all {
		s.deletePod(t, lone)
		awaitTold(0, "Standby")
		s.awaitDirector(t, lone)
	}
}

// asksScript applies the sample with a script that ends with the status that the server names.
func asksScript(t *testing.T, s *suite) {
	var statuses sync.Map
	for host, status := range map[string]int{cluster.RS1: 2 + 3, cluster.RS2: 2 + 1} {
		statuses.Store(host, status)
		s.serveHTTP(t, host, ":84", func(w nethttp.ResponseWriter, _ *nethttp.Request) {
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
	s.serve(t, vs)
	address := http(string(vs.Spec.Addresses[0]))
	s.awaitShares(t, address, map[string]int{cluster.RS1: 9, cluster.RS2: 3})
	statuses.Store(cluster.RS1, 1)
	s.awaitShares(t, address, map[string]int{cluster.RS2: 12})
}

// overrulesChecks has an HTTP check that no pod passes. The director and the agent of the pod's
// node both check, so both have to overrule it.
func overrulesChecks(t *testing.T, s *suite) {
	const name, vip = "overruled", "192.168.11.202"
	s.deploy(t, deploy.Farm(name, spare, 1))
	vs := servedByPods(name, name, vip)
	vs.Spec.HealthChecks[0].Type = v1alpha1.HealthCheckHTTP
	s.create(t, vs)
	s.awaitPods(t, name, 1)
	var pods corev1.PodList
	if err := s.api.List(t.Context(), &pods, client.MatchingLabels{"app": name}); err != nil || len(pods.Items) != 1 {
		t.Fatalf("%d pods, %v", len(pods.Items), err)
	}
	add := func(path, value string) {
		t.Helper()
		patch := fmt.Appendf(nil, `[{"op": "add", "path": %q, "value": %s}]`, path, value)
		if err := s.api.Patch(t.Context(), vs, client.RawPatch(types.JSONPatchType, patch)); err != nil {
			t.Fatal(err)
		}
	}
	add("/spec/whenAllFail", `"Stop"`)
	add("/spec/healthChecks/0/http", `{"statuses": [204]}`)
	s.awaitShares(t, http(vip), nil)
	add("/spec/whenAllFail", "null")
	t.Log(s.awaitCondition(t, name, v1alpha1.ConditionReady, v1alpha1.ReasonChecksOverruled))
	s.awaitShares(t, http(vip), map[string]int{pods.Items[0].Name: 12})
}
