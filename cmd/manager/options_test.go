package main

import (
	"slices"
	"testing"
)

func TestExtraClasses(t *testing.T) {
	o, err := parse([]string{"--extra-classes=metallb,io.cilium/l2-announcer"})
	if want := []string{"metallb", "io.cilium/l2-announcer"}; err != nil || !slices.Equal(o.extraClasses, want) {
		t.Errorf("got %v and error %v, want %v", o.extraClasses, err, want)
	}
	if _, err := parse([]string{"--extra-classes=two words"}); err == nil {
		t.Error("an invalid class was accepted")
	}
}
