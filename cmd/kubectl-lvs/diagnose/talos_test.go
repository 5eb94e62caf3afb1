package diagnose

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func runsImage(node, image string) change {
	return func(s *site) {
		s.objects = append(s.objects, &corev1.Node{
			Name: node, Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{OSImage: image}},
		})
	}
}

func TestRemediesOnTalos(t *testing.T) {
	const noIPVS, noScheduler = v1alpha1.ReasonIPVSUnavailable, v1alpha1.ReasonSchedulerUnavailable
	talosWithBuiltInIPVS, talosWithIPVSModules := runsImage("a", "Talos (v1.14.2)"), runsImage("b", "Talos (v1.15.0-alpha.0)")
	lacksScheduler := func(scheduler v1alpha1.Scheduler) change {
		return func(s *site) {
			unprogrammed(noScheduler)(s)
			s.vs.Spec.Scheduler = scheduler
		}
	}
	firewallSuggests := func(command string) change {
		return func(s *site) {
			standbyGetsNoReply(s)
			s.probes["a"].Firewall = &telemetry.Chain{Command: command}
		}
	}
	wantResults(t, []siteCase{
		{
			name:      "another distribution loads IPVS with modprobe",
			changes:   []change{runsImage("a", "Debian GNU/Linux 13"), unprogrammed(noIPVS)},
			wantCause: noIPVS,
			wantText:  "modprobe ip_vs",
		},
		{
			name:      "IPVS is added to the machine configuration if one node has it as a module",
			changes:   []change{talosWithBuiltInIPVS, talosWithIPVSModules, unprogrammed(noIPVS)},
			wantCause: noIPVS,
			wantText:  `"kind":"KernelModuleConfig","name":"ip_vs_wrr"}'`,
		},
		{
			name:      "the default scheduler is replaced by wrr",
			changes:   []change{talosWithIPVSModules, lacksScheduler("wlc")},
			wantCause: noScheduler,
			wantText:  `"ip_vs_wrr"`,
		},
		{
			name:      "a scheduler that Talos ships is added to the machine configuration",
			changes:   []change{talosWithIPVSModules, lacksScheduler("sh")},
			wantCause: noScheduler,
			wantText:  `"ip_vs_sh"`,
		},
		{
			name:      "a scheduler that Talos does not ship cannot be loaded",
			changes:   []change{talosWithIPVSModules, lacksScheduler("sed")},
			wantCause: noScheduler,
			wantText:  "Talos lacks this scheduler",
		},
		{
			name:      "an older Talos cannot load any scheduler",
			changes:   []change{talosWithBuiltInIPVS, lacksScheduler("mh")},
			wantCause: noScheduler,
			wantText:  "Talos lacks this scheduler",
		},
		{
			name:      "another missing module cannot be loaded",
			changes:   []change{talosWithIPVSModules, unprogrammed(v1alpha1.ReasonModuleMissing)},
			wantCause: "ModuleMissing",
			wantText:  "its image lacks",
		},
		{
			name:      "the ingress firewall is opened with talosctl",
			changes:   []change{talosWithBuiltInIPVS, firewallSuggests("talosctl patch")},
			wantCause: "DroppedBeforeIPVS",
			wantText:  "node's own addresses talosctl patch",
		},
		{
			name:      "another firewall is changed from a debug pod",
			changes:   []change{talosWithBuiltInIPVS, firewallSuggests("nft insert rule")},
			wantCause: "DroppedBeforeIPVS",
			wantText:  "debug pod",
		},
	})
}
