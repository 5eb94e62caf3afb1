//go:build envtest

package crd

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
)

// TestImportApplies applies the output of kubectl lvs import for its test data, also with the last
// value of each line replaced by values at and beyond the CRDs' limits.
func TestImportApplies(t *testing.T) {
	values := []string{"0", "0.0001", "600", "70000", "2000000000", "a_B/é", "::ffff:1.2.3.4", "127.0.0.1", strings.Repeat("a", 300)}
	lastValue := regexp.MustCompile(`(?m)^[^#\n]*[ =]([^\s{}]+)[ {}]*$`)
	applied := map[string]bool{}
	apply := func(text string) {
		result, err := importertest.Import(text)
		if err != nil {
			return
		}
		manifest, err := result.YAML()
		for document := range strings.SplitSeq(strings.TrimSpace(string(manifest)), "\n---\n") {
			if !applied[document] {
				applied[document] = true
				// The API server validates an object before it notices another test's pool of that name.
				err = errors.Join(err, client.IgnoreAlreadyExists(importertest.Apply(t.Context(), server.Client, []byte(document), client.DryRunAll)))
			}
		}
		if _, planErr := importertest.Table(result); err != nil || planErr != nil {
			t.Errorf("%v, after importing:\n%s", errors.Join(err, planErr), text)
		}
	}
	err := filepath.WalkDir(filepath.Join(root, "cmd/kubectl-lvs/importer/importertest/testdata"), func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(name)
		text := string(data)
		apply(text)
		for _, m := range lastValue.FindAllStringSubmatchIndex(text, -1) {
			for _, value := range values {
				apply(text[:m[2]] + value + text[m[3]:])
			}
		}
		return err
	})
	if err != nil || len(applied) < 100 {
		t.Errorf("applied only %d objects: %v", len(applied), err)
	}
	t.Logf("applied %d distinct objects", len(applied))
}

// TestImportWithFlagsApplies applies a VRRP-only configuration that only flags complete.
func TestImportWithFlagsApplies(t *testing.T) {
	const config = "vrrp_instance a {\nstate MASTER\nvirtual_ipaddress { 192.0.2.9 }\n}\n"
	for _, check := range []model.FloatingCheck{{}, {Port: 80}, {Port: 80, OnVIP: true}} {
		options := importertest.Options(fstest.MapFS{"f": {Data: []byte(config)}})
		options.Checks = []model.FloatingCheck{check}
		options.Hosts = []model.Host{
			{Addr: netip.MustParseAddr("192.0.2.1"), File: "f"}, {Addr: netip.MustParseAddr("192.0.2.2"), Priority: 255},
		}
		options.Format = importer.FormatVirtualServers
		result, err := importer.Import([]string{"f"}, options)
		if err != nil || len(result.VirtualServers) != 1 {
			t.Fatalf("got the error %v and %q, want one VirtualServer", err, result.Messages())
		}
		manifest, err := result.Output()
		if err := errors.Join(err, importertest.Apply(t.Context(), server.Client, manifest, client.DryRunAll)); err != nil {
			t.Errorf("with the check %s: %v", check, err)
		}
	}
}
