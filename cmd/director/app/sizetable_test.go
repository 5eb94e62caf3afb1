package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSizeTable(t *testing.T) {
	dir := t.TempDir()
	for _, tc := range []struct {
		args   string
		status int
		output string
		// bits is the value in the file afterward.
		bits string
	}{
		{"--version --bits=20", 0, "conn_tab_bits=20", "20"},
		{"--bits=8", 0, "conn_tab_bits=8", "8"},
		{"--bits=7", 2, "must be from 8 to 20", "8"},
		{"--bits=21", 2, "must be from 8 to 20", "8"},
		{"--bits=many", 2, "--bits", "8"},
		{"18", 2, "unknown argument", "8"},
		{"--help", 0, "--modprobe-dir", "8"},
		{"--modprobe-dir=" + filepath.Join(dir, "missing"), 0, "warning", "8"},
	} {
		var output strings.Builder
		args := append([]string{"size-table", "--modprobe-dir=" + dir}, strings.Fields(tc.args)...)
		if status := run(t.Context(), args, &output, &output); status != tc.status || !strings.Contains(output.String(), tc.output) {
			t.Errorf("%s: got status %d and %q, want %d and %q", tc.args, status, output.String(), tc.status, tc.output)
		}
		files, _ := filepath.Glob(filepath.Join(dir, "*"))
		if len(files) != 1 {
			t.Fatalf("%s: the directory has %q, want one file", tc.args, files)
		}
		if text, err := os.ReadFile(files[0]); !strings.HasSuffix(string(text), "\noptions ip_vs conn_tab_bits="+tc.bits+"\n") {
			t.Errorf("%s: the file has %q, want %s bits: %v", tc.args, text, tc.bits, err)
		}
	}
}
