package election

import (
	"testing"
	"time"
)

func TestContactRecoversOnlyFromLongOutage(t *testing.T) {
	for answered, want := range map[int]time.Time{999: {}, 1000: at(1000)} {
		var c APIContact
		c.recordAnswer(at(0), time.Second)
		c.recordFailure(at(500), duration)
		c.recordAnswer(at(answered), time.Second)
		if !c.RecoveredAt.Equal(want) {
			t.Errorf("after an outage of %d ms RecoveredAt = %s, want %s", answered, c.RecoveredAt, want)
		}
	}
}

func TestContactFailureCoversOlderTimeouts(t *testing.T) {
	var c APIContact
	c.setLeaseDuration(at(0), time.Minute, duration)
	c.recordFailure(at(1000), duration)
	// A request from before the change times out after 20 s, and its retry within 3 s.
	if !c.failing(at(22_999), duration) || c.failing(at(23_000), duration) {
		t.Errorf("failing until %s, want 23 s after the change", c.failingUntil(duration))
	}
}
