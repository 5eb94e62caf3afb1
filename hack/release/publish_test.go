package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// fakeMake builds a release that has only the index of its image.
const fakeMake = `#!/bin/sh -e
mkdir -p "$OUT/release/${2#VERSION=}"
cd "$OUT/release/${2#VERSION=}"
echo sha256:01 >index.json
tar -cf lvs_image.oci.tar index.json
`

// fakeGitHub keeps each property of one release in a file. Like gh, it creates a draft,
// and publishes it after the upload.
const fakeGitHub = `#!/bin/bash -e
cd "$OUT"
verb=$2
case $verb in
  view) exec cat notes ;;
  create) test ! -e notes; printf true >draft ;;
  *) test -e notes ;;
esac
while (($#)); do
  case $1 in
    --notes) printf %s "$2" >notes ;;
    --draft=*) printf %s "${1#*=}" >draft ;;
    --prerelease=*) printf %s "${1#*=}" >prerelease ;;
    *.tar) test -z "$INTERRUPT"; printf true >uploaded ;;
  esac
  shift
done
[[ $verb != create ]] || printf false >draft
`

// githubRelease has the properties that fakeGitHub keeps.
type githubRelease struct{ Draft, Prerelease, Uploaded bool }

func TestPublishScript(t *testing.T) {
	for name, tc := range map[string]struct {
		version     string
		existing    map[string]string
		interrupted bool
		want        githubRelease
	}{
		"new":                   {version: "v1.0.0", want: githubRelease{Uploaded: true}},
		"new candidate":         {version: "v1.0.0-rc.1", want: githubRelease{Prerelease: true, Uploaded: true}},
		"interrupted":           {version: "v1.0.0", interrupted: true, want: githubRelease{Uploaded: true}},
		"interrupted candidate": {version: "v1.0.0-rc.1", interrupted: true, want: githubRelease{Prerelease: true, Uploaded: true}},
		"maintainer's draft": {
			version:  "v1.0.0",
			existing: map[string]string{"notes": "unfinished", "draft": "true"},
			want:     githubRelease{Draft: true, Uploaded: true},
		},
		"maintainer's candidate": {
			version:  "v1.0.0-rc.1",
			existing: map[string]string{"notes": ""},
			want:     githubRelease{Prerelease: true, Uploaded: true},
		},
		"maintainer's prerelease": {
			version:  "v1.0.0",
			existing: map[string]string{"notes": "", "prerelease": "true"},
			want:     githubRelease{Prerelease: true, Uploaded: true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			writeFiles(t, dir, map[string]string{"make": fakeMake, "gh": fakeGitHub})
			writeFiles(t, dir, tc.existing)
			if tc.interrupted {
				if out, err := publish(t, dir, tc.version, "INTERRUPT=1"); err == nil {
					t.Fatalf("the interrupted run succeeded: %s", out)
				}
			}
			if out, err := publish(t, dir, tc.version, "INTERRUPT="); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			if diff := cmp.Diff(tc.want, releaseIn(dir)); diff != "" {
				t.Errorf("release (-want +got):\n%s", diff)
			}
		})
	}
}

func publish(t *testing.T, dir, version, variable string) ([]byte, error) {
	command := exec.CommandContext(t.Context(), "../publish.sh", version, "registry.invalid", "team/lvs")
	command.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "OUT=" + dir, variable}
	return command.CombinedOutput()
}

func writeFiles(t *testing.T, dir string, contents map[string]string) {
	t.Helper()
	for name, content := range contents {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

func releaseIn(dir string) githubRelease {
	isSet := func(property string) bool {
		value, _ := os.ReadFile(filepath.Join(dir, property))
		return string(value) == "true"
	}
	return githubRelease{Draft: isSet("draft"), Prerelease: isSet("prerelease"), Uploaded: isSet("uploaded")}
}
