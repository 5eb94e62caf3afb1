package kerneltest

import (
	"context"
	"testing"
)

// SetRescheduling implements Kernel.
func (f *Fake) SetRescheduling(ctx context.Context, enabled bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reschedules = enabled
	return ctx.Err()
}

// Reschedules returns the last argument of SetRescheduling.
func (f *Fake) Reschedules() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reschedules
}

// SetRescheduling implements Kernel, without faults.
func (f *Faulty) SetRescheduling(ctx context.Context, enabled bool) error {
	return f.Kernel.SetRescheduling(ctx, enabled)
}

func setsReschedulingTwice(t *testing.T, s *subject) {
	s.prepare(t)
	for _, enabled := range []bool{false, true, true, false, false} {
		if err := s.SetRescheduling(t.Context(), enabled); err != nil {
			t.Errorf("SetRescheduling(%t) = %v", enabled, err)
		}
	}
}
