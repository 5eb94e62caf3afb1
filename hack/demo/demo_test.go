package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// The demo applies the manual's example, so the example must fit the rig's network.
func TestExampleFitsTheRig(t *testing.T) {
	page, err := os.ReadFile("../../" + examplePage)
	if err != nil {
		t.Fatal(err)
	}
	manifest, vs, err := manifestOf(string(page))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(manifest, "apiVersion:") || !strings.HasSuffix(manifest, "\n") {
		t.Errorf("the manifest is %q", manifest)
	}
	if len(vs.Spec.Addresses) != 1 || vs.Spec.Addresses[0] != vip || vs.Namespace == "" {
		t.Errorf("VirtualServer %s/%s has the addresses %v, want %s alone", vs.Namespace, vs.Name, vs.Spec.Addresses, vip)
	}
	var got, want []string
	for _, server := range vs.Spec.RealServers {
		got = append(got, string(server.Address))
	}
	for _, host := range network.Outside() {
		if host.Name == network.RS1 || host.Name == network.RS2 {
			want = append(want, host.IP())
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("real servers (-want +got):\n%s", diff)
	}
}

func TestManifestOfRejectsPagesWithoutVirtualServer(t *testing.T) {
	for name, page := range map[string]string{
		"no manifest":      "# Title\n",
		"another kind":     "```yaml\nkind: DirectorPool\n```\n",
		"an unknown field": "```yaml\nkind: VirtualServer\nspec: {adresses: []}\n```\n",
	} {
		if _, _, err := manifestOf(page); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestCommandLine(t *testing.T) {
	for _, tc := range []struct {
		args   []string
		code   int
		stdout string
		stderr string
	}{
		{[]string{"--help"}, 0, "demo on HOST COMMAND", ""},
		{[]string{"--wrong"}, 2, "", "--wrong"},
		{[]string{"off"}, 2, "", `"off"`},
		{[]string{"on", "client"}, 2, "", "a host and a command"},
		{[]string{"--out", t.TempDir(), "on", "client", "ls", "-l"}, 1, "", "no demo is running"},
	} {
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), tc.args, &stdout, &stderr); code != tc.code {
			t.Errorf("%q: exit status %d, want %d", tc.args, code, tc.code)
		}
		if !strings.Contains(stdout.String(), tc.stdout) || !strings.Contains(stderr.String(), tc.stderr) {
			t.Errorf("%q: wrote %q and %q, want %q and %q", tc.args, stdout.String(), stderr.String(), tc.stdout, tc.stderr)
		}
	}
}
