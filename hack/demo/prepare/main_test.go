package main

import (
	"strings"
	"testing"
)

func TestAnUnsuitableMachineIsRefusedBeforeThePreparation(t *testing.T) {
	// Of all requirements, a test can most easily take away apt-get.
	t.Setenv("PATH", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("KUBEBUILDER_ASSETS", t.TempDir())
	err := run(t.Context(), []string{"/bin/true"})
	if want := "the demo cannot run here"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}
