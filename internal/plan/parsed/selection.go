package parsed

import (
	"errors"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Selection identifies the real servers that the spec does not list by address.
type Selection struct {
	// Selector is nil without a podSelector.
	Selector labels.Selector
	// Service is the serviceName, if any.
	Service string
	// Nodes is nil without a nodeSelector.
	Nodes labels.Selector
}

func readSelection(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) (err error) {
	vs.Selection, err = SelectionOf(spec)
	if err != nil || spec.NodeSelector == nil {
		return err
	}
	hasOthers := spec.PodSelector != nil || spec.ServiceName != "" || len(spec.RealServers) > 0
	if hasOthers || vs.Method != "" && vs.Method != v1alpha1.ForwardingMethodNode {
		return errors.New("nodeSelector cannot be combined with other real servers, or with a forwardingMethod other than Node")
	}
	vs.Method = v1alpha1.ForwardingMethodNode
	if vs.Selection.Nodes, err = metav1.LabelSelectorAsSelector(spec.NodeSelector); err != nil {
		return fmt.Errorf("nodeSelector: %w", err)
	}
	return nil
}

// SelectionOf parses the selection of a spec. If the podSelector is invalid, it returns the Service
// name together with the error.
func SelectionOf(spec *v1alpha1.VirtualServerSpec) (Selection, error) {
	selected := Selection{Service: spec.ServiceName}
	if spec.PodSelector == nil {
		return selected, nil
	}
	selector, err := metav1.LabelSelectorAsSelector(spec.PodSelector)
	if err != nil {
		return selected, fmt.Errorf("podSelector: %w", err)
	}
	selected.Selector = selector
	return selected, nil
}

// Selects reports whether the podSelector matches the labels. The caller checks the namespace.
func (s *Selection) Selects(podLabels map[string]string) bool {
	return s.Selector != nil && s.Selector.Matches(labels.Set(podLabels))
}
