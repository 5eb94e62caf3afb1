package cli

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var pluginSource = flag.String("plugin-source", "../../..", "the checkout whose plugin BenchmarkPeakMemory measures")

// BenchmarkPeakMemory reports the peak resident memory of commands with 300 nodes, 300 VirtualServers and full logs.
func BenchmarkPeakMemory(b *testing.B) {
	program := filepath.Join(b.TempDir(), "kubectl-lvs")
	if out, err := exec.Command("go", "build", "-C", *pluginSource, "-o", program, "./cmd/kubectl-lvs").CombinedOutput(); err != nil {
		b.Fatalf("building the plugin: %v\n%s", err, out)
	}
	for _, command := range []string{"status -A", "top -A", "why vs/app-0", "bug-report", "drain node/node-1 --wait"} {
		b.Run(strings.Fields(command)[0], func(b *testing.B) {
			c, peak := (&fakeCluster{logLines: 5000}).start(b, 300), 0
			for b.Loop() {
				cmd := exec.Command(program, strings.Fields(command)...)
				cmd.Dir, cmd.Env = b.TempDir(), []string{"KUBECONFIG=" + c.kubeconfig}
				peak = max(peak, peakKiB(b, cmd))
			}
			forwards, _ := c.counts()
			if len(forwards) == 0 {
				b.Fatal("the command has opened no port forward")
			}
			b.ReportMetric(float64(peak)/1024, "MiB")
			b.ReportMetric(float64(len(forwards))/float64(b.N), "forwards/op")
		})
	}
}

// peakKiB runs a command and polls its high-water mark. The figure from wait4 would include the memory of this process.
func peakKiB(b *testing.B, cmd *exec.Cmd) (peak int) {
	var messages strings.Builder
	cmd.Stderr = &messages
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	for {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
		_, line, running := strings.Cut(string(status), "VmHWM:")
		if !running {
			break
		}
		_, _ = fmt.Sscan(line, &peak)
		time.Sleep(2 * time.Millisecond)
	}
	// The exit status of why depends on its diagnosis.
	if _ = cmd.Wait(); messages.Len() > 0 && !strings.HasPrefix(messages.String(), "Connections left: 0") {
		b.Logf("%.200s", messages.String())
	}
	return peak
}
