package main

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// TestFileCanBeLoaded runs the command, and reads the archive by image reference as container
// runtimes do.
func TestFileCanBeLoaded(t *testing.T) {
	module, out := t.TempDir(), filepath.Join(t.TempDir(), "new", "image.tar")
	for file, text := range map[string]string{
		"go.mod":              "module example.com/standin\n\ngo 1.27\n",
		"LICENSE":             "ours",
		"THIRD_PARTY_NOTICES": "theirs",
		"standin/main.go":     "package main\n\nfunc main() {}\n",
	} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(module, file)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(module, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	var output bytes.Buffer
	arguments := []string{"-C", module, "-packages", "./standin", "-o", out, "-arch", "arm64", "-tag", "example.local/standin:1"}
	dir := t.TempDir()
	if err := run(t.Context(), append(arguments, "-layout", dir), &output); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}, machinesIn(dir)); diff != "" {
		t.Errorf("the layout's programs differ (-want +got):\n%s", diff)
	}
	tag, err := name.NewTag("example.local/standin:1")
	if err != nil {
		t.Fatal(err)
	}
	image, err := tarball.ImageFromPath(out, &tag)
	if err != nil {
		t.Fatal(err)
	}
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"linux", "arm64"}, []string{config.OS, config.Architecture}); diff != "" {
		t.Errorf("platform differs (-want +got):\n%s", diff)
	}
	if !strings.Contains(output.String(), out) || !strings.Contains(output.String(), "sha256:") {
		t.Errorf("output = %q, want the file and the digest", output.String())
	}
}

func TestInvalidArguments(t *testing.T) {
	cases := map[string]struct {
		arguments []string
		want      string
	}{
		"unknown flag":        {[]string{"-x"}, "-x"},
		"positional argument": {[]string{"image.tar"}, "image.tar"},
		"invalid tag":         {[]string{"-tag", "A B"}, "tag"},
		"missing package": {
			[]string{"-C", t.TempDir(), "-packages", "./cmd/none", "-o", filepath.Join(t.TempDir(), "x.tar")}, "cmd/none",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			if err := run(t.Context(), tc.arguments, &bytes.Buffer{}); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want an error about %s", err, tc.want)
			}
		})
	}
}

// machinesIn returns the machine type of the program of each platform in a layout.
func machinesIn(dir string) map[string]elf.Machine {
	outer := must(layout.ImageIndexFromPath(dir))
	index := must(outer.ImageIndex(must(outer.IndexManifest()).Manifests[0].Digest))
	machines := map[string]elf.Machine{}
	for _, entry := range must(index.IndexManifest()).Manifests {
		files := tar.NewReader(mutate.Extract(must(index.Image(entry.Digest))))
		for header, err := files.Next(); err == nil; header, err = files.Next() {
			if filepath.Base(header.Name) == "standin" {
				machines[entry.Platform.Architecture] = must(elf.NewFile(bytes.NewReader(must(io.ReadAll(files))))).Machine
			}
		}
	}
	return machines
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
