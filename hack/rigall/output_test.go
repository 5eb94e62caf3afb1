package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	passingOutput = "=== RUN   TestA\n    a_test.go:5: 20 requests\n--- PASS: TestA (1.00s)\nPASS\n"
	failingOutput = `=== RUN   TestA
=== RUN   TestA/good
    a_test.go:7: a helper's note
=== RUN   TestA/bad
=== PAUSE TestA/bad
=== NAME  TestA/good
    a_test.go:7: another note
=== CONT  TestA/bad
    a_test.go:5: 20 requests
    a_test.go:9: 3 requests failed:
        b_test.go:1: a further line
    a_test.go:10: a later failure
--- FAIL: TestA (1.00s)
    --- PASS: TestA/good (0.50s)
    --- FAIL: TestA/bad (0.50s)
FAIL
`
	partlySkippedOutput = `=== RUN   TestA
=== RUN   TestA/old
    a_test.go:5: 20 requests
    a_test.go:6: needs a release
=== NAME  TestA
    a_test.go:5: 20 requests
--- PASS: TestA (1.00s)
    --- SKIP: TestA/old (0.00s)
PASS
`
)

func TestEvaluate(t *testing.T) {
	for _, tc := range []struct {
		name, output string
		exit         int
		want         status
		reason       string
	}{
		{"pass", passingOutput, 0, passed, ""},
		{"failure", failingOutput, 1, failed, "bad: a_test.go:9: 3 requests failed:"},
		{"failure with status 0", failingOutput, 0, failed, "bad: a_test.go:9: 3 requests failed:"},
		{"killed after a pass", passingOutput, 137, failed, "exit status 137"},
		{"panic", "=== RUN   TestA\npanic: test timed out after 3h0m0s\npanic: again\n", 2, failed, "panic: test timed out after 3h0m0s"},
		{"skip", "=== RUN   TestA\n    a_test.go:6: needs a release\n--- SKIP: TestA (0.00s)\n", 0, skipped, "a_test.go:6: needs a release"},
		{"silent skip", "=== RUN   TestA\n--- SKIP: TestA (0.00s)\n", 0, skipped, "TestA gave no reason"},
		{"skipped subtest", partlySkippedOutput, 0, skipped, "old: a_test.go:6: needs a release"},
		{"no test", "testing: warning: no tests to run\nPASS\n", 0, failed, "the output has no result"},
		{"another test", "--- PASS: TestAB (1.00s)\n", 0, failed, "the output has no result"},
	} {
		if got, reason := evaluate("TestA", tc.output, tc.exit, map[string]bool{"a_test.go:5": true}); got != tc.want || reason != tc.reason {
			t.Errorf("%s: evaluate() = %s, %q, want %s, %q", tc.name, got, reason, tc.want, tc.reason)
		}
	}
}

func FuzzEvaluate(f *testing.F) {
	f.Add(passingOutput, 0)
	f.Add(failingOutput, 1)
	f.Add(partlySkippedOutput, 0)
	f.Fuzz(func(t *testing.T, output string, exit int) {
		got, reason := evaluate("TestA", output, exit, nil)
		if mayPass := exit == 0 && strings.Contains(output, "--- PASS: TestA ("); got == passed && !mayPass {
			t.Error("passed without a successful result")
		}
		if (got == passed) != (reason == "") || strings.Contains(reason, "\n") {
			t.Errorf("%s has the reason %q", got, reason)
		}
	})
}

func TestFindLogCalls(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a_test.go"), []byte("t.Log(1)\nt.Errorf(2)\n\tt.Logf(3)\nnetwork.Log(4)\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := findLogCalls(dir)
	if diff := cmp.Diff(map[string]bool{"a_test.go:1": true, "a_test.go:3": true}, got); diff != "" || err != nil {
		t.Errorf("findLogCalls() (-want +got):\n%s%v", diff, err)
	}
}
