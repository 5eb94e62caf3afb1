//go:build programs

package dashboard

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// load returns the DOM of a page after some seconds.
func load(t *testing.T, address string) string {
	t.Helper()
	if err := machine.Install(t.Context(), t.Output(), machine.Need{File: "chromium", Package: "chromium"}); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir=" + t.TempDir(),
		"--enable-logging=stderr", "--virtual-time-budget=7000", "--dump-dom", address,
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
	return dom.String()
}

func TestPageInChromium(t *testing.T) {
	address, samples := start(t)
	dom := load(t, address)
	if n := samples.Load(); n != 0 {
		t.Errorf("the page requested clients %d times without an open panel", n)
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
		if got := strings.Count(dom, text); got != count {
			t.Errorf("the page contains %q %d times, want %d", text, got, count)
		}
	}
	if t.Failed() {
		t.Log(dom)
	}
}

// driver opens the clients of the failing port, notes what a user sees, and closes them again.
const driver = `
const pause = millis => new Promise(resolve => setTimeout(resolve, millis));
const find = selector => document.querySelector(selector);
const samples = () => performance.getEntriesByType('resource').filter(entry => entry.name.includes('/clients?')).length;
await pause(500);
find('.failing [aria-expanded]').click();
await pause(500);
const green = getComputedStyle(find('#directors .good')).color;
const greens = [...document.querySelectorAll('.failing *')].filter(node => getComputedStyle(node).color === green).length;
const seen = [...find('.failing .clients').querySelectorAll('td, p')].map(node => node.textContent).join('|');
const images = document.images.length;
find('.failing [aria-expanded]').click();
const before = samples();
await pause(5000);
document.title = [seen, 'green ' + greens, 'images ' + images, 'later samples ' + (samples() - before), 'closed ' + !find('.clients')].join('|');
`

func TestClientsPanelInChromium(t *testing.T) {
	address, samples := start(t)
	page, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	// The page's policy admits only scripts of its own origin, so a proxy adds the driver.
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: page.Scheme, Host: page.Host})
	proxy.ModifyResponse = func(r *http.Response) error {
		if strings.HasSuffix(r.Request.URL.Path, "/app.js") {
			r.Header.Del("Content-Length")
			r.Body = struct {
				io.Reader
				io.Closer
			}{io.MultiReader(r.Body, strings.NewReader(driver)), r.Body}
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	defer server.Close()
	dom := load(t, server.URL+page.Path)
	for _, want := range []string{
		"|198.51.100.123|50%|123.4k|456.7M|8.9k|All clients|100%|", `&lt;img src="sample"&gt;[2001:db8::1]:80/TCP|`,
		"|green 0|images 0|later samples 0|closed true",
	} {
		if !strings.Contains(dom, want) || samples.Load() != 1 {
			t.Errorf("want %q after 1 sample, got %d samples and:\n%s", want, samples.Load(), dom)
		}
	}
}
