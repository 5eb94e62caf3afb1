//go:build site

package site

import (
	"context"
	"encoding/json"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// serve serves the site below its base path, and testdata/driver.html as /driver. It returns the server's URL.
func serve(t *testing.T) string {
	t.Helper()
	site := os.DirFS(*siteDir)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The browser blocks each request to another host, and reports it on the console.
		w.Header().Set("Content-Security-Policy", "default-src 'self' 'unsafe-inline' 'unsafe-eval' data:")
		file, belowBase := strings.CutPrefix(r.URL.Path, *base)
		if file == "" {
			file = "index.html"
		}
		switch _, err := fs.Stat(site, file); {
		case r.URL.Path == "/driver":
			http.ServeFile(w, r, "testdata/driver.html")
		case r.URL.Path == "/pending":
			<-r.Context().Done()
		case belowBase && err == nil:
			http.ServeFileFS(w, r, site, file)
		default:
			t.Errorf("%s requested %s, which does not exist", r.Referer(), r.URL)
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// drive calls a function of testdata/driver.html in Chromium, and returns its result.
func drive[Result any](t *testing.T, function string, arguments ...string) (result Result) {
	t.Helper()
	if err := machine.Install(t.Context(), t.Output(), machine.Need{File: "chromium", Package: "chromium"}); err != nil {
		t.Fatal(err)
	}
	query := url.Values{"function": {function}, "argument": arguments}
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir=" + t.TempDir(), "--force-prefers-reduced-motion",
		"--enable-logging=stderr", "--dump-dom", serve(t) + "/driver?" + query.Encode(),
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium does not start as root without it.
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	var dom, log strings.Builder
	browser := exec.CommandContext(ctx, "chromium", args...)
	browser.Stdout, browser.Stderr = &dom, &log
	if err := browser.Run(); err != nil {
		t.Fatalf("running Chromium: %v\n%s", err, &log)
	}
	for line := range strings.Lines(log.String()) {
		// Whether Chromium warns of an unused preload depends on how long a page stays open.
		if strings.Contains(line, ":CONSOLE") && !strings.Contains(line, "was preloaded using link preload") {
			t.Errorf("want an empty console, got %s", line)
		}
	}
	match := regexp.MustCompile(`<output>(.+)</output>`).FindStringSubmatch(dom.String())
	if match == nil {
		t.Fatalf("%s did not return", function)
	}
	if err := json.Unmarshal([]byte(html.UnescapeString(match[1])), &result); err != nil {
		t.Fatal(err)
	}
	return result
}

func TestPagesFitTheScreen(t *testing.T) {
	type layout struct {
		Diagrams, Overflow int
		Clipped            []string
	}
	all := pages(t)
	for screen, width := range map[string]string{"phone": "360", "desktop": "1366"} {
		t.Run(screen, func(t *testing.T) {
			got := drive[map[string]layout](t, "inspect", append([]string{width}, slices.Sorted(maps.Keys(all))...)...)
			for path, page := range all {
				if want := len(regexp.MustCompile("(?m)^ *```mermaid").FindAllString(page.markdown, -1)); got[path].Diagrams != want {
					t.Errorf("%s shows %d diagrams, want %d", path, got[path].Diagrams, want)
				}
				if got[path].Overflow > 0 {
					t.Errorf("%s scrolls sideways by %d pixels", path, got[path].Overflow)
				}
				// The developers' pages have the benchmarks' wide tables, which may scroll.
				if len(got[path].Clipped) > 0 && !strings.Contains(path, "/dev/") {
					t.Errorf("%s cuts off the tables %q", path, got[path].Clipped)
				}
			}
		})
	}
}

func TestMenuOnAPhone(t *testing.T) {
	const name = "guides/node-maintenance.html"
	want := regexp.MustCompile(`(?m)^# (.*)`).FindStringSubmatch(pages(t)[*base+name].markdown)[1]
	if got := drive[string](t, "navigate", *base, *base+name); !strings.HasPrefix(got, want) {
		t.Errorf("the menu opened the page %q, want %q", got, want)
	}
}

func TestSearchFindsTheRightPageFirst(t *testing.T) {
	for text, page := range map[string]string{
		"reboot":       "guides/node-maintenance.html",
		"firewall":     "guides/install.html",
		"static ip":    "guides/services.html",
		"pending":      "faq.html",
		"AddressInUse": "reference/conditions.html",
		"NotPrepared":  "reference/conditions.html",
	} {
		if got := drive[[]string](t, "search", *base, text); got[0] != *base+page {
			t.Errorf("a search for %q: want %s first, got %q", text, page, got)
		}
	}
}
