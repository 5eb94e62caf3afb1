// Command apidocs generates the Markdown API reference from the CustomResourceDefinitions:
//
//	go run ./hack/apidocs -o docs/reference/api.md
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

func main() {
	crds := flag.String("crds", "config/crd", "directory of the CustomResourceDefinitions")
	out := flag.String("o", "docs/reference/api.md", "output file")
	flag.Parse()
	if err := run(*crds, *out); err != nil {
		fmt.Fprintln(os.Stderr, "apidocs:", err)
		os.Exit(1)
	}
}

func run(crds, out string) error {
	definitions, err := read(crds)
	if err != nil {
		return err
	}
	if err := os.WriteFile(out, []byte(render(definitions)), 0o644); err != nil {
		return fmt.Errorf("writing the reference: %w", err)
	}
	return nil
}

// read parses the CustomResourceDefinitions in dir, ordered by file name.
func read(dir string) ([]apiextensionsv1.CustomResourceDefinition, error) {
	files, err := filepath.Glob(filepath.Join(dir, "lvs-operator.io_*.yaml"))
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", dir, err)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s has no CustomResourceDefinition", dir)
	}
	var definitions []apiextensionsv1.CustomResourceDefinition
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("reading a definition: %w", err)
		}
		var definition apiextensionsv1.CustomResourceDefinition
		if err := yaml.UnmarshalStrict(text, &definition); err != nil {
			return nil, fmt.Errorf("parsing %s: %w", file, err)
		}
		definitions = append(definitions, definition)
	}
	return definitions, nil
}
