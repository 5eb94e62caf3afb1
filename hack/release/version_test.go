package main

import (
	"testing"

	source "github.com/lvs-operator/lvs-operator/internal/platform/version"
)

func TestOnlyTheSourcesVersionIsReleased(t *testing.T) {
	const own = "v" + source.Source
	for version, want := range map[string]bool{
		own: true, own + "-rc.1": true, "": false, "v0.9.0": false, source.Source: false, own + "0": false, own + "+dev": false,
	} {
		if err := checkVersion(version); (err == nil) != want {
			t.Errorf("%q: got %v, want accepted: %t", version, err, want)
		}
	}
}
