package growth

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// AddProcess adds the goroutines, descriptors and series of a program. Their margins allow for probes in progress, and for
// counters that appear with the first occurrence of a reason or a status code.
func (s Sample) AddProcess(t *testing.T, name string, daemon *rigtest.Daemon) {
	t.Helper()
	text, err := daemon.Exposition(t.Context())
	rigtest.Must(t, err)
	s[name+": goroutines"] = Figure{valueOf(t, text, "go_goroutines"), 3}
	s[name+": descriptors"] = Figure{valueOf(t, text, "process_open_fds"), 2}
	own := count(text, `^lvs_`)
	s[name+": own series"] = Figure{own, 3}
	s[name+": series of libraries"] = withFraction(count(text, `^[a-z]`)-own, 0.05)
}

// AddHeap adds the live heap that a program's last garbage collection has found.
func (s Sample) AddHeap(t *testing.T, name string, daemon *rigtest.Daemon) {
	t.Helper()
	text, err := daemon.Exposition(t.Context())
	rigtest.Must(t, err)
	s[name+": KiB of live heap"] = withFraction(valueOf(t, text, "go_gc_heap_live_bytes")/1024, 0.15)
}

// AddHost adds what the operator leaves in a host's kernel and in a director's state directory. It omits the
// neighbors and set elements that the kernel removes by itself.
func (s Sample) AddHost(t *testing.T, name, host string) {
	t.Helper()
	lines := func(script, pattern string) Figure { return Figure{Value: count(rigtest.Sh(t, host, script), pattern)} }
	s[name+": routes and rules"] = lines("ip route show table all; ip rule; ip -6 rule", `^\S`)
	s[name+": addresses"] = lines("ip -o address", `^\S`)
	s[name+": neighbors"] = lines("ip neighbor; ip neighbor show proxy", `PERMANENT|proxy|managed|extern`)
	s.addRuleset(t, name, host)

	var files, size float64
	err := filepath.Walk(filepath.Join(network.StateDir(host), "director"), func(_ string, info os.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			files++
			size += float64(info.Size())
		}
		if errors.Is(err, os.ErrNotExist) { // The host has no director, or a temporary file has been renamed.
			return nil
		}
		return err
	})
	rigtest.Must(t, err)
	s[name+": state files"] = Figure{Value: files}
	s[name+": bytes of state files"] = withFraction(size, 0.05)
}

func (s Sample) addRuleset(t *testing.T, name, host string) {
	t.Helper()
	var ruleset struct {
		Nftables []map[string]struct{ Elem []json.RawMessage }
	}
	// nft warns about statements that have no JSON form.
	rigtest.Must(t, json.Unmarshal([]byte(rigtest.Sh(t, host, "nft --json list ruleset 2>/dev/null")), &ruleset))
	var elements float64
	for _, object := range ruleset.Nftables {
		for _, set := range object {
			for _, element := range set.Elem {
				if !bytes.Contains(element, []byte(`"expires"`)) {
					elements++
				}
			}
		}
	}
	s[name+": nftables objects"] = Figure{Value: float64(len(ruleset.Nftables))}
	s[name+": nftables elements"] = Figure{Value: elements}
}

// AddIPVS adds the services and destinations of a host. A native rig has none.
func (s Sample) AddIPVS(t *testing.T, name, host string) {
	t.Helper()
	table := rigtest.Sh(t, host, "ipvsadm -Sn")
	s[name+": IPVS services"] = Figure{Value: count(table, `^-A `)}
	s[name+": IPVS destinations"] = Figure{Value: count(table, `^-a `)}
}

func withFraction(value, margin float64) Figure { return Figure{value, value * margin} }

// count returns the number of lines that match a pattern.
func count(text, pattern string) (lines float64) {
	matcher := regexp.MustCompile(pattern)
	for line := range strings.Lines(text) {
		if matcher.MatchString(line) {
			lines++
		}
	}
	return lines
}

func valueOf(t *testing.T, exposition, series string) (value float64) {
	t.Helper()
	_, rest, _ := strings.Cut(exposition, "\n"+series+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		t.Fatalf("reading the series %s: %v", series, err)
	}
	return value
}
