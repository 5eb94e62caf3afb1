// Package crds upgrades CustomResourceDefinitions for the chart value crds.enabled. It never deletes
// one, and never removes a field, because the API server would drop that field from stored objects.
package crds

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	fieldOwner   = "lvs-operator-crds"
	pollInterval = 200 * time.Millisecond
	// settleTime lets all API servers load a changed schema. Until then, they drop its new fields.
	settleTime = 2 * time.Second
)

// Apply applies the definition in each JSON file of files, waits until they are served, and logs to out.
// The scheme of c must have the definitions' type.
func Apply(ctx context.Context, c client.Client, files fs.FS, out io.Writer) error {
	names, err := fs.Glob(files, "*.json")
	if len(names) == 0 {
		return errors.Join(errors.New("the directory has no JSON files"), err)
	}
	for _, name := range names {
		manifest, err := fs.ReadFile(files, name)
		if err == nil {
			err = apply(ctx, c, manifest, out)
		}
		if err != nil {
			return fmt.Errorf("applying %s: %w", name, err)
		}
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(settleTime):
		return nil
	}
}

func apply(ctx context.Context, c client.Client, manifest []byte, out io.Writer) error {
	var desired, live apiextensionsv1.CustomResourceDefinition
	if err := json.Unmarshal(manifest, &desired); err != nil {
		return err
	}
	key := client.ObjectKeyFromObject(&desired)
	if err := c.Get(ctx, key, &live); client.IgnoreNotFound(err) != nil {
		return err
	}
	switch removed, added := missingField(&live, &desired), missingField(&desired, &live); {
	case removed != "" && added != "":
		return fmt.Errorf("the cluster's definition lacks %s, but would lose %s; compare the two, and apply it with kubectl", added, removed)
	case removed != "":
		fmt.Fprintf(out, "%s is kept: it is newer than the chart's, which lacks %s\n", key.Name, removed)
		return nil
	}
	// Helm or kubectl created the definition, and owns its fields.
	patch := client.RawPatch(types.ApplyPatchType, manifest)
	if err := c.Patch(ctx, &desired, patch, client.FieldOwner(fieldOwner), client.ForceOwnership); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s is applied\n", key.Name)
	return wait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (bool, error) {
		err := c.Get(ctx, key, &live)
		return apihelpers.IsCRDConditionTrue(&live, apiextensionsv1.Established), err
	})
}

// missingField returns the path of a field that a has and b lacks, or "".
func missingField(a, b *apiextensionsv1.CustomResourceDefinition) string {
	known := fields(b)
	for _, path := range fields(a) {
		if _, found := slices.BinarySearch(known, path); !found {
			return path
		}
	}
	return ""
}

// fields returns the sorted paths of a definition's fields. Each starts with its API version.
func fields(definition *apiextensionsv1.CustomResourceDefinition) (paths []string) {
	var walk func(string, *apiextensionsv1.JSONSchemaProps)
	walk = func(path string, schema *apiextensionsv1.JSONSchemaProps) {
		if schema == nil {
			return
		}
		paths = append(paths, path)
		for name, field := range schema.Properties {
			walk(path+"."+name, &field)
		}
		if schema.Items != nil {
			walk(path+"[]", schema.Items.Schema)
		}
	}
	for _, version := range definition.Spec.Versions {
		if version.Schema != nil {
			walk(version.Name, version.Schema.OpenAPIV3Schema)
		}
	}
	slices.Sort(paths)
	return paths
}
