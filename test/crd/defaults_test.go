//go:build envtest

package crd

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestDefaultsOfVirtualServer(t *testing.T) {
	weight := int32(1)
	want := v1alpha1.VirtualServerSpec{
		DirectorPoolName: "default",
		Addresses:        []v1alpha1.IPAddress{"192.168.11.200"},
		Ports:            []v1alpha1.Port{{Port: 80, Protocol: v1alpha1.ProtocolTCP}},
		Scheduler:        v1alpha1.SchedulerWeightedLeastConnection,
		Persistence:      &v1alpha1.Persistence{Timeout: metav1.Duration{Duration: 5 * time.Minute}, IPv4PrefixLength: 32, IPv6PrefixLength: 128},
		RealServers:      []v1alpha1.RealServer{{Address: "192.168.11.135", Weight: &weight, State: v1alpha1.RealServerEnabled}},
		HealthChecks: []v1alpha1.HealthCheck{{
			Name:             "default",
			Type:             v1alpha1.HealthCheckTCP,
			Interval:         metav1.Duration{Duration: 2 * time.Second},
			Timeout:          metav1.Duration{Duration: time.Second},
			FailureThreshold: 3,
			SuccessThreshold: 2,
			RetryInterval:    metav1.Duration{Duration: time.Second},
			InitialState:     v1alpha1.InitialStateDown,
		}},
		OnFailure: v1alpha1.OnFailureRemove,
		Quorum:    &v1alpha1.Quorum{MinimumWeight: intstr.FromInt32(1)},
		Drain:     &v1alpha1.Drain{Timeout: &metav1.Duration{Duration: 30 * time.Second}},
		SlowStart: &v1alpha1.SlowStart{},
	}

	var got v1alpha1.VirtualServer
	obj := object(t, "VirtualServer", `{spec: {persistence: {}, healthChecks: [{}], quorum: {}, drain: {}, slowStart: {}}}`)
	admit(t, obj, &got)
	if diff := cmp.Diff(want, got.Spec); diff != "" {
		t.Errorf("spec differs (-want +got):\n%s", diff)
	}
	if duration, _, _ := unstructured.NestedString(obj.Object, "spec", "slowStart", "duration"); duration != "0s" {
		t.Errorf("slowStart.duration %q, want 0s", duration)
	}
}

// TestOmittedSectionsStayOmitted covers the fields whose presence changes behavior.
func TestOmittedSectionsStayOmitted(t *testing.T) {
	var got v1alpha1.VirtualServer
	admit(t, object(t, "VirtualServer", `{spec: {realServers: []}}`), &got)
	want := v1alpha1.VirtualServerSpec{
		DirectorPoolName: "default",
		Addresses:        []v1alpha1.IPAddress{"192.168.11.200"},
		Ports:            []v1alpha1.Port{{Port: 80, Protocol: v1alpha1.ProtocolTCP}},
		Scheduler:        v1alpha1.SchedulerWeightedLeastConnection,
		RealServers:      []v1alpha1.RealServer{},
		OnFailure:        v1alpha1.OnFailureRemove,
	}
	if diff := cmp.Diff(want, got.Spec); diff != "" {
		t.Errorf("spec differs (-want +got):\n%s", diff)
	}
}

// TestRealServerSources checks that a Go client can distinguish an empty realServers list from an
// omitted one, and that the other sources do not need the list.
func TestRealServerSources(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*v1alpha1.VirtualServerSpec)
		want   string
	}{
		"none at all":     {change: func(*v1alpha1.VirtualServerSpec) {}, want: noSource},
		"an empty list":   {change: func(s *v1alpha1.VirtualServerSpec) { s.RealServers = []v1alpha1.RealServer{} }},
		"a pod selector":  {change: func(s *v1alpha1.VirtualServerSpec) { s.PodSelector = &metav1.LabelSelector{} }},
		"a Service":       {change: func(s *v1alpha1.VirtualServerSpec) { s.ServiceName = "web" }},
		"an empty string": {change: func(s *v1alpha1.VirtualServerSpec) { s.ServiceName = "" }, want: noSource},
	} {
		t.Run(name, func(t *testing.T) {
			obj := &v1alpha1.VirtualServer{
				Name: "source", Namespace: "default",
				Spec: v1alpha1.VirtualServerSpec{
					Addresses: []v1alpha1.IPAddress{"192.168.11.200"},
					Ports:     []v1alpha1.Port{{Port: 80}},
				},
			}
			tc.change(&obj.Spec)
			hadList := obj.Spec.RealServers != nil
			err := server.Client.Create(t.Context(), obj, client.DryRunAll)
			if tc.want == "" && err != nil || tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
			if has := obj.Spec.RealServers != nil; err == nil && has != hadList {
				t.Errorf("realServers came back as %v", obj.Spec.RealServers)
			}
		})
	}
}

