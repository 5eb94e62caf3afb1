package election

import (
	"testing"
	"time"
)

func TestRenewalWriteTimeout(t *testing.T) {
	for name, tc := range map[string]struct {
		now           int
		setting, want time.Duration
	}{
		"unchanged setting":                {1000, duration, time.Second},
		"longer setting":                   {1000, time.Minute, time.Second},
		"longer setting, near the expiry":  {2500, time.Minute, 300 * time.Millisecond},
		"longer setting, after the expiry": {2800, time.Minute, 20 * time.Second},
	} {
		r := Renewal{SentAt: at(0), Duration: duration}
		if got := r.writeTimeout(at(tc.now), tc.setting); got != tc.want {
			t.Errorf("%s: writeTimeout() = %s, want %s", name, got, tc.want)
		}
	}
}

func TestRenewalAttemptOnlyShortensLease(t *testing.T) {
	for setting, want := range map[time.Duration]time.Time{2 * time.Second: at(2350), time.Minute: at(2850)} {
		r := Renewal{SentAt: at(0), Duration: duration}
		r.recordAttempt(at(500), setting)
		if got := r.expiry(setting); !got.Equal(want) {
			t.Errorf("after an attempt with %s expiry() = %s, want %s", setting, got, want)
		}
	}
}
