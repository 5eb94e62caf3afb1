package netns

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestDumpRetriesOnlyInterruptedDumps(t *testing.T) {
	results := []error{netlink.ErrDumpInterrupted, nil, unix.EPERM}
	dump := func() ([]int, error) {
		err := results[0]
		results = results[1:]
		return []int{len(results)}, err
	}
	if got, err := Dump(t.Context(), "listing", dump); err != nil || !slices.Equal(got, []int{1}) {
		t.Errorf("Dump() = %v, %v, want the second result", got, err)
	}
	if _, err := Dump(t.Context(), "listing", dump); !errors.Is(err, unix.EPERM) {
		t.Errorf("Dump() = %v, want EPERM", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	_, err := Dump(ctx, "listing", func() ([]int, error) { cancel(); return nil, netlink.ErrDumpInterrupted })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("Dump() = %v, want context.Canceled", err)
	}
}
