package remedy

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/talos"
)

func TestTalosLoadsTheMissingModuleOnce(t *testing.T) {
	s := &Site{Talos: &corev1.Node{}}
	s.Talos.Status.NodeInfo.OSImage = "Talos (v1.15.0)"
	for missing, want := range map[loadModule][]string{
		"ip_vs":    talos.IPVSModules(),
		"ip_vs_sh": append(talos.IPVSModules(), "ip_vs_sh"),
	} {
		if _, got := missing.render(s, ""); got != talos.LoadCommand(want) {
			t.Errorf("%s: want the modules %q, got %s", missing, want, got)
		}
	}
}
