package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

func TestReleaseHasTheExampleValuesWithoutAnImage(t *testing.T) {
	image, err := name.NewTag("registry.invalid/lvs-operator:v1.0.0")
	if err != nil {
		t.Fatal(err)
	}
	r := &release{version: "v1.0.0", image: image, tools: &toolchain.Toolchain{Root: "../.."}, artifacts: files{}}
	if err := r.buildChart(t.Context()); err != nil {
		t.Fatal(err)
	}
	out := t.TempDir()
	if err := r.write(out); err != nil {
		t.Fatal(err)
	}
	if values := readValues(t, filepath.Join(out, "values.yaml")); len(values) > 0 {
		t.Errorf("values.yaml sets %v, want nothing", values)
	}
	if text := string(r.artifacts["values.yaml"]); strings.Contains(text, "image") || !strings.Contains(text, "\n#range: ") {
		t.Errorf("values.yaml still mentions the image, or lacks the range:\n%s", text)
	}
	if sums := string(r.artifacts["checksums.txt"]); !strings.Contains(sums, "  values.yaml\n") {
		t.Errorf("the checksums lack values.yaml:\n%s", sums)
	}
}

func TestExampleWithAnUnknownFormOfImageIsRefused(t *testing.T) {
	chart := files{examplesDir + "/values.yaml": []byte("image: {tag: dev}\n")}
	if err := chart.removeExampleImages(); err == nil {
		t.Errorf("got %q, want an error", chart)
	}
}

func readValues(t *testing.T, file string) (values map[string]any) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.UnmarshalStrict(text, &values); err != nil {
		t.Fatal(err)
	}
	return values
}
