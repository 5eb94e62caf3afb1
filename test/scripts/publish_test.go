package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Like GitHub, this gh refuses a second release, and a second file of the same name.
const fakeGitHub = `case $2 in
view) test -d "$OUT/github" ;;
create) mkdir "$OUT/github" ;;
upload) case "$*" in *--clobber*) ;; *) test -z "$(ls "$OUT/github")" ;; esac ;;
esac
for argument; do if [ -f "$argument" ]; then cp "$argument" "$OUT/github"; fi; done`

const fakeMake = `test -z "$BROKEN"
mkdir -p "$OUT/release/v1.2.3"
echo '{"manifests": [{"digest": "sha256:0abc"}]}' >"$OUT/index.json"
tar -C "$OUT" -cf "$OUT/release/v1.2.3/lvs-operator_v1.2.3_image.oci.tar" index.json`

func TestPublishCanBeRepeated(t *testing.T) {
	dir := t.TempDir()
	for name, script := range map[string]string{"gh": fakeGitHub, "make": fakeMake} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh -e\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, broken := range []string{"yes", "", ""} {
		outputs := filepath.Join(t.TempDir(), "outputs")
		cmd := exec.CommandContext(t.Context(), "../../hack/publish.sh", "v1.2.3", "registry.invalid", "Team/lvs")
		cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "OUT=" + dir, "GITHUB_OUTPUT=" + outputs, "BROKEN=" + broken}
		log, err := cmd.CombinedOutput()
		attached, _ := filepath.Glob(filepath.Join(dir, "github", "*.tar"))
		if want := broken == ""; (err == nil) != want || (len(attached) == 1) != want {
			t.Fatalf("got the files %q and the error %v, want success: %t\n%s", attached, err, want, log)
		}
		got, _ := os.ReadFile(outputs)
		if want := "image=registry.invalid/team/lvs-operator\ndigest=sha256:0abc\n"; broken == "" && string(got) != want {
			t.Errorf("got the outputs %q, want %q", got, want)
		}
	}
}
