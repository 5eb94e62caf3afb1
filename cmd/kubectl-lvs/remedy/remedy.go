// Package remedy words the advice of why, why --trace and check. A Remedy says what must change. Site.Render decides
// where the user changes it, because the manager reverts some edits of a Service's VirtualServer, an upgrade
// reverts those of the chart's objects, and Talos has no shell.
//
// reasons.go has a Remedy for each failing reason of the API. fields.go, chart.go and nodes.go have the actions.
package remedy

import (
	"fmt"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

// Remedy is advice that does not depend on who owns an object, or on how the operator was installed.
type Remedy struct {
	Section Section
	// Text has no final period, because the Action can continue it.
	Text   string
	Action Action
}

// Action is the step that a Remedy's command performs.
type Action interface {
	render(s *Site, text string) (sentence, command string)
}

// Site is what is known about the object and the installation to which a Remedy applies.
type Site struct {
	State *cluster.State
	// VirtualServer has only Namespace, Spec.ServiceName and LabelService if a Service has none yet. See ForService.
	VirtualServer *v1alpha1.VirtualServer
	VIP           netip.Addr
	// Talos is the Node of a director that runs Talos, or nil. See FindTalos.
	Talos *corev1.Node
	// InsteadOfDrain is the command that replaces a Drain of the only server, which kubectl lvs drain refuses.
	// It is "" if the port has another server.
	InsteadOfDrain string
}

// ForService returns the Site of a Service that may have no VirtualServer. Remedies can then change any pool.
func ForService(state *cluster.State, namespace, name string) *Site {
	vs := &v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{ServiceName: name}}
	vs.Namespace = namespace
	vs.Labels = map[string]string{v1alpha1.LabelService: name}
	return &Site{State: state, VirtualServer: vs}
}

// Render returns a sentence without its period, and the command that it introduces.
func (s *Site) Render(r Remedy) (sentence, command string) { return r.Action.render(s, r.Text) }

// Run is a command that is the same at every site. It must not edit a VirtualServer or a DirectorPool.
type Run string

// Runf formats a Run. The arguments must be addresses, numbers or validated object names.
func Runf(format string, args ...any) Run { return Run(fmt.Sprintf(format, args...)) }

func (r Run) render(_ *Site, text string) (sentence, command string) { return text, string(r) }

// Drain takes a server out of service until it is repaired. It names a Node, or else a Server of the VirtualServer.
type Drain struct {
	Node   string
	Server netip.Addr
}

func (d Drain) render(s *Site, text string) (sentence, command string) {
	switch vs := s.VirtualServer; {
	case s.InsteadOfDrain != "":
		return text + ". Then test again", s.InsteadOfDrain
	case d.Node != "":
		return text + ". Until then, drain the node", "kubectl lvs drain node/" + d.Node
	default:
		return text + ". Until then, drain it", fmt.Sprintf("kubectl lvs drain -n %s --virtualserver %s %s", vs.Namespace, vs.Name, d.Server)
	}
}

// OrProxy offers kube-proxy before an Action that repairs a tunnel, an anti-spoofing filter or the return path.
// kube-proxy uses the pod network and the nodes' own addresses, so it depends on none of them.
type OrProxy struct{ Action }

func (o OrProxy) render(s *Site, text string) (sentence, command string) {
	sentence, command = o.Action.render(s, text)
	if offer := s.ProxyOffer(); offer != "" {
		sentence = offer + ". Otherwise, " + strings.ToLower(sentence[:1]) + sentence[1:]
	}
	return sentence, command
}

// ProxyOffer returns a sentence, without its period, that offers kube-proxy in place of the directors' forwarding.
// It returns "" unless the directors forward for a Service of type LoadBalancer.
func (s *Site) ProxyOffer() string {
	if !s.isOfService() || s.VirtualServer.Spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy {
		return ""
	}
	// With the policy Local, kube-proxy would use only the pods on the active director.
	offer := "If you cannot change the network, let kube-proxy forward, which hides clients' addresses from the pods: " +
		"give this Service the annotation " + v1alpha1.AnnotationForwardingMethod + ": ClusterProxy and externalTrafficPolicy Cluster"
	if manager := s.State.Pod(cluster.Manager, ""); manager != nil && cluster.ProxyAllServices.IsIn(&manager.Spec) {
		return offer
	}
	return offer + ", or for all Services, " + cluster.ProxyAllServices.Advice(s.State.Installer)
}
