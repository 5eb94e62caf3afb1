package plan

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/adminstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// addEndpoints adds the endpoints of the Service. It skips pods that podSelector also selects: for
// them the pod's own readiness counts, and the Service's ports do not apply.
func (r *resolver) addEndpoints(vs *parsed.VirtualServer, add func(*candidate)) {
	if vs.Selection.Service == "" {
		return
	}
	for e := range endpointslice.Merge(r.serviceEndpoints(vs)) {
		if !r.ofFamily(e.Addr) {
			continue
		}
		var next *candidate
		switch pod, isPod := r.pods.podOf(&e.Endpoint, vs.Name.Namespace); {
		case isPod && vs.Selection.Selects(pod.Labels):
			continue
		case isPod:
			next = r.podCandidate(e.Addr, pod, vs, e.AllPorts)
		default:
			next = r.hostCandidate(&e.Endpoint, vs)
		}
		// With publishNotReadyAddresses an endpoint is ready although it is not serving.
		next.ports, next.serving = e.AllPorts, e.Serving || e.Ready
		next.keepsOpen = vs.ForService() && !refusesAtZero(vs.Service)
		if e.Terminating && next.terminating == "" {
			next.terminating = EndpointTerminating
		}
		// A terminating endpoint is never ready. Its readiness is in the condition serving.
		if !e.Ready && (!e.Terminating || !e.Serving) {
			next.unready, next.quiesced = EndpointNotReady, false
		}
		add(next)
	}
}

// keepLastPods keeps terminating pods in service while they are still serving and no other server
// can take new connections, as kube-proxy does (KEP-1669). In a rolling update the old pod is
// deleted as soon as the new one is ready, which can be before the new pod's agent reports it.
func keepLastPods(vs *parsed.VirtualServer, candidates []*candidate) {
	if vs.Policy.Sorry.IsValid() || slices.ContainsFunc(candidates, func(c *candidate) bool { return c.rank() == nodeplan.Serving }) {
		return
	}
	for _, c := range candidates {
		if c.serving && c.keepsConnections() {
			c.terminating, c.unready = "", ""
		}
	}
}

// serviceEndpoints returns the endpoints of the VirtualServer's Service, if it has one.
func (r *resolver) serviceEndpoints(vs *parsed.VirtualServer) []endpointslice.Endpoint {
	if vs.Selection.Service == "" {
		return nil
	}
	return r.snapshot.Endpoints[types.NamespacedName{Namespace: vs.Name.Namespace, Name: vs.Selection.Service}]
}

// proxyHasEndpoint reports whether the cluster's proxy has an endpoint of the VIP's family.
func (r *resolver) proxyHasEndpoint(vs *parsed.VirtualServer) bool {
	return slices.ContainsFunc(r.serviceEndpoints(vs), func(e endpointslice.Endpoint) bool { return r.ofFamily(e.Addr) && e.Usable() })
}

// podOf returns the pod that an endpoint refers to, provided that the pod is in the namespace and
// has the endpoint's address. Any user who can write EndpointSlices can forge the reference.
func (i *podIndex) podOf(e *endpointslice.Endpoint, namespace string) (*Pod, bool) {
	pod, known := i.byUID[e.Pod]
	if !known || pod.Name.Namespace != namespace || !slices.Contains(pod.Addresses, e.Addr) {
		return nil, false
	}
	return pod, true
}

// hostCandidate returns the candidate for an endpoint without a known pod. It is validated like a
// real server in the spec, but a failure excludes only the endpoint: a Service's endpoints must not
// be able to get a VirtualServer rejected.
//
// An endpoint that refers to an unknown pod is always excluded. The pod may be deleted or not
// cached yet, and is not known to have the VIP.
func (r *resolver) hostCandidate(e *endpointslice.Endpoint, vs *parsed.VirtualServer) *candidate {
	next := &candidate{
		addr:   e.Addr,
		source: fromEndpoint,
		uid:    e.Pod,
		weight: parsed.DefaultWeight,
		admin:  adminstate.New(),
		method: vs.HostMethod,
	}
	next.unready, next.quiesced = r.unreadyDirector(e.Addr)
	next.admin.AddDrained(e.Addr, &vs.Drained)
	switch {
	case e.Pod != "":
		next.excluded = admission.Deny(v1alpha1.ReasonPodNotUsable, "endpoint %s refers to a pod, but no such pod with that address is running in the namespace", e.Addr)
	case e.Addr == vs.Policy.Sorry:
		next.excluded = admission.Deny(v1alpha1.ReasonRealServerNotAllowed, "endpoint %s is also the sorry server", e.Addr)
	default:
		next.excluded = r.admitter.CheckRealServer("endpoint", e.Addr, vs)
	}
	if next.excluded == nil {
		next.excluded = r.checkReachable(e.Addr, next.method)
	}
	return next
}
