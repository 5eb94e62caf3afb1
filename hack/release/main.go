// Command release builds all artifacts of a release into one directory. The same source and Go
// version yield the same bytes. docs/dev/releasing.md lists the artifacts; start with release.build.
package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

const (
	module = "github.com/lvs-operator/lvs-operator"
	// placeholderRegistry is the registry in the source tree's manifests.
	placeholderRegistry = "lvs-operator.local"
)

var linuxArchitectures = []string{"amd64", "arm64"}

// release is one run of the command.
type release struct {
	version, downloadURL, sourceURL string
	image                           name.Tag
	tools                           *toolchain.Toolchain
	// work holds intermediate files.
	work string

	artifacts, sboms files
	index            v1.ImageIndex
}

func main() {
	version := flag.String("version", "", "version of the release, as vX.Y.Z")
	out := flag.String("o", "", "output `directory` (default out/release/VERSION)")
	registry := flag.String("registry", "", "registry and path to push the image and the chart to, such as registry.example.com/team")
	url := flag.String("download-url", "", "`URL` under which you will publish the files, for the krew manifest")
	sourceURL := flag.String("source-url", "", "`URL` of the repository, for the image's label")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	r := &release{version: *version, downloadURL: cmp.Or(*url, "https://"+module+"/releases/download/"+*version), artifacts: files{}, sboms: files{}}
	r.sourceURL = cmp.Or(*sourceURL, "https://"+module)
	err := r.run(ctx, *registry, cmp.Or(*out, filepath.Join("out", "release", *version)))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func (r *release) run(ctx context.Context, registry, out string) (err error) {
	if err := checkVersion(r.version); err != nil {
		return err
	}
	if r.image, err = name.NewTag(strings.TrimSuffix(cmp.Or(registry, placeholderRegistry), "/")+"/lvs-operator:"+r.version, name.StrictValidation); err != nil {
		return fmt.Errorf("the registry %q: %w", registry, err)
	}
	if r.tools, err = toolchain.New(os.Stdout); err != nil {
		return err
	}
	if r.work, err = os.MkdirTemp("", "lvs-release-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.work)
	if err := r.build(ctx); err != nil {
		return err
	}
	if err := r.write(out); err != nil || registry == "" {
		return err
	}
	return r.push(ctx, filepath.Join(out, r.chartFile()))
}

func (r *release) build(ctx context.Context) (err error) {
	for _, step := range []func(context.Context) error{r.buildChart, r.buildManifest, r.buildHostPackages, r.buildImage, r.buildPlugin} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	r.artifacts["lvs-operator_"+r.version+"_sbom.tar.gz"], err = r.sboms.tarGzip()
	return err
}

func (r *release) write(out string) error {
	var sums []byte
	for _, file := range slices.Sorted(maps.Keys(r.artifacts)) {
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(r.artifacts[file]), file)
		fmt.Printf("%6.1f MB  %s\n", float64(len(r.artifacts[file]))/1e6, filepath.Join(out, file))
	}
	r.artifacts["checksums.txt"] = sums
	err := os.MkdirAll(out, 0o755)
	for file, content := range r.artifacts {
		err = errors.Join(err, os.WriteFile(filepath.Join(out, file), content, 0o644))
	}
	return err
}

// tool runs a pinned tool in the checkout, with additional environment variables.
func (r *release) tool(ctx context.Context, env []string, tool string, args ...string) (string, error) {
	path, err := r.tools.Program(ctx, tool)
	if err != nil {
		return "", err
	}
	return machine.Run(ctx, r.tools.Root, "env", slices.Concat(env, []string{path}, args)...)
}

func (r *release) read(path string) ([]byte, error) {
	return os.ReadFile(filepath.Join(r.tools.Root, path))
}
