package realserver

import (
	"slices"
	"strings"
	"testing"
)

func FuzzTunnelSourcesSurviveSaving(f *testing.F) {
	for _, seed := range []string{"192.0.2.0/24,2001:db8::1", "::/0", "192.0.2.1/24", "fe80::1%eth0", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		want, err := ParseTunnelSources(strings.Split(text, ","), nil)
		if err != nil {
			return
		}
		dir := StateDir(t.TempDir())
		if err := dir.SaveTunnelSources(want); err != nil {
			t.Fatal(err)
		}
		if got, err := dir.TunnelSources(); err != nil || !slices.Equal(got, want) {
			t.Errorf("read %v, %v, want %v", got, err, want)
		}
	})
}
