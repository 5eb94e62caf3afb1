package main

import (
	"os/exec"
	"testing"
)

func TestVulnerabilityScanIgnoresOnlyMistakenEntries(t *testing.T) {
	const mistaken, other = "Vulnerability #1: GO-2026-4736\n    Details\n", "Vulnerability #2: GO-2026-47360\n    Details\n"
	for name, tc := range map[string]struct {
		report, status string
		passes         bool
	}{
		"nothing":        {"No vulnerabilities found.", "0", true},
		"mistaken entry": {mistaken, "3", true},
		"another entry":  {mistaken + other, "3", false},
		"unknown format": {"GO-2026-0001", "3", false},
		"failed scan":    {mistaken, "1", false},
	} {
		out, err := exec.CommandContext(t.Context(), "../vulnerabilities.sh", "sh", "-c", `echo "$0"; exit "$1"`, tc.report, tc.status).CombinedOutput()
		if (err == nil) != tc.passes {
			t.Errorf("%s: got %v, want success: %t\n%s", name, err, tc.passes, out)
		}
	}
}
