package assemble

import (
	"archive/tar"
	"debug/elf"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

// fakeSource writes a module with tiny programs in place of the real ones.
func fakeSource(t *testing.T) Source {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module example.com/standin\n\ngo 1.27\n")
	for _, name := range Licenses() {
		write(name, "the text of "+name)
	}
	for _, pkg := range Packages() {
		write(filepath.Join(pkg, "main.go"), "package main\n\nfunc main() { println(\""+pkg+"\") }\n")
	}
	return Source{Dir: dir, Packages: Packages(), Architecture: runtime.GOARCH}
}

func build(t *testing.T, source Source) v1.Image {
	t.Helper()
	files, err := Files(t.Context(), source)
	if err != nil {
		t.Fatal(err)
	}
	image, err := Image(files, source.Architecture)
	if err != nil {
		t.Fatal(err)
	}
	return image
}

// TestImageMatchesDockerfile compares the image's files, links, user and entrypoint with the Dockerfile's
// final stage.
func TestImageMatchesDockerfile(t *testing.T) {
	image := build(t, fakeSource(t))
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	files, links := unpack(t, image)
	got := final{Files: map[string]string{}, Links: links, User: config.Config.User, Entrypoint: config.Config.Entrypoint}
	for name := range files {
		got.Files["/"+name] = "/out/" + name
	}
	if diff := cmp.Diff(finalStage(t), got); diff != "" {
		t.Errorf("the images differ (-Dockerfile +hack/image):\n%s", diff)
	}
}

// TestDockerfileBuildsTheSameWay compares the go commands.
func TestDockerfileBuildsTheSameWay(t *testing.T) {
	var command string
	for _, instruction := range stages(t)[0].instructions {
		if instruction.keyword == "RUN" && strings.Contains(instruction.rest, "go build") {
			command = strings.Join(strings.Fields(instruction.rest), " ")
		}
	}
	want := "CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go " +
		strings.Join(arguments("/out/", strings.Join(Packages(), " ")), " ")
	want = strings.Replace(want, "-s -w", `"-s -w"`, 1)
	if command != want {
		t.Errorf("the Dockerfile runs\n%s\nwant\n%s", command, want)
	}
}

// TestImageIsReproducible builds twice and compares digests.
func TestImageIsReproducible(t *testing.T) {
	first, err := build(t, fakeSource(t)).Digest()
	if err != nil {
		t.Fatal(err)
	}
	second, err := build(t, fakeSource(t)).Digest()
	if err != nil {
		t.Fatal(err)
	}
	if first != second {
		t.Errorf("built twice, got %s and %s", first, second)
	}
}

// TestProgramsAreStatic checks that no program needs a dynamic loader, which the image lacks.
func TestProgramsAreStatic(t *testing.T) {
	image := build(t, fakeSource(t))
	programs, _ := unpack(t, image)
	maps.DeleteFunc(programs, func(name, _ string) bool { return slices.Contains(Licenses(), name) })
	if len(programs) != len(Packages()) {
		t.Errorf("got the files %q", slices.Sorted(maps.Keys(programs)))
	}
	for name, content := range programs {
		file, err := elf.NewFile(strings.NewReader(content))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, segment := range file.Progs {
			if segment.Type == elf.PT_INTERP {
				t.Errorf("%s needs a dynamic loader", name)
			}
		}
	}
}

func TestBuildErrorIncludesCompilerOutput(t *testing.T) {
	source := fakeSource(t)
	source.Packages = []string{"./cmd/none"}
	if _, err := Programs(t.Context(), source); err == nil || !strings.Contains(err.Error(), "cmd/none") {
		t.Errorf("got %v, want the go command's error about cmd/none", err)
	}
}

// unpack reads all files of an image and checks their metadata. It also returns the targets of the symbolic links.
func unpack(t *testing.T, image v1.Image) (files, links map[string]string) {
	t.Helper()
	files, links = map[string]string{}, map[string]string{}
	content := mutate.Extract(image)
	t.Cleanup(func() {
		if err := content.Close(); err != nil {
			t.Error(err)
		}
	})
	reader := tar.NewReader(content)
	for {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return files, links
		}
		if err != nil {
			t.Fatal(err)
		}
		if header.Typeflag == tar.TypeSymlink {
			links["/"+header.Name] = header.Linkname
			continue
		}
		text, err := io.ReadAll(reader)
		if err != nil {
			t.Fatal(err)
		}
		mode := int64(0o755)
		if slices.Contains(Licenses(), header.Name) {
			mode = 0o644
		}
		if header.Mode != mode || header.Uid != 0 || header.ModTime.Unix() != 0 {
			t.Errorf("%s: mode %o, owner %d, time %s", header.Name, header.Mode, header.Uid, header.ModTime)
		}
		files[header.Name] = string(text)
	}
}
