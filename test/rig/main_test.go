//go:build rig

package rig

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// checkpointDelay is longer than a director takes to store a change.
const checkpointDelay = 3 * time.Second

func TestMain(m *testing.M) {
	firstHour := rigtest.SelectsLong("TestFirstHour")
	vpn := rigtest.SelectsLong("TestVPN")
	rigtest.Main(m, rigtest.Options{
		File:      "../released/testdata",
		Kubectl:   true,
		KubeProxy: firstHour || vpn,
		WireGuard: vpn,
		Plugin:    firstHour,
		Systemd:   "Systemd|Networkd|NetworkManager|Firewalld|UFW",
	})
}

// wantNoFailures fails the test unless requests were sent and all were answered.
func wantNoFailures(t *testing.T, sum load.Summary) {
	t.Helper()
	if sum.Failed > 0 || sum.Requests == 0 {
		t.Errorf("%d of %d requests failed (%d reset), want none: %v", sum.Failed, sum.Requests, sum.Reset, sum.Errors)
	}
}

// wantAnswers sends as many requests as want counts, and compares which servers answered.
func wantAnswers(t *testing.T, address string, want map[string]int) {
	t.Helper()
	total := 0
	for _, n := range want {
		total += n
	}
	sum := rigtest.Requests(t, address, total)
	if diff := cmp.Diff(want, sum.PerServer); diff != "" {
		t.Errorf("answers from %s (-want +got):\n%s%v", address, diff, sum.Errors)
	}
}

// awaitOutput waits until the output of a script on a host contains a text, or no longer does.
func awaitOutput(t *testing.T, timeout time.Duration, host, script, text string, present bool) {
	t.Helper()
	rigtest.Eventually(t, timeout, func() error {
		if out := rigtest.Sh(t, host, script); strings.Contains(out, text) != present {
			return fmt.Errorf("%q on %s: want %q present = %t, got:\n%s", script, host, text, present, out)
		}
		return nil
	})
}

// wantMentions fails the test unless a condition's message contains all the texts.
func wantMentions(t *testing.T, condition metav1.Condition, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(condition.Message, text) {
			t.Errorf("the message of condition %s is %q, want it to contain %q", condition.Type, condition.Message, text)
		}
	}
}

func seconds(n int) metav1.Duration { return metav1.Duration{Duration: time.Duration(n) * time.Second} }
