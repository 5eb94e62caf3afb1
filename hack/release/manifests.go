package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	source "github.com/lvs-operator/lvs-operator/internal/platform/version"
)

const (
	placeholderImage = placeholderRegistry + "/lvs-operator"
	// examplesDir has the files of values that users copy, as a path in the chart's archive.
	examplesDir = "lvs-operator/examples"
)

// imageParagraph matches the value image in an example, with its comment and the empty line after it.
var imageParagraph = regexp.MustCompile(`(?m)^(#.*\n)*image:\n(  .*\n)+\n`)

// replace edits a file as text, which keeps its comments.
func (f files) replace(name, old, replacement string) error {
	if !bytes.Contains(f[name], []byte(old)) {
		return fmt.Errorf("%s does not contain %q", name, old)
	}
	f[name] = bytes.ReplaceAll(f[name], []byte(old), []byte(replacement))
	return nil
}

// removeExampleImages keeps the examples from overriding the image that the chart of a release names.
func (f files) removeExampleImages() error {
	for name, content := range f {
		if path.Dir(name) != examplesDir {
			continue
		}
		if !imageParagraph.Match(content) {
			return fmt.Errorf("%s has no paragraph that sets the image", name)
		}
		f[name] = imageParagraph.ReplaceAll(content, nil)
	}
	return nil
}

func (r *release) chartFile() string {
	return "lvs-operator-" + strings.TrimPrefix(r.version, "v") + ".tgz"
}

// buildChart packs the chart itself, because helm package cannot change the default image. It also adds
// examples/values.yaml as a file of their own.
func (r *release) buildChart(context.Context) error {
	chart, err := readTree(filepath.Join(r.tools.Root, "charts", "lvs-operator"), "lvs-operator")
	if err != nil {
		return err
	}
	version := strings.TrimPrefix(r.version, "v")
	chart["lvs-operator/LICENSE"], err = r.read("LICENSE")
	if err := errors.Join(err,
		chart.replace("lvs-operator/Chart.yaml", "version: "+source.Source, "version: "+version),
		chart.replace("lvs-operator/Chart.yaml", "appVersion: v"+source.Source, "appVersion: "+r.version),
		chart.replace("lvs-operator/templates/_helpers.tpl", `.Values.image.tag | default "dev"`, ".Values.image.tag | default .Chart.AppVersion"),
		chart.replace("lvs-operator/values.yaml", placeholderImage, r.image.Context().Name()),
		chart.removeExampleImages(),
	); err != nil {
		return err
	}
	r.artifacts["values.yaml"] = chart[examplesDir+"/values.yaml"]
	r.artifacts[r.chartFile()], err = chart.tarGzip()
	return err
}

// buildManifest adds install.yaml, and the Job that must run before its objects are deleted.
func (r *release) buildManifest(ctx context.Context) error {
	for file, bases := range map[string][]string{"install.yaml": {"crd", "default", "manager"}, "uninstall.yaml": {"uninstall"}} {
		for _, base := range bases {
			text, err := r.tool(ctx, nil, "kubectl", "kustomize", filepath.Join("config", base))
			if err != nil {
				return err
			}
			r.artifacts[file] = fmt.Appendf(r.artifacts[file], "---\n%s", text)
		}
		if err := r.artifacts.replace(file, placeholderImage+":dev", r.image.String()); err != nil {
			return err
		}
	}
	return nil
}
