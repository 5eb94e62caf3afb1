package parsed

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestCheckThatAcceptsSilenceWaitsForARP(t *testing.T) {
	for fields, want := range map[string]time.Duration{
		"udp: {reply: Optional}":                                     4 * time.Second,
		"udp: {reply: Optional}, timeout: 1s":                        4 * time.Second,
		"udp: {reply: Optional}, timeout: 5s":                        5 * time.Second,
		"udp: {reply: Optional, onUnreachable: Fail}, timeout: 1s":   4 * time.Second,
		"udp: {reply: Optional, onUnreachable: Ignore}, timeout: 1s": time.Second,
		"udp: {reply: Required}, timeout: 1s":                        time.Second,
		"timeout: 1s":                                                time.Second,
	} {
		var spec v1alpha1.HealthCheck
		if err := yaml.UnmarshalStrict([]byte("{type: UDP, "+fields+"}"), &spec); err != nil {
			t.Fatalf("%s: %v", fields, err)
		}
		if check, err := readCheck(&spec); err != nil || check.Schedule.Timeout != want {
			t.Errorf("%s: timeout = %s, %v; want %s", fields, check.Schedule.Timeout, err, want)
		}
	}
}
