package conditions

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestIPVSModeOutlastsAColdStart(t *testing.T) {
	before := &v1alpha1.Director{Status: v1alpha1.DirectorStatus{KubeProxyMode: v1alpha1.KubeProxyIPVS}}
	for name, tc := range map[string]struct {
		in   DirectorOutcome
		want v1alpha1.KubeProxyMode
	}{
		"kube-proxy waits for the VIP": {DirectorOutcome{ControlPlane: true}, v1alpha1.KubeProxyIPVS},
		"it has another mode":          {DirectorOutcome{ControlPlane: true, KubeProxyMode: v1alpha1.KubeProxyNFTables}, v1alpha1.KubeProxyNFTables},
		"it was removed":               {DirectorOutcome{ControlPlane: true, Uptime: time.Hour}, ""},
		"it needs no VIP":              {DirectorOutcome{}, ""},
	} {
		tc.in.Director = before
		if got := Director(tc.in).KubeProxyMode; got != tc.want {
			t.Errorf("%s: the mode is %q, want %q", name, got, tc.want)
		}
	}
}
