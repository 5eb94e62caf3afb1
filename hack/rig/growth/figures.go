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
	s[name+": goroutines"] = Figure{Value: valueOf(t, text, "go_goroutines"), Margin: 3}
	s[name+": descriptors"] = Figure{Value: valueOf(t, text, "process_open_fds"), Margin: 2}
	own := count(text, `^lvs_`)
	own.Margin = 5
	s[name+": own series"] = own
	s[name+": series of libraries"] = withFraction(count(text, `^[a-z]`).Value-own.Value, 0.05)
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
	lines := func(script, pattern string) Figure { return count(rigtest.Sh(t, host, script), pattern) }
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

// relaySets may or may not exist while they are empty.
var relaySets = regexp.MustCompile(`^(relay|moving)[46]$`)

func (s Sample) addRuleset(t *testing.T, name, host string) {
	t.Helper()
	var ruleset struct {
		Nftables []map[string]struct {
			Family, Table, Chain, Name, Comment string
			Elem                                []json.RawMessage
		}
	}
	// nft warns about statements that have no JSON form.
	rigtest.Must(t, json.Unmarshal([]byte(rigtest.Sh(t, host, "nft --json list ruleset 2>/dev/null")), &ruleset))
	var objects, elements Figure
	for _, object := range ruleset.Nftables {
		for kind, o := range object {
			if !relaySets.MatchString(o.Name) {
				objects.add(strings.Join([]string{kind, o.Family, o.Table, o.Chain + o.Name, o.Comment}, " "))
			}
			for _, element := range o.Elem {
				if !bytes.Contains(element, []byte(`"expires"`)) {
					elements.add(o.Name + " " + string(element))
				}
			}
		}
	}
	s[name+": nftables objects"] = objects
	s[name+": nftables elements"] = elements
}

// AddIPVS adds the services and destinations of a host. A native rig has none.
func (s Sample) AddIPVS(t *testing.T, name, host string) {
	t.Helper()
	table := rigtest.Sh(t, host, "ipvsadm -Sn")
	s[name+": IPVS services"] = count(table, `^-A `)
	s[name+": IPVS destinations"] = count(table, `^-a `)
}

func withFraction(value, margin float64) Figure { return Figure{Value: value, Margin: value * margin} }

func (f *Figure) add(item string) {
	f.Value++
	f.items = append(f.items, item)
}

// count counts the lines that match a pattern.
func count(text, pattern string) (lines Figure) {
	matcher := regexp.MustCompile(pattern)
	for line := range strings.Lines(text) {
		if matcher.MatchString(line) {
			lines.add(strings.TrimSpace(line))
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
