package rig

import (
	"os"
	"path/filepath"
	"testing"
)

const exampleGuide = "# BGP\n\nApply this.\n\n```sh\nkubectl apply\n```\n\nThen wait.\n"

func TestFingerprint(t *testing.T) {
	// Each call uses a new directory, so equal results also show that paths and times do not count.
	with := func(changed, content, option string) string {
		dir := t.TempDir()
		contents := map[string]string{"director": "program", "bgp.md": exampleGuide, "crd/pool.yaml": "rules"}
		contents[changed] = content
		if err := os.Mkdir(filepath.Join(dir, "crd"), 0o700); err != nil {
			t.Fatal(err)
		}
		for name, text := range contents {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		sum, err := fingerprint(map[string]string{"all": dir}, []string{option})
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}
	original := with("director", "program", "6.1")
	for _, tc := range []struct {
		name, file, content, option string
		same                        bool
	}{
		{"nothing", "director", "program", "6.1", true},
		{"prose", "bgp.md", "# BGP\nRun:\n```sh\nkubectl apply\n```\nDone.\n", "6.1", true},
		{"a code block", "bgp.md", "# BGP\n```sh\nkubectl create\n```\n", "6.1", false},
		{"a heading", "bgp.md", "# Routing\n```sh\nkubectl apply\n```\n", "6.1", false},
		{"a program", "director", "another", "6.1", false},
		{"a file in a directory", "crd/pool.yaml", "others", "6.1", false},
		{"a new file", "crd/empty.yaml", "", "6.1", false},
		{"an option", "director", "program", "6.12", false},
	} {
		if same := with(tc.file, tc.content, tc.option) == original; same != tc.same {
			t.Errorf("after a change of %s, the fingerprint is the same = %t, want %t", tc.name, same, tc.same)
		}
	}
	if _, err := fingerprint(map[string]string{"director": filepath.Join(t.TempDir(), "missing")}, nil); err == nil {
		t.Error("a missing file has a fingerprint")
	}
}

func FuzzWithoutProse(f *testing.F) {
	f.Add(exampleGuide)
	f.Add("  ```\n# comment")
	f.Fuzz(func(t *testing.T, page string) {
		if once := withoutProse(page); withoutProse(once) != once {
			t.Errorf("withoutProse(%q) = %q, which still has prose", page, once)
		}
	})
}
