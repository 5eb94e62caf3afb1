package agent

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestEventsMarkStartAndEndOfNodeProblems(t *testing.T) {
	for _, test := range []struct{ before, after, want string }{
		{v1alpha1.ReasonPrepared, v1alpha1.ReasonNotPrepared, ""},
		{v1alpha1.ReasonPrepared, v1alpha1.ReasonCRIUnavailable, "Warning CRIUnavailable"},
		{v1alpha1.ReasonCRIUnavailable, v1alpha1.ReasonCRIUnavailable, ""},
		{v1alpha1.ReasonCRIUnavailable, v1alpha1.ReasonPrepared, "Normal CRIAvailable"},
	} {
		recorder, node := events.NewFakeRecorder(1), &v1alpha1.RealServerNode{}
		node.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionReady, Reason: test.before}}
		statusWriter{events: recorder}.emitEvents(node, []metav1.Condition{{Type: v1alpha1.ConditionReady, Reason: test.after}})
		close(recorder.Events)
		if got := <-recorder.Events; (got == "") != (test.want == "") || !strings.HasPrefix(got, test.want) {
			t.Errorf("%s to %s: event = %q, want %q", test.before, test.after, got, test.want)
		}
	}
}
