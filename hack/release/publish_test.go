package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// fakeMake builds two files that differ in each run, and records the run as the registry's content.
const fakeMake = `#!/bin/sh -e
mkdir -p "$OUT/release/${2#VERSION=}"
echo "$RUN" | tee "$OUT/registry" "$OUT/release/${2#VERSION=}/checksums.txt" >"$OUT/release/${2#VERSION=}/values.yaml"
echo "pushed ${4#REGISTRY=}/lvs-operator@sha256:01"
echo "pushed ${4#REGISTRY=}/charts/lvs-operator@sha256:02"
`

// githubRelease has the state of testdata/gh and fakeMake. The last three fields name the run that wrote each.
type githubRelease struct {
	Draft, Prerelease           bool
	Registry, Values, Checksums string
}

// site is a directory with the stand-ins and their state.
type site struct {
	dir, version string
	immutable    bool
}

func newSite(t *testing.T, version string, immutable bool, existing map[string]string) site {
	t.Helper()
	s := site{dir: t.TempDir(), version: version, immutable: immutable}
	writeFiles(t, s.dir, map[string]string{"make": fakeMake})
	writeFiles(t, s.dir, existing)
	return s
}

// run runs steps of the script under a run's name. The stand-in fails for arguments that contain failure.
func (s site) run(t *testing.T, run, failure string, steps ...string) error {
	standIns, err := filepath.Abs("testdata")
	if err != nil {
		return err
	}
	for _, step := range steps {
		command := exec.CommandContext(t.Context(), "../publish.sh", step, s.version, "registry.invalid", "Team/lvs")
		command.Env = []string{
			"PATH=" + s.dir + ":" + standIns + ":" + os.Getenv("PATH"), "OUT=" + s.dir, "GITHUB_OUTPUT=" + filepath.Join(s.dir, "output-"+run),
			"RUN=" + run, "FAKE_GH_STATE=" + s.dir, "FAKE_GH_FAILURE=" + failure, fmt.Sprint("FAKE_GH_IMMUTABLE=", s.immutable),
		}
		if out, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", step, err, out)
		}
	}
	return nil
}

func (s site) publish(t *testing.T, run string) {
	t.Helper()
	if err := s.run(t, run, "", "upload", "finish"); err != nil {
		t.Fatal(err)
	}
}

// read returns "" for a missing file.
func (s site) read(file string) string {
	content, _ := os.ReadFile(filepath.Join(s.dir, file))
	return strings.TrimSpace(string(content))
}

func (s site) want(t *testing.T, want githubRelease) {
	t.Helper()
	got := githubRelease{
		Draft: s.read("draft") == "true", Prerelease: s.read("prerelease") == "true",
		Registry: s.read("registry"), Values: s.read("attached/values.yaml"), Checksums: s.read("attached/checksums.txt"),
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("release (-want +got):\n%s", diff)
	}
}

func TestPublishScript(t *testing.T) {
	for name, tc := range map[string]struct {
		version           string
		mutable           bool
		existing          map[string]string
		failure           string
		draft, prerelease bool
	}{
		"new":                      {version: "v1.0.0"},
		"new and mutable":          {version: "v1.0.0", mutable: true},
		"new candidate":            {version: "v1.0.0-rc.1", prerelease: true},
		"interrupted upload":       {version: "v1.0.0", failure: "values.yaml"},
		"interrupted at checksums": {version: "v1.0.0", failure: "checksums.txt"},
		"interrupted publication":  {version: "v1.0.0", failure: "--draft=false"},
		"interrupted candidate":    {version: "v1.0.0-rc.1", failure: "--prerelease", prerelease: true},
		"maintainer's draft":       {version: "v1.0.0", existing: map[string]string{"notes": "unfinished", "draft": "true"}, draft: true},
		"maintainer's candidate":   {version: "v1.0.0-rc.1", mutable: true, existing: map[string]string{"notes": ""}, prerelease: true},
		"maintainer's prerelease":  {version: "v1.0.0", mutable: true, existing: map[string]string{"notes": "", "prerelease": "true"}, prerelease: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, tc.version, !tc.mutable, tc.existing)
			if tc.failure != "" && s.run(t, "interrupted", tc.failure, "upload", "finish") == nil {
				t.Fatal("the interrupted run succeeded")
			}
			s.publish(t, "last")
			s.want(t, githubRelease{Draft: tc.draft, Prerelease: tc.prerelease, Registry: "last", Values: "last", Checksums: "last"})
		})
	}
}

func TestUploadLeavesADraftToSign(t *testing.T) {
	s := newSite(t, "v1.0.0", true, nil)
	if err := s.run(t, "first", "", "upload"); err != nil {
		t.Fatal(err)
	}
	s.want(t, githubRelease{Draft: true, Registry: "first", Values: "first", Checksums: "first"})
	want := "image=registry.invalid/team/lvs-operator\ndigest=sha256:01\nchart=registry.invalid/team/charts/lvs-operator@sha256:02"
	if diff := cmp.Diff(want, s.read("output-first")); diff != "" {
		t.Errorf("outputs (-want +got):\n%s", diff)
	}
	if command := "helm install lvs-operator oci://registry.invalid/team/charts/lvs-operator --version 1.0.0 "; !strings.Contains(s.read("notes"), command) {
		t.Errorf("the notes lack %q:\n%s", command, s.read("notes"))
	}
}

func TestRepeatAfterPublicationChangesNothing(t *testing.T) {
	for _, immutable := range []bool{true, false} {
		s := newSite(t, "v1.0.0", immutable, nil)
		s.publish(t, "first")
		s.publish(t, "second")
		if s.run(t, "third", "view", "upload") == nil {
			t.Error("the upload succeeded although GitHub did not answer")
		}
		s.want(t, githubRelease{Registry: "first", Values: "first", Checksums: "first"})
		if outputs := s.read("output-second"); outputs != "" {
			t.Errorf("the repeat asks the workflow to sign %q", outputs)
		}
	}
}

func TestImmutableReleaseWithoutFilesIsRefusedBeforePushing(t *testing.T) {
	s := newSite(t, "v1.0.0", true, map[string]string{"notes": ""})
	if err := s.run(t, "first", "", "upload"); err == nil || !strings.Contains(err.Error(), "another version") {
		t.Errorf("got %v, want the advice to release another version", err)
	}
	s.want(t, githubRelease{})
}

func TestPartlyReplacedDraftIsNotPublished(t *testing.T) {
	s := newSite(t, "v1.0.0", true, nil)
	if err := s.run(t, "first", "", "upload"); err != nil {
		t.Fatal(err)
	}
	if s.run(t, "second", "values.yaml", "upload") == nil || s.run(t, "second", "", "finish") == nil {
		t.Error("a step succeeded although the upload was interrupted")
	}
	s.want(t, githubRelease{Draft: true, Registry: "second", Values: "first"})
}

func writeFiles(t *testing.T, dir string, contents map[string]string) {
	t.Helper()
	for name, content := range contents {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
}
