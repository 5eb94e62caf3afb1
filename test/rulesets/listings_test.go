//go:build kernel

package rulesets

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

var update = flag.Bool("update", false, "rewrite the listings in testdata")

const (
	// listedBy is the version of nft that wrote testdata, which is that of Debian 12.
	listedBy    = "v1.0.6"
	uplinkIndex = 100
)

// newNode returns a namespace with the interface eth0.
func newNode(t *testing.T) *netlab.NS {
	t.Helper()
	ns := netlab.New(t)
	addUplink(t, ns)
	return ns
}

func addUplink(t *testing.T, ns *netlab.NS) {
	t.Helper()
	if err := ns.Links().LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "eth0", Index: uplinkIndex}}); err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, ns *netlab.NS, node string) {
	t.Helper()
	if err := nodes[node](t.Context(), ns); err != nil {
		t.Fatal(err)
	}
}

// run runs nft.
func run(t *testing.T, ns *netlab.NS, args ...string) string {
	t.Helper()
	var output, messages strings.Builder
	command := exec.CommandContext(t.Context(), "nft", args...)
	command.Stdout = &output
	command.Stderr = &messages
	if err := ns.Do(command.Run); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, &messages)
	}
	return output.String()
}

var (
	tablePattern   = regexp.MustCompile(`(?ms)^(table .*?\n)(.*?)^}\n`)
	commentPattern = regexp.MustCompile(`(?m)^\t?(table|chain|set|map) \S+|comment "[^"]*"$`)
)

// list returns the ruleset without counts and expiry times. It sorts the sets and chains of each
// table, because services are written in any order.
func list(t *testing.T, ns *netlab.NS) string {
	t.Helper()
	var tables []string
	for _, table := range tablePattern.FindAllStringSubmatch(run(t, ns, "--stateless", "list", "ruleset"), -1) {
		objects := strings.Split(strings.TrimSuffix(table[2], "\n"), "\n\n")
		slices.Sort(objects)
		tables = append(tables, table[1]+strings.Join(objects, "\n\n")+"\n}\n")
	}
	slices.Sort(tables)
	return strings.Join(tables, "")
}

func TestListings(t *testing.T) {
	sameVersion := strings.Contains(run(t, newNode(t), "--version"), listedBy)
	for node := range nodes {
		t.Run(node, func(t *testing.T) {
			ns := newNode(t)
			write(t, ns, node)
			got := list(t, ns)
			file := filepath.Join("testdata", node+".nft")
			if *update {
				if !sameVersion {
					t.Fatalf("-update needs nft %s", listedBy)
				}
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			diff := cmp.Diff(string(want), got)
			if !sameVersion {
				t.Log("This version of nft spells rules differently, so only names, comments and hashes are compared.")
				diff = cmp.Diff(commentPattern.FindAllString(string(want), -1), commentPattern.FindAllString(got, -1))
			}
			if diff != "" {
				t.Errorf("%s differs from the kernel (-file +kernel). If that is intended, run make rulesets.\n%s", file, diff)
			}
		})
	}
}
