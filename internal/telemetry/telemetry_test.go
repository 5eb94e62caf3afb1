package telemetry

import "testing"

func FuzzParseTarget(f *testing.F) {
	for text, valid := range map[string]bool{"192.0.2.1:80/TCP": true, "[2001:db8::1]:53/UDP": true, "192.0.2.1:80": false, "web:80/TCP": false} {
		if _, err := ParseTarget(text); (err == nil) != valid {
			f.Errorf("ParseTarget(%q) returns the error %v, want valid = %t", text, err, valid)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		target, err := ParseTarget(text)
		if err != nil {
			return
		}
		if again, err := ParseTarget(TargetOf(target.Key()).String()); err != nil || again != target {
			t.Errorf("%v becomes %v, %v", target, again, err)
		}
	})
}
