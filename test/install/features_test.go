//go:build install

package install

import (
	"fmt"
	"strings"
	"testing"
)

func TestControlPlaneAddress(t *testing.T) {
	for address, endpoint := range map[string]string{"192.0.2.10": "192.0.2.10:6443", "2001:db8::10": "[2001:db8::10]:6443"} {
		text, err := template(t, "--set", "controlPlane.address="+address)
		if got := strings.Count(string(text), "- --control-plane="+endpoint+"\n"); err != nil || got != 4 {
			t.Errorf("%s: %d programs get the endpoint, want the director, the agent, the manager and the Job: %v", address, got, err)
		}
	}
	for _, values := range []string{"192.0.2.10/24", "192.0.2.10:6443", "api.example.com", "192.0.2.10,realServer.enabled=false"} {
		if text, err := template(t, "--set", "controlPlane.address="+values); err == nil || !strings.Contains(fmt.Sprint(string(text), err), "controlPlane.address") {
			t.Errorf("%s: got %v, want an error that names the value", values, err)
		}
	}
}

func TestFlowCacheIsOffByDefault(t *testing.T) {
	for values, want := range map[string]bool{"flowCache.enabled=true": true, "services.enabled=true": false} {
		if text, err := template(t, "--set", values); err != nil || strings.Contains(string(text), "--flow-cache") != want {
			t.Errorf("%s: want enabled = %t: %v", values, want, err)
		}
	}
}
