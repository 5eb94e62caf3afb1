package balancing

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	strictjson "sigs.k8s.io/json"

	"github.com/lvs-operator/lvs-operator/controllers/service/annotation"
)

// MaxBytes limits the annotation, which the manager caches for each Service.
const MaxBytes = 8 << 10

// The fields of a VirtualServer's spec that a Service can declare.
const (
	fieldScheduler        = "scheduler"
	fieldSchedulerFlags   = "schedulerFlags"
	fieldHealthChecks     = "healthChecks"
	fieldPassiveDetection = "passiveDetection"
	fieldQuorum           = "quorum"
	fieldDrain            = "drain"
	fieldSlowStart        = "slowStart"
	fieldConnectionLimit  = "connectionLimit"
	fieldDeniedSources    = "deniedSources"
	fieldFlowCache        = "flowCache"
	fieldWhenAllFail      = "whenAllFail"
	fieldOnFailure        = "onFailure"
	fieldOnNodeFailure    = "onNodeFailure"
)

// allFields is also the order in which salvage keeps fields that conflict.
var allFields = []string{
	fieldScheduler, fieldSchedulerFlags, fieldHealthChecks, fieldPassiveDetection, fieldQuorum, fieldDrain, fieldSlowStart,
	fieldConnectionLimit, fieldDeniedSources, fieldFlowCache, fieldWhenAllFail, fieldOnFailure, fieldOnNodeFailure,
}

// settings maps fields to their JSON values. The values stay untyped until the API server has validated
// them, because the Go types would turn an invalid 0 or "" into the default.
type settings map[string]any

func (s settings) has(field string) bool { return s[field] != nil }

// fields returns the declared fields in the order of allFields.
func (s settings) fields() []string {
	return slices.DeleteFunc(slices.Clone(allFields), func(field string) bool { return !s.has(field) })
}

// decode reads YAML or JSON as kubectl does.
func decode(text string) (settings, error) {
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("it is longer than %d bytes", MaxBytes)
	}
	if strings.TrimSpace(text) == "" {
		return settings{}, nil
	}
	data, err := annotation.ToJSON(text)
	if err != nil {
		return nil, err
	}
	var values map[string]any
	duplicates, err := strictjson.UnmarshalStrict(data, &values)
	if err != nil {
		return nil, errors.New(`it must be a YAML or JSON object, such as "scheduler: mh"`)
	}
	if len(duplicates) > 0 {
		return nil, duplicates[0]
	}
	return values, nil
}

// parse decodes the annotation, and checks the top-level keys and the denied sources. A null value declares nothing.
func parse(text string) (settings, error) {
	s, err := decode(text)
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(s)) {
		if !slices.Contains(allFields, key) {
			return nil, fmt.Errorf("a Service cannot declare the field %.64q, only %s", key, strings.Join(allFields, ", "))
		}
	}
	maps.DeleteFunc(s, func(_ string, value any) bool { return value == nil })
	if _, isObject := s[fieldHealthChecks].(map[string]any); isObject { // The API server would report its keys as unknown.
		return nil, errors.New("healthChecks must be a list")
	}
	if s.has(fieldSchedulerFlags) && !s.has(fieldScheduler) {
		return nil, errors.New("schedulerFlags requires scheduler")
	}
	if s.has(fieldDeniedSources) {
		if s[fieldDeniedSources], err = deniedIn(s); err != nil {
			return nil, err
		}
	}
	return s, nil
}
