package preflight

import (
	"fmt"
	"regexp"
	"testing"
)

func TestSmallHashTable(t *testing.T) {
	for entries, want := range map[int64]string{
		16384: "^ok b ", 16385: "^warning b .*connectionTableBits: 20.*bits=20", 5_000_000: "^warning b .*; set conn_tab_bits=22.*maximum is 20",
	} {
		f := Facts{Tables: []ConnectionTable{{"a", 1 << 20, 1 << 20}, {"b", entries, 4096}}}
		if got := fmt.Sprintln(f.connectionTables()); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%d entries: got %q, want %q", entries, got, want)
		}
	}
}