func TestDefaultsOfDirectorPool(t *testing.T) {
	want := v1alpha1.DirectorPoolSpec{
		Allow: []v1alpha1.AllowRule{{Addresses: []v1alpha1.AddressRange{"192.168.11.200"}}},
		Election: v1alpha1.Election{
			Groups:        1,
			LeaseDuration: metav1.Duration{Duration: 3 * time.Second},
			// The director computes the default delay, which depends on connectionSync.
			Preemption: v1alpha1.Preemption{Policy: v1alpha1.PreemptHigherPriority},
		},
		ConnectionSync: v1alpha1.ConnectionSync{Mode: v1alpha1.ConnectionSyncEnabled, Port: 8848, Group: "224.0.0.81"},
		Announcement:   v1alpha1.Announcement{RefreshInterval: metav1.Duration{Duration: time.Minute}},
		Gossip:         v1alpha1.Gossip{Port: 7956, ProbeInterval: metav1.Duration{Duration: 100 * time.Millisecond}},
		IPVS: v1alpha1.IPVSSettings{
			TCPTimeout:    metav1.Duration{Duration: 3 * time.Hour},
			TCPFinTimeout: metav1.Duration{Duration: 2 * time.Minute},
			UDPTimeout:    metav1.Duration{Duration: 5 * time.Minute},
		},
		Guard: v1alpha1.GuardEnabled,
	}

	var got v1alpha1.DirectorPool
	admit(t, object(t, "DirectorPool", `{spec: {allow: [{addresses: [192.168.11.200]}]}}`), &got)
	if diff := cmp.Diff(want, got.Spec); diff != "" {
		t.Errorf("spec differs (-want +got):\n%s", diff)
	}
}

func TestGracefulRestartIsOffByDefault(t *testing.T) {
	var got v1alpha1.DirectorPool
	admit(t, object(t, "DirectorPool", `{spec: {bgp: {localASN: 1, peers: [{name: a, asn: 1}, {name: b, asn: 1, gracefulRestart: {}}]}}}`), &got)
	want := []*v1alpha1.BGPGracefulRestart{nil, {RestartTime: metav1.Duration{Duration: 2 * time.Minute}}}
	for i, peer := range got.Spec.BGP.Peers {
		if diff := cmp.Diff(want[i], peer.GracefulRestart); diff != "" {
			t.Errorf("peer %s differs (-want +got):\n%s", peer.Name, diff)
		}
	}
}

// TestZeroValuesAreDefaulted checks that fields left unset by a Go client get their defaults.
func TestZeroValuesAreDefaulted(t *testing.T) {
	obj := &v1alpha1.VirtualServer{
		Name: "zeros", Namespace: "default",
		Spec: v1alpha1.VirtualServerSpec{
			Addresses:    []v1alpha1.IPAddress{"192.168.11.200"},
			Ports:        []v1alpha1.Port{{Port: 80}},
			RealServers:  []v1alpha1.RealServer{{Address: "192.168.11.135"}},
			HealthChecks: []v1alpha1.HealthCheck{{}},
			Quorum:       &v1alpha1.Quorum{},
			Drain:        &v1alpha1.Drain{},
			SlowStart:    &v1alpha1.SlowStart{},
		},
	}
	if err := server.Client.Create(t.Context(), obj, client.DryRunAll); err != nil {
		t.Fatal(err)
	}
	if got := obj.Spec.HealthChecks[0].Interval.Duration; got != 2*time.Second {
		t.Errorf("interval %s, want 2s", got)
	}
	if got := obj.Spec.RealServers[0].Weight; got == nil || *got != 1 {
		t.Errorf("weight %v, want 1", got)
	}
	if got := obj.Spec.Quorum.MinimumWeight; got != intstr.FromInt32(1) {
		t.Errorf("minimumWeight %v, want 1", got)
	}
	if got := obj.Spec.Drain.Timeout; got == nil || got.Duration != 30*time.Second {
		t.Errorf("drain.timeout %v, want 30s", got)
	}
}

func TestZeroDrainTimeoutIsPreserved(t *testing.T) {
	obj := &v1alpha1.VirtualServer{
		Name: "zero", Namespace: "default",
		Spec: v1alpha1.VirtualServerSpec{
			Addresses:   []v1alpha1.IPAddress{"192.168.11.200"},
			Ports:       []v1alpha1.Port{{Port: 80}},
			PodSelector: &metav1.LabelSelector{},
			Drain:       &v1alpha1.Drain{Timeout: &metav1.Duration{}},
		},
	}
	if err := server.Client.Create(t.Context(), obj, client.DryRunAll); err != nil {
		t.Fatal(err)
	}
	if got := obj.Spec.Drain.Timeout; got == nil || got.Duration != 0 {
		t.Errorf("drain.timeout %v, want 0s", got)
	}
}

// admit creates an object in a dry run and decodes the defaulted result.
func admit(t *testing.T, object *unstructured.Unstructured, into any) {
	t.Helper()
	if err := server.Client.Create(t.Context(), object, client.DryRunAll); err != nil {
		t.Fatal(err)
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, into); err != nil {
		t.Fatal(err)
	}
}
