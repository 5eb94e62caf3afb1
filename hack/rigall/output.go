package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The lines that a test binary prints with -test.v.
var (
	switchLine  = regexp.MustCompile(`^=== (?:RUN|CONT|NAME) +(\S+)$`)
	outcomeLine = regexp.MustCompile(`^ *--- (PASS|FAIL|SKIP): (\S+) \(`)
	messageLine = regexp.MustCompile(`^    (\S+\.go:\d+): `)
	crashLine   = regexp.MustCompile(`^(panic|fatal error): `)
)

// message is the first line of what a test has logged. Its position is that of the call, such as "nat_test.go:12".
type message struct{ test, position, text string }

// transcript is the parsed output of a test binary.
type transcript struct {
	// outcomes lists tests by PASS, FAIL and SKIP.
	outcomes map[string][]string
	messages []message
	crash    string
}

func parse(output string) transcript {
	t := transcript{outcomes: map[string][]string{}}
	current := ""
	for line := range strings.SplitSeq(output, "\n") {
		if match := switchLine.FindStringSubmatch(line); match != nil {
			current = match[1]
		} else if match := outcomeLine.FindStringSubmatch(line); match != nil {
			t.outcomes[match[1]] = append(t.outcomes[match[1]], match[2])
		} else if match := messageLine.FindStringSubmatch(line); match != nil {
			t.messages = append(t.messages, message{test: current, position: match[1], text: strings.TrimSpace(line)})
		} else if t.crash == "" && crashLine.MatchString(line) {
			t.crash = line
		}
	}
	return t
}

// evaluate returns the result of a scenario's process. logCalls is the result of findLogCalls.
func evaluate(scenario, output string, exit int, logCalls map[string]bool) (_ status, reason string) {
	t := parse(output)
	switch {
	case exit != 0 || len(t.outcomes["FAIL"]) > 0:
		return failed, cmp.Or(t.crash, t.firstFailure(logCalls), fmt.Sprintf("exit status %d", exit))
	case len(t.outcomes["SKIP"]) > 0:
		return skipped, t.firstSkip()
	case !slices.Contains(t.outcomes["PASS"], scenario):
		return failed, "the output has no result"
	default:
		return passed, ""
	}
}

func (t transcript) firstFailure(logCalls map[string]bool) string {
	for _, m := range t.messages {
		if slices.Contains(t.outcomes["FAIL"], m.test) && !logCalls[m.position] {
			return m.String()
		}
	}
	return ""
}

// firstSkip relies on t.Skip ending its test, so that the reason is the last message.
func (t transcript) firstSkip() string {
	test := t.outcomes["SKIP"][0]
	for _, m := range slices.Backward(t.messages) {
		if m.test == test {
			return m.String()
		}
	}
	return test + " gave no reason"
}

func (m message) String() string {
	if _, subtest, found := strings.Cut(m.test, "/"); found {
		return subtest + ": " + m.text
	}
	return m.text
}

// findLogCalls returns the positions at which the Go files of some directories call t.Log or t.Logf. The output of a
// test does not tell those from t.Error. A helper's message has its caller's position, and can be mistaken for the failure.
func findLogCalls(dirs ...string) (map[string]bool, error) {
	calls := map[string]bool{}
	for _, dir := range dirs {
		files, err := filepath.Glob(filepath.Join(dir, "*.go"))
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			for i, line := range strings.Split(string(source), "\n") {
				if strings.Contains(line, "t.Log(") || strings.Contains(line, "t.Logf(") {
					calls[fmt.Sprintf("%s:%d", filepath.Base(file), i+1)] = true
				}
			}
		}
	}
	return calls, nil
}
