package agent

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
)

// podIndex finds the pods that a VirtualServer can select without scanning all pods. Its maps hold
// indexes into pods.
type podIndex struct {
	pods    []plan.Pod
	labeled map[label][]int
	byUID   map[types.UID]int
}

// label is a pod label in one namespace. With an empty key it matches every pod of the namespace.
type label struct{ namespace, key, value string }

func indexPods(pods []plan.Pod) podIndex {
	index := podIndex{pods: pods, labeled: map[label][]int{}, byUID: make(map[types.UID]int, len(pods))}
	for i := range pods {
		namespace := pods[i].Name.Namespace
		index.byUID[pods[i].UID] = i
		index.labeled[label{namespace: namespace}] = append(index.labeled[label{namespace: namespace}], i)
		for key, value := range pods[i].Labels {
			index.labeled[label{namespace, key, value}] = append(index.labeled[label{namespace, key, value}], i)
		}
	}
	return index
}

// candidates returns a superset of the pods that servers select or that are endpoints of their
// Services, in their original order.
func (x podIndex) candidates(servers []v1alpha1.VirtualServer, endpoints map[types.NamespacedName][]endpointslice.Endpoint) []plan.Pod {
	var indexes []int
	for i := range servers {
		vs := &servers[i]
		if selector := vs.Spec.PodSelector; selector != nil {
			fewest := x.labeled[label{namespace: vs.Namespace}]
			for key, value := range selector.MatchLabels {
				if matching := x.labeled[label{vs.Namespace, key, value}]; len(matching) < len(fewest) {
					fewest = matching
				}
			}
			indexes = append(indexes, fewest...)
		}
		for _, endpoint := range endpoints[types.NamespacedName{Namespace: vs.Namespace, Name: vs.Spec.ServiceName}] {
			if at, local := x.byUID[endpoint.Pod]; local {
				indexes = append(indexes, at)
			}
		}
	}
	slices.Sort(indexes)
	indexes = slices.Compact(indexes)
	pods := make([]plan.Pod, len(indexes))
	for i, at := range indexes {
		pods[i] = x.pods[at]
	}
	return pods
}
