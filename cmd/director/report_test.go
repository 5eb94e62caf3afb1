package main

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

func TestStatusListsMissingModules(t *testing.T) {
	module := kmod.Missing{Name: "nft_socket", Feature: "socket lookups"}
	outcome := outcomeOf(director.Status{Facts: kernel.Facts{Missing: []kmod.Missing{module}}})
	outcome.Director = &v1alpha1.Director{}
	want := []v1alpha1.MissingModule{{Name: "nft_socket", Feature: "socket lookups"}}
	if diff := cmp.Diff(want, conditions.Director(outcome).MissingModules); diff != "" {
		t.Errorf("missing modules (-want +got):\n%s", diff)
	}
	for reason, err := range map[string]error{
		v1alpha1.ReasonModuleMissing:           fmt.Errorf("adding a service: %w", module),
		v1alpha1.ReasonSourceRangesNotEnforced: fmt.Errorf("%w: %w", programmer.ErrSourceRangesNotEnforced, module),
	} {
		if got := failureOf(err); got.Reason != reason || got.Message != err.Error() {
			t.Errorf("failureOf(%v) = %+v, want the reason %s", err, got, reason)
		}
	}
}
