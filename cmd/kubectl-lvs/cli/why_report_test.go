package cli

import (
	"cmp"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
)

func TestSuggestTrace(t *testing.T) {
	for _, tc := range []struct {
		subject string
		status  diagnose.Status
		want    string
	}{
		{"192.0.2.1:80", diagnose.OK, "kubectl lvs why 192.0.2.1:80 --trace\n"},
		{"[2001:db8::1]:80", diagnose.OK, "kubectl lvs why '[2001:db8::1]:80' --trace\n"},
		{"svc/web", diagnose.Unknown, "kubectl lvs why svc/web --trace -n shop\n"},
		{"192.0.2.1:80/UDP", diagnose.OK, "kubectl lvs why 192.0.2.1:80/UDP --trace --from CLIENT\n"},
		{"svc/web", diagnose.Failed, ""},
	} {
		q, _ := diagnose.ParseQuery(tc.subject, "shop")
		path := diagnose.Path{Subject: "192.0.2.1:80/" + cmp.Or(q.Target.Protocol, "TCP")}
		var out strings.Builder
		suggestTrace(&out, diagnose.Report{Status: tc.status, Paths: []diagnose.Path{path}}, tc.subject, q)
		if _, got, _ := strings.Cut(out.String(), "\n    "); got != tc.want {
			t.Errorf("%s, %s: got %q, want %q", tc.subject, tc.status, got, tc.want)
		}
	}
}
