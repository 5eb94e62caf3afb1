package metallb

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// selectors is a list of valid label selectors, of which any may match.
type selectors []metav1.LabelSelector

func (s *selectors) UnmarshalJSON(data []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode((*[]metav1.LabelSelector)(s)); err != nil {
		return err
	}
	for i := range *s {
		if _, err := metav1.LabelSelectorAsSelector(&(*s)[i]); err != nil {
			return fmt.Errorf("selector %d has an invalid label or operator", i+1)
		}
	}
	return nil
}

func (s selectors) match(set labels.Set) bool {
	return slices.ContainsFunc(s, func(selector metav1.LabelSelector) bool {
		matcher, err := metav1.LabelSelectorAsSelector(&selector)
		return err == nil && matcher.Matches(set)
	})
}

// merged returns an equivalent list that is not empty. Selectors for values of one label become one.
func (s selectors) merged() selectors {
	if len(s) == 0 {
		return selectors{{}}
	}
	in := metav1.LabelSelectorRequirement{Operator: metav1.LabelSelectorOpIn}
	for in.Key = range s[0].MatchLabels {
		break
	}
	for _, selector := range s {
		value, found := selector.MatchLabels[in.Key]
		if len(s) == 1 || !found || len(selector.MatchLabels)+len(selector.MatchExpressions) > 1 {
			return s
		}
		in.Values = append(in.Values, value)
	}
	return selectors{{MatchExpressions: []metav1.LabelSelectorRequirement{in}}}
}
