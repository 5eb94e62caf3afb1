package main

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestDescribeDetection(t *testing.T) {
	of := func(interval, retry time.Duration, failures int32) v1alpha1.HealthCheck {
		return v1alpha1.HealthCheck{
			Interval: metav1.Duration{Duration: interval}, RetryInterval: metav1.Duration{Duration: retry}, FailureThreshold: failures,
		}
	}
	for want, check := range map[string]v1alpha1.HealthCheck{
		"The health check removes a stopped web server after 3s to 9s.": of(6*time.Second, 3*time.Second, 2),
		"The health check removes a stopped web server after 2s to 4s.": of(2*time.Second, time.Second, 3),
		"The health check removes a stopped web server after 0s to 1s.": of(time.Second, time.Second, 1),
	} {
		if got := describeDetection(check); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
