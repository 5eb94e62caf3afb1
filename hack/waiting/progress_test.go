package waiting

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhileProgressing(t *testing.T) {
	// Each letter is the state during one minute.
	for states, want := range map[string]error{"abcdef": nil, "abbbbb": context.DeadlineExceeded, "ababab": context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var out strings.Builder
			err := WhileProgressing(t.Context(), &out, 90*time.Second, "pods", func() (string, bool, error) {
				minute := int(time.Since(began).Minutes())
				return states[minute : minute+1], minute == len(states)-1, nil
			})
			if !errors.Is(err, want) || strings.Count(out.String(), "waiting for pods: b\n") != 1 {
				t.Errorf("%s: got %v, want %v and one line for b:\n%s", states, err, want, &out)
			}
		})
	}
}
