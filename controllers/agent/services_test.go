package agent

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestCapabilityNeedsAllLiveDirectors(t *testing.T) {
	updated := v1alpha1.DirectorStatus{Address: "192.0.2.2", Capabilities: []v1alpha1.Capability{v1alpha1.CapabilityServiceDNAT}}
	dead := []metav1.Condition{{Type: v1alpha1.ConditionAlive, Status: metav1.ConditionFalse}}
	for name, tc := range map[string]struct {
		second v1alpha1.DirectorStatus
		want   bool
	}{
		"is updated":        {updated, true},
		"is old":            {v1alpha1.DirectorStatus{Address: "192.0.2.3"}, false},
		"is old and dead":   {v1alpha1.DirectorStatus{Address: "192.0.2.3", Conditions: dead}, true},
		"has no status yet": {v1alpha1.DirectorStatus{}, true},
	} {
		directors := []v1alpha1.Director{*slimDirector(&v1alpha1.Director{Status: updated}), *slimDirector(&v1alpha1.Director{Status: tc.second})}
		if got := slices.Contains(sharedCapabilities(directors), v1alpha1.CapabilityServiceDNAT); got != tc.want {
			t.Errorf("the second director %s: the capability is enabled: %t, want %t", name, got, tc.want)
		}
	}
}

func TestRemoteEndpointsAreCachedOnlyWhileLocalOneIsUnready(t *testing.T) {
	on := func(node string, ready bool) discoveryv1.Endpoint {
		return discoveryv1.Endpoint{
			Addresses: []string{"10.244.0.1"}, NodeName: &node, Conditions: discoveryv1.EndpointConditions{Ready: &ready},
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Name: fmt.Sprint(node, ready), UID: "1"},
		}
	}
	for localReady, want := range map[bool]int{true: 1, false: 1 + maxRemoteEndpoints} {
		slice := &discoveryv1.EndpointSlice{Endpoints: slices.Concat(
			[]discoveryv1.Endpoint{on("remote", false)}, slices.Repeat([]discoveryv1.Endpoint{on("remote", true)}, 50), []discoveryv1.Endpoint{on("local", localReady)},
		)}
		kept := slimSlice(slice, "local").Endpoints
		unready := slices.ContainsFunc(kept, func(e discoveryv1.Endpoint) bool { return *e.NodeName == "remote" && !*e.Conditions.Ready })
		if len(kept) != want || unready {
			t.Errorf("the local endpoint is ready: %t; %d endpoints are kept, want %d; an unready remote one is kept: %t", localReady, len(kept), want, unready)
		}
	}
}
