//go:build programs

package dashboard

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

func TestPageInChromium(t *testing.T) {
	if err := machine.Install(t.Context(), t.Output(), machine.Need{File: "chromium", Package: "chromium"}); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir=" + t.TempDir(),
		"--enable-logging=stderr", "--virtual-time-budget=7000", "--dump-dom", start(t),
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium does not start as root without it.
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var dom, log strings.Builder
	browser := exec.CommandContext(ctx, "chromium", args...)
	browser.Stdout, browser.Stderr = &dom, &log
	// The console has script errors, and every request that the content security policy has blocked.
	if err := browser.Run(); err != nil || strings.Contains(log.String(), ":CONSOLE") {
		t.Errorf("want Chromium to exit with an empty console, got %v:\n%s", err, &log)
	}
	want := map[string]int{
		"<img": 0, "1 of 2 ports failing": 1, "<polyline": 6, "<strong>1.5k</strong>": 2, "diagnosed [2001:db8::1]:80/TCP": 1, "diagnosed 192.0.2.1": 0,
	}
	for field, count := range map[string]int{
		"gap": 1, "director": 1, "takeover": 1, "name": 2, "pod": 2, "reason": 2, "observed": 1, "command": 1, "summary": 1,
	} {
		want[strings.NewReplacer("<", "&lt;", ">", "&gt;").Replace(markup(field))] = count
	}
	for text, count := range want {
		if got := strings.Count(dom.String(), text); got != count {
			t.Errorf("the page contains %q %d times, want %d", text, got, count)
		}
	}
	if t.Failed() {
		t.Log(&dom)
	}
}
