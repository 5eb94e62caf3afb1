package crds

import (
	"fmt"
	"io"
	"testing"
	"testing/fstest"
	"testing/synctest"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
)

func TestFailedRequests(t *testing.T) {
	const manifest = `{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": %q},
		"spec": {"versions": [{"name": "v1", "schema": {"openAPIV3Schema": {"properties": {"added": {"type": "string"}}}}}]}}`
	scheme := runtime.NewScheme()
	if err := apiextensionsv1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	established := apiextensionsv1.CustomResourceDefinitionStatus{
		Conditions: []apiextensionsv1.CustomResourceDefinitionCondition{{Type: apiextensionsv1.Established, Status: apiextensionsv1.ConditionTrue}},
	}
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		builder, files := fake.NewClientBuilder().WithScheme(scheme), fstest.MapFS{}
		for _, name := range []string{"first", "second"} {
			builder.WithObjects(&apiextensionsv1.CustomResourceDefinition{Name: name, Status: established})
			files[name+".json"] = &fstest.MapFile{Data: fmt.Appendf(nil, manifest, name)}
		}
		api := run.Wrap(builder.Build(), &apiextensionsv1.CustomResourceDefinitionList{})
		return func() (err error) {
			// The fake clock skips settleTime.
			synctest.Test(t, func(t *testing.T) { err = Apply(t.Context(), api, files, io.Discard) })
			return err
		}
	})
}
