package annotation

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	strictjson "sigs.k8s.io/json"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
)

// maxItems is the API's limit for each list and selector of an Egress.
const maxItems = 64

// Egress returns the spec.egress of a Service's VirtualServers, or nil. The API server accepts every result.
//
// With a mistake in the annotation, it returns the error and keeps the settings of previous: a typo must not change
// the address that firewalls see.
func Egress(service *corev1.Service, previous *v1alpha1.Egress) (*v1alpha1.Egress, error) {
	settings, err := parseEgress(service.Annotations[v1alpha1.AnnotationEgress])
	if err != nil {
		settings = previous.DeepCopy()
		err = fmt.Errorf("the annotation %s is invalid, so egress is unchanged: %.300s", v1alpha1.AnnotationEgress, err.Error())
	}
	if settings == nil {
		return nil, err
	}
	if labels := len(service.Spec.Selector); labels == 0 || labels > maxItems {
		return nil, fmt.Errorf("the annotation %s requires a selector with 1 to %d labels", v1alpha1.AnnotationEgress, maxItems)
	}
	settings.PodSelector = &metav1.LabelSelector{MatchLabels: maps.Clone(service.Spec.Selector)}
	return settings, err
}

func parseEgress(text string) (*v1alpha1.Egress, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	data, err := ToJSON(text)
	if err != nil {
		return nil, err
	}
	settings := &v1alpha1.Egress{}
	switch value := strings.TrimSpace(string(data)); {
	case value == "false":
		return nil, nil
	case value == "true":
		return settings, nil
	case !strings.HasPrefix(value, "{"):
		return nil, errors.New(`it must be "true", "false", or an object such as "destinations: [192.0.2.0/24]"`)
	}
	unknown, err := strictjson.UnmarshalStrict(data, settings)
	switch {
	case err != nil:
		return nil, errors.New("destinations and except must be lists of addresses, and portsPerNode must be a number")
	case len(unknown) > 0:
		return nil, fmt.Errorf("%w; the fields are destinations, except and portsPerNode", unknown[0])
	case settings.PodSelector != nil:
		return nil, errors.New("it cannot have a podSelector, because the Service's selector applies")
	case settings.Destinations != nil && len(settings.Destinations) == 0:
		return nil, errors.New("destinations is empty; omit it for all servers")
	case len(settings.Destinations) > maxItems || len(settings.Except) > maxItems:
		return nil, fmt.Errorf("destinations and except can have %d entries each", maxItems)
	}
	canonicalize(settings.Destinations)
	canonicalize(settings.Except)
	return settings, egress.Validate(settings)
}

// canonicalize rewrites CIDRs in the only spelling that the API server accepts.
func canonicalize(ranges []v1alpha1.AddressRange) {
	for i, text := range ranges {
		if network, err := netip.ParsePrefix(string(text)); err == nil {
			ranges[i] = v1alpha1.AddressRange(network.String())
		}
	}
}
