package plan

import (
	"net/netip"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/adminstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

type podIndex struct {
	byUID       map[types.UID]*Pod
	byNamespace map[string][]*Pod
}

// indexPods skips finished pods, whose addresses may have been reused.
func indexPods(all []Pod) podIndex {
	index := podIndex{byUID: make(map[types.UID]*Pod, len(all)), byNamespace: map[string][]*Pod{}}
	for i := range all {
		pod := &all[i]
		if pod.Finished || pod.UID == "" {
			continue
		}
		index.byUID[pod.UID] = pod
		index.byNamespace[pod.Name.Namespace] = append(index.byNamespace[pod.Name.Namespace], pod)
	}
	return index
}

// addSelected adds the pods that the podSelector selects.
func (r *resolver) addSelected(vs *parsed.VirtualServer, add func(*candidate)) {
	if vs.Selection.Selector == nil {
		return
	}
	for _, pod := range r.pods.byNamespace[vs.Name.Namespace] {
		if !vs.Selection.Selects(pod.Labels) {
			continue
		}
		for _, addr := range pod.Addresses {
			if !r.ofFamily(addr) {
				continue
			}
			next := r.podCandidate(addr, pod, vs, nil)
			next.anyPort = true
			if !pod.Ready {
				next.unready, next.quiesced = PodNotReady, false
			}
			add(next)
		}
	}
}

// podCandidate returns the candidate for one address of a pod. ports are those of its
// EndpointSlices, if any.
func (r *resolver) podCandidate(addr netip.Addr, pod *Pod, vs *parsed.VirtualServer, ports [][]endpointslice.Port) *candidate {
	next := &candidate{
		addr:   addr,
		source: fromPod,
		pod:    pod,
		uid:    pod.UID,
		admin:  adminstate.New(),
		method: r.snapshot.methodForPod(vs, pod, addr, ports),
	}
	if vs.HostMethod.HostsOnly {
		next.method = vs.HostMethod // CheckPod excludes the pod, and its node must not forward to it.
	}
	if !next.method.ViaNode {
		next.unready, next.quiesced = r.unreadyDirector(addr)
	}
	if pod.Terminating {
		next.terminating = PodTerminating
	}
	invalid := next.readAnnotations(pod)
	if annotation, found := r.snapshot.NodeObjects.States[pod.Node]; found {
		next.admin.AddNode(pod.Node, annotation)
	}
	next.admin.AddDrained(addr, &vs.Drained)
	next.excluded = r.admitter.CheckPod(addr, pod.placement(), vs, next.method)
	if next.excluded == nil && addr == vs.Policy.Sorry {
		next.excluded = admission.Deny(v1alpha1.ReasonPodNotUsable, "pod address %s is also the sorry server", addr)
	}
	if next.excluded == nil {
		next.excluded = r.checkReachable(addr, next.method)
		if next.excluded != nil && next.excluded.Reason == v1alpha1.ReasonNotAdjacent {
			next.excluded.Message += adjacencyHint(vs)
		}
	}
	if next.excluded == nil {
		next.excluded = invalid
	}
	// The status shows only the first reason for an exclusion. Waiting for the agent is routine, and must not hide
	// a fault that the user has to fix, so the agent's reports are checked last.
	if next.excluded == nil && next.method.KeepsVIP {
		next.excluded = r.checkPrepared(addr, pod)
	}
	if next.excluded == nil && next.method.ViaNode {
		next.excluded = r.reachNode(next, vs)
		if next.method.Kernel == netstate.TUN {
			r.addReplyLink(addr)
		}
	}
	return next
}

// readAnnotations applies the pod's weight and state annotations. An invalid value excludes the
// pod: one server less, reported in the status, is safer than a guessed weight or traffic to a pod
// that the user meant to drain.
func (c *candidate) readAnnotations(pod *Pod) *admission.Denial {
	c.weight = parsed.DefaultWeight
	if text, ok := pod.Annotations[v1alpha1.AnnotationWeight]; ok {
		weight, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return admission.Deny(v1alpha1.ReasonPodNotUsable, "annotation %s on pod %s is %.40q; it must be a number from 0 to 65535",
				v1alpha1.AnnotationWeight, pod.Name.Name, text)
		}
		c.weight = uint32(weight)
	}
	if text, ok := pod.Annotations[v1alpha1.AnnotationState]; ok {
		state := v1alpha1.RealServerState(text)
		if !parsed.IsState(state) {
			return admission.Deny(v1alpha1.ReasonPodNotUsable, "annotation %s on pod %s is %.40q; it must be Enabled, Drained or Disabled",
				v1alpha1.AnnotationState, pod.Name.Name, text)
		}
		c.admin.Add(state, "an annotation on the pod")
	}
	return nil
}

// checkPrepared excludes a pod until its agent has configured the VIP. Without the VIP the pod
// would drop packets, and without the ARP sysctls it would answer ARP for the VIP. A pod in a
// director's host network needs no preparation.
func (r *resolver) checkPrepared(addr netip.Addr, pod *Pod) *admission.Denial {
	if r.admitter.DirectorOf(addr, pod.placement()) != "" {
		return nil
	}
	vip := r.snapshot.Key.Addr
	preparation, found := r.snapshot.Prepared[pod.UID]
	switch {
	case !found:
		return admission.Deny(v1alpha1.ReasonNotPrepared, "the agent on node %s has not reported this pod; check that the agent is running", pod.Node)
	case preparation.Reason == v1alpha1.ReasonOwnNetworkStack:
		return admission.Deny(v1alpha1.ReasonOwnNetworkStack, "the container runtime gives pod %s its own network stack, where a VIP cannot be configured; use forwardingMethod Node", pod.Name.Name)
	case !slices.Contains(preparation.PodAddresses, addr):
		return admission.Deny(v1alpha1.ReasonNotPrepared, "the agent on node %s has not prepared the network namespace of %s yet", pod.Node, addr)
	case !slices.Contains(preparation.VIPs, vip):
		return admission.Deny(v1alpha1.ReasonNotPrepared, "the agent on node %s has not added %s to the pod yet", pod.Node, vip)
	default:
		return nil
	}
}

func (p *Pod) placement() admission.Pod {
	return admission.Pod{Name: p.Name.Name, Node: p.Node, HostNetwork: p.HostNetwork}
}
