package snapshot

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestWatchDecoding(t *testing.T) {
	const added = `{"type":"ADDED","object":{"metadata":{"resourceVersion":"7"},"spec":{"addresses":["192.0.2.1"]}}}` + "\n"
	for name, tc := range map[string]struct {
		then string
		want []string
	}{
		"a bookmark":                {`{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"9"}}}`, []string{"BOOKMARK 9 []"}},
		"an expired version":        {`{"type":"ERROR","object":{"kind":"Status","metadata":{},"status":"Failure","reason":"Expired","code":410}}`, []string{"ERROR Expired"}},
		"a truncated event":         {`{"type":"DELETED","object":{"meta`, nil},
		"a field of the wrong type": {`{"type":"MODIFIED","object":{"spec":{"addresses":7}}}`, []string{"ERROR InternalError"}},
	} {
		var got []string
		for event := range watchServers(io.NopCloser(strings.NewReader(added + tc.then))).ResultChan() {
			if vs, ok := event.Object.(*v1alpha1.VirtualServer); ok {
				got = append(got, fmt.Sprintf("%s %s %s", event.Type, vs.ResourceVersion, vs.Spec.Addresses))
			} else {
				got = append(got, fmt.Sprintf("%s %s", event.Type, apierrors.ReasonForError(apierrors.FromObject(event.Object))))
			}
		}
		if diff := cmp.Diff(append([]string{"ADDED 7 [192.0.2.1]"}, tc.want...), got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
