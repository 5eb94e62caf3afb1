//go:build envtest

package crd

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// rule is a validation rule with examples that it accepts and rejects. Each example is a merge
// patch for the kind's minimal object. An example "A => B" updates an object from A to B.
type rule struct {
	// at is the rule's path in the schema, with [] for any list element.
	at string
	// message is the validation message, or a part of it.
	message string
	accepts []string
	rejects []string
}

// rules returns the test cases for all CEL rules.
func rules() []rule {
	return slices.Concat(virtualServerRules(), workloadRules(), policyRules(), healthCheckRules(), probeRules(),
		directorPoolRules(), directorRules(), realServerNodeRules(), serviceRules(), forwardingRules(), bgpRules(), bgpRangeRules(), nodeRules())
}

func TestRules(t *testing.T) {
	for _, rule := range slices.Concat(rules(), bounds()) {
		t.Run(rule.at+"/"+rule.message, func(t *testing.T) {
			if len(rule.accepts) == 0 || len(rule.rejects) == 0 {
				t.Fatal("a rule needs both an accepted and a rejected example")
			}
			for _, change := range rule.accepts {
				if err := attempt(t, rule.at, change); err != nil {
					t.Errorf("%s: rejected, want accepted: %v", change, err)
				}
			}
			for _, change := range rule.rejects {
				if err := attempt(t, rule.at, change); !rejectedBy(rule, err) {
					t.Errorf("%s: got %v, want a rejection at %s: %s", change, err, rule.at, rule.message)
				}
			}
		})
	}
}

// TestEveryRuleIsTested compares rules with the CEL rules in the CRDs.
func TestEveryRuleIsTested(t *testing.T) {
	tested := map[string]bool{}
	for _, rule := range rules() {
		tested[rule.at+": "+rule.message] = true
	}
	declared := map[string]bool{}
	for kind, schema := range schemas(t) {
		walk(kind, schema, func(path string, schema apiextensionsv1.JSONSchemaProps) {
			for _, rule := range schema.XValidations {
				declared[path+": "+rule.Message] = true
			}
		})
	}
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		if !tested[name] {
			t.Errorf("not tested: %s", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tested)) {
		if !declared[name] {
			t.Errorf("tested, but not in any CRD: %s", name)
		}
	}
}

// attempt creates or updates an object in a dry run. The first element of at is the kind. For an
// update, the original object is stored temporarily.
func attempt(t *testing.T, at, change string) error {
	t.Helper()
	kind, _, _ := strings.Cut(at, ".")
	before, after, isUpdate := strings.Cut(change, "=>")
	if !isUpdate {
		return server.Client.Create(t.Context(), object(t, kind, change), client.DryRunAll)
	}

	stored := object(t, kind, before)
	if err := server.Client.Create(t.Context(), stored); err != nil {
		t.Fatalf("creating the original object: %v", err)
	}
	defer func() {
		if err := server.Client.Delete(t.Context(), stored); err != nil {
			t.Errorf("deleting the original object: %v", err)
		}
	}()
	changed := object(t, kind, after)
	changed.SetResourceVersion(stored.GetResourceVersion())
	return server.Client.Update(t.Context(), changed, client.DryRunAll)
}

// rejectedBy reports whether err is a validation error with the rule's path and message.
func rejectedBy(rule rule, err error) bool {
	var status apierrors.APIStatus
	if !errors.As(err, &status) || status.Status().Details == nil {
		return false
	}
	_, field, _ := strings.Cut(rule.at, ".")
	for _, cause := range status.Status().Details.Causes {
		place := regexp.MustCompile(`\[[^]]*\]`).ReplaceAllString(cause.Field, "[]")
		place = strings.TrimSuffix(place, "<nil>") // The API server's path for the object itself.
		if place == field && strings.Contains(cause.Message, rule.message) {
			return true
		}
	}
	return false
}

// patches returns one merge patch for each value.
func patches(format string, values ...string) []string {
	var all []string
	for _, value := range values {
		all = append(all, fmt.Sprintf(format, value))
	}
	return all
}

func TestReorderingAddressesIsNotAChange(t *testing.T) {
	err := attempt(t, "VirtualServer.spec",
		`{spec: {addresses: [192.168.11.200, 192.168.11.201]}} => {spec: {addresses: [192.168.11.201, 192.168.11.200]}}`)
	if err != nil {
		t.Error(err)
	}
}

// TestUnknownFieldsAreRejected checks that unsupported fields fail strict validation, which kubectl
// uses by default.
func TestUnknownFieldsAreRejected(t *testing.T) {
	for _, patch := range []string{
		`{spec: {sorryServer: {address: 192.168.11.150, weight: 2}}}`,
		`{spec: {podSelector: {matchFields: []}}}`,
		`{spec: {ports: [{port: 80, lastPort: 8080}]}}`,
		`{spec: {realServers: [{address: 192.168.11.135, upperThreshold: 1}]}}`,
		`{spec: {healthChecks: [{type: TCP, http2: {}}]}}`,
	} {
		obj := object(t, "VirtualServer", patch)
		strict := client.WithFieldValidation(server.Client, "Strict")
		if err := strict.Create(t.Context(), obj, client.DryRunAll); !apierrors.IsBadRequest(err) || !strings.Contains(err.Error(), "unknown field") {
			t.Errorf("%s: got %v, want an unknown field", patch, err)
		}
	}
}
