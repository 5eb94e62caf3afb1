package diagnose

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const listMissingModules = "kubectl get directors.lvs-operator.io " +
	"-o 'custom-columns=NODE:.metadata.name,MISSING:.status.missingModules[*].name'"

func (e *evidence) accepted() finding {
	c, pool := e.condition(v1alpha1.ConditionAccepted), e.vs.Spec.DirectorPoolName
	switch c.Status {
	case metav1.ConditionTrue:
		return found(OK, "DirectorPool %s permits it", pool)
	case metav1.ConditionFalse:
		return e.remedy(failure(c.Reason, "%s", c.Message))
	default:
		return found(Unknown, "no director has reported on the current spec")
	}
}

// remedy completes a failure whose cause is a reason in the VirtualServer's status.
func (e *evidence) remedy(f finding) finding {
	fix := func(remedy, command string, args ...any) finding {
		return f.fix(sectionNotReady, remedy, command, args...)
	}
	switch pool := e.vs.Spec.DirectorPoolName; f.problem.Cause {
	case v1alpha1.ReasonNoDirectorPool:
		return fix("Create that pool, or recreate the VirtualServer for one of these", "kubectl get directorpools.lvs-operator.io")
	case v1alpha1.ReasonAddressNotAllowed, v1alpha1.ReasonRealServerNotAllowed:
		return e.suggestGrant(f)
	case v1alpha1.ReasonAddressReserved, v1alpha1.ReasonAddressInUse:
		return e.changeAddress(f)
	case v1alpha1.ReasonAddressClaimed:
		return f.with("if every address gets this MAC address, a cloud or proxy ARP answers, and no other VIP on this network will work").
			fix(sectionTwoHosts, "Use another VIP, or remove this one from that host", "ip address flush to %s", e.target.VIP)
	case v1alpha1.ReasonGuardDisabled:
		return e.enableGuard(f, sectionNotReady)
	case v1alpha1.ReasonIPVSUnavailable:
		return fix("Load the module on each director's node", "modprobe ip_vs")
	case v1alpha1.ReasonSchedulerUnavailable:
		return fix("Load the module ip_vs_"+string(e.vs.Spec.Scheduler)+" on each director's node, or use another scheduler",
			"%s", e.changeScheduler())
	case v1alpha1.ReasonModuleMissing, v1alpha1.ReasonSourceRangesNotEnforced:
		return fix("Load these modules with modprobe", listMissingModules)
	case v1alpha1.ReasonKernelError:
		return fix("Read the directors' logs", "kubectl -n %s logs -l app.kubernetes.io/component=director --prefix --tail=50", e.state.Operator)
	case v1alpha1.ReasonNotPrepared:
		for i := range e.state.RealServerNodes {
			if node := &e.state.RealServerNodes[i]; node.Status.HandOnProblem != "" {
				return fix(node.Status.HandOnProblem, "kubectl describe realservernodes.lvs-operator.io %s", node.Name)
			}
		}
		return fix("Make sure that an agent runs on each real server's node",
			"kubectl -n %s get pods -l app.kubernetes.io/component=realserver -o wide", e.state.Operator)
	case v1alpha1.ReasonServicePortMismatch:
		return e.correctTargetPort(f)
	case v1alpha1.ReasonNoBGPSession:
		return e.routing().compareWithRouter(f)
	case v1alpha1.ReasonNotAdjacent:
		return e.notAdjacent(f)
	case v1alpha1.ReasonNoGateway:
		return changePool(e.state, f, pool, poolChange{
			section: sectionNAT, action: "Add a free address of the servers' network to", field: "gateways",
		})
	case v1alpha1.ReasonForwardingDisabled:
		return f.fix(sectionNAT, "Run this on each director's node", "%s", enableForwarding(e.pool, &e.port))
	case v1alpha1.ReasonOwnNetworkStack:
		return fix("Reach the pods through their nodes", `%s --type=merge -p '{"spec":{"forwardingMethod":"Node"}}'`, e.kubectl("patch"))
	default:
		return fix("Correct the VirtualServer", "%s", e.kubectl("edit"))
	}
}

// changeAddress edits the Service if that owns the VirtualServer, because the manager would recreate it with the same address.
func (e *evidence) changeAddress(f finding) finding {
	if f.problem.Cause == v1alpha1.ReasonAddressReserved {
		f = f.with("if the address is a VIP that was left on a node, remove it from that node instead")
	}
	if e.vs.Labels[v1alpha1.LabelService] != "" {
		return f.fix(sectionNotReady, "Request another address in the Service's annotation "+v1alpha1.AnnotationAddresses,
			"kubectl -n %s edit service %s", e.vs.Namespace, e.vs.Spec.ServiceName)
	}
	return f.fix(sectionNotReady, "Addresses are immutable, so save the VirtualServer and recreate it with another",
		"%s -o yaml", e.kubectl("get"))
}

// changeScheduler edits the Service if that declares the scheduler, because the manager would revert a patch.
func (e *evidence) changeScheduler() string {
	if slices.Contains(strings.Split(e.vs.Annotations[v1alpha1.AnnotationDeclaredFields], ","), "scheduler") {
		return fmt.Sprintf("kubectl -n %s edit service %s", e.vs.Namespace, e.vs.Spec.ServiceName)
	}
	return e.kubectl("patch") + ` --type=merge -p '{"spec":{"scheduler":"wrr"}}'`
}

func (e *evidence) suggestGrant(f finding) finding {
	change := poolChange{section: sectionNotReady, field: "allow"}
	switch forServer := f.problem.Cause == v1alpha1.ReasonRealServerNotAllowed; {
	case forServer && selectsNodes(e.vs):
		change.action = "If the namespace may use these servers and ports, grant them with the field nodes of"
	case forServer && len(e.vs.Spec.RealServers) == 0:
		change.action = "Add the host to realServers in"
	default:
		grant := grantFor(e.vs)
		change.action = fmt.Sprintf("If the namespace may use these addresses and hosts, add the entry %s to", grant)
		change.patch = fmt.Sprintf(`--type=json -p '[{"op":"add","path":"/spec/allow/-","value":%s}]'`, grant)
	}
	return changePool(e.state, f, e.vs.Spec.DirectorPoolName, change)
}

// grantFor returns the narrowest entry of spec.allow that permits a VirtualServer, as JSON.
func grantFor(vs *v1alpha1.VirtualServer) []byte {
	rule := v1alpha1.AllowRule{NamespaceSelector: metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: vs.Namespace}}}
	for _, address := range vs.Spec.Addresses {
		rule.Addresses = append(rule.Addresses, v1alpha1.AddressRange(address))
	}
	for _, server := range vs.Spec.RealServers {
		rule.RealServers = append(rule.RealServers, v1alpha1.AddressRange(server.Address))
	}
	if sorry := vs.Spec.SorryServer; sorry != nil {
		rule.RealServers = append(rule.RealServers, v1alpha1.AddressRange(sorry.Address))
	}
	text, _ := json.Marshal(rule) // The type has only strings.
	return text
}
