//go:build rig

package rig

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// diagnosis is the result of a path or a trace.
type diagnosis struct {
	Status  string
	Problem struct {
		Cause, Remedy, Command string
		LikelyCauses           []string
	}
}

func (d diagnosis) result() string { return cmp.Or(d.Problem.Cause, d.Status) }

// tracedReport is the part of the JSON output on which scripts rely.
type tracedReport struct {
	Status string
	Paths  []diagnosis
	Trace  diagnosis
}

var (
	printedCause = regexp.MustCompile(`does not answer.*: (\w+)\n`)
	// changingCommand matches the commands that change something without an editor.
	changingCommand = regexp.MustCompile(`^(kubectl .*\b(patch|annotate|label|delete|handover|drain) |helm |realserver |sysctl -w |(nft|ip) .*\b(add|insert|replace|flush|del|delete) )`)
)

// runWhy runs the plugin on the client. It needs a process, because goroutines would leave the client's namespace.
// The client makes an attempt if the plugin waits for one.
func runWhy(c *trial, flags string) pluginResult {
	args := "why " + c.subject + flags
	cmd := exec.CommandContext(c.t.Context(), network.BinDir+"/kubectl-lvs", strings.Fields(args)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+network.Kubeconfig("admin"))
	var stdout, stderr strings.Builder
	cmd.Stdout = &stdout
	pipe, err := cmd.StderrPipe()
	rigtest.Must(c.t, err)
	began := time.Now()
	rigtest.Must(c.t, network.Do(c.desk.Name, cmd.Start))
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		fmt.Fprintln(&stderr, lines.Text())
		if strings.HasPrefix(lines.Text(), "Waiting ") {
			wantClient(c)
		}
	}
	_ = cmd.Wait() // The result has the exit status.
	result := pluginResult{args, stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
	c.t.Logf("after %s: %s", time.Since(began).Round(100*time.Millisecond), result)
	return result
}

func wantResult(c *trial, what, got, pattern string) {
	c.t.Helper()
	if !regexp.MustCompile("^(" + pattern + ")$").MatchString(got) {
		c.t.Errorf("the result of %s is %q, want %q", what, got, pattern)
	}
}

func expectedWhy(c *trial) string {
	if c.site.kind == oneNode && c.whyOnOneNode != "" {
		return c.whyOnOneNode
	}
	return cmp.Or(c.why, noFault)
}

// wantWhy checks the text and the exit status of why without a trace.
func wantWhy(c *trial) {
	output := runWhy(c, "")
	got := fmt.Sprint("exit status ", output.status)
	switch cause := printedCause.FindStringSubmatch(output.stdout); {
	case output.status == 1 && cause != nil:
		got = cause[1]
	case output.match(0, "--trace") == nil:
		got = noFault
	case output.match(2, "Unknown whether", "--trace") == nil:
		got = untested
	}
	wantResult(c, "why", got, expectedWhy(c))
}

// wantTrace checks why --trace. It returns the printed command if that changes something.
func wantTrace(c *trial) (command string) {
	flags := " --trace"
	if c.traffic != shortRequest {
		flags += " --from " + c.clientIP + " --wait 5s"
	}
	output := runWhy(c, flags+" -o json")
	if c.logsText {
		runWhy(c, flags)
	}
	report := decode[tracedReport](c.t, output.stdout)
	if len(report.Paths) != 1 {
		c.t.Fatalf("the report has %d paths, want one", len(report.Paths))
	}
	path := report.Paths[0]
	c.t.Logf("results: why %s, trace %s", path.result(), report.Trace.result())
	wantResult(c, "the steps of why --trace", path.result(), expectedWhy(c))
	combined := fmt.Sprint(report.Status, " ", output.status)
	if c.works {
		wantResult(c, "the trace", report.Trace.result(), noFault)
		wantResult(c, "why --trace", combined, "ok 0")
	} else {
		failure := "failed 1"
		if c.inconclusive {
			failure += "|unknown 2"
		}
		wantResult(c, "the trace", report.Trace.Problem.Cause, cmp.Or(c.trace, "|"+c.why))
		wantResult(c, "why --trace", combined, failure)
	}
	if pattern := c.expand(c.mentions); !regexp.MustCompile(pattern).MatchString(output.stdout) {
		c.t.Errorf("the output does not match %q", pattern)
	}
	if advice := fmt.Sprint(path, report.Trace); !regexp.MustCompile(c.advises).MatchString(advice) {
		c.t.Errorf("the advice does not match %q", c.advises)
	}
	for _, command := range []string{report.Trace.Problem.Command, path.Problem.Command} {
		if changingCommand.MatchString(command) {
			return command
		}
	}
	return ""
}
