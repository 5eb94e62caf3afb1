package service

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
)

// reasonTooLong means that the Service exceeds a size limit. The limits follow below.
//   - Service AddressReady (False)
const reasonTooLong = "TooLong"

// The limits of a Service. Those of ports, ranges and the key are also those of the API types.
const (
	maxPorts    = 1024
	maxShareKey = 253
	// maxRanges limits the distinct source ranges of an address family, and maxRangeEntries the list as written.
	maxRanges, maxRangeEntries = 256, 4096
	maxRangesTimesPorts        = 16384
	// maxRequested limits the entries of a list of requested addresses.
	maxRequested = 1024
	// maxRecordBytes exceeds every annotation of assigned addresses that the manager writes.
	maxRecordBytes = 256
	// maxTextBytes limits the free text that the cache holds for a Service, as counted by textSize.
	maxTextBytes = 32 << 10
	// entryBytes is what textSize adds for each entry of a list or map, which takes memory even if it is empty.
	entryBytes = 32
)

// oversize describes the size limit that a Service exceeds, or returns "".
func oversize(service *corev1.Service) string {
	if isStub(service) {
		return service.Annotations[stubMarker]
	}
	if ports := len(service.Spec.Ports); ports > maxPorts {
		return fmt.Sprintf("it has %d ports, and the limit is %d", ports, maxPorts)
	}
	if size := textSize(service); size > maxTextBytes {
		return fmt.Sprintf("its load balancer annotations, labels, selector and source ranges take %d bytes, and the limit is %d", size, maxTextBytes)
	}
	commas := strings.Count(service.Spec.LoadBalancerIP, ",")
	for name, value := range service.Annotations {
		if name == v1alpha1.AnnotationAddresses || slices.Contains(dialects[dialectOf(name)].addresses, name) {
			commas = max(commas, strings.Count(value, ","))
		}
	}
	if commas >= maxRequested {
		return fmt.Sprintf("it requests %d addresses, and the limit is %d", commas+1, maxRequested)
	}
	return ""
}

// textSize returns the size of the parts of a Service that the manager reads and the API server hardly limits.
// The balancing has its own limit, so that a mistake in it cannot freeze the Service.
func textSize(service *corev1.Service) int {
	size := len(service.Spec.LoadBalancerIP)
	for name, value := range service.Annotations {
		if isRelevant(name) && !balancing.IsAnnotation(name) {
			size += entryBytes + len(name) + len(value)
		}
	}
	for _, set := range []map[string]string{service.Labels, service.Spec.Selector} {
		for name, value := range set {
			size += entryBytes + len(name) + len(value)
		}
	}
	for _, text := range service.Spec.LoadBalancerSourceRanges {
		size += entryBytes + len(text)
	}
	return size
}
