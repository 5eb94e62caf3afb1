package main

import "testing"

func TestOnlyAMissingFinalizerIsExcused(t *testing.T) {
	const finalizer = "should handle load balancer cleanup finalizer for service [Slow]"
	for _, tc := range []struct {
		name, state, failure string
		want                 bool
	}{
		{"should work from pods", "passed", "", true},
		{"should work from pods", "skipped", "LoadBalancer uses 'Proxy' IPMode", false},
		{"should work from pods", "failed", "", false},
		{finalizer, "failed", "Failed to wait for service to hasFinalizer=true", true},
		{finalizer, "failed", "timed out waiting for a load balancer", false},
		{finalizer, "passed", "", false},
	} {
		of := spec{LeafNodeText: tc.name, State: tc.state}
		of.Failure.Message = tc.failure
		if got := of.asExpected(); got != tc.want {
			t.Errorf("%q %s (%s) is as expected: %t, want %t", tc.name, tc.state, tc.failure, got, tc.want)
		}
	}
}
