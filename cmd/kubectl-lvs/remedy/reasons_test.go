package remedy

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

// failingReasons reads the comments from which the reference of conditions is generated. uses matches a line of their lists.
func failingReasons(t *testing.T, uses string) (reasons []string) {
	t.Helper()
	declaration := regexp.MustCompile(`(?m)^\s*//   - (?:` + uses + `).*\n(?:\s*//.*\n)*\s*(?:const )?[Rr]eason\w+ += "(\w+)"`)
	for _, directory := range []string{"api/v1alpha1", "internal/ipam", "controllers/service"} {
		files, _ := filepath.Glob("../../../" + directory + "/*.go") // The pattern is valid.
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range declaration.FindAllSubmatch(text, -1) {
				reasons = append(reasons, string(match[1]))
			}
		}
	}
	if len(reasons) < 10 {
		t.Fatalf("found only %q for %s; has the form of the comments changed?", reasons, uses)
	}
	return reasons
}

// eachRemedy renders the remedy of each failing reason.
func eachRemedy(t *testing.T, s *Site, check func(reason, sentence, command string)) {
	t.Helper()
	for uses, remedyFor := range map[string]func(string) Remedy{
		`VirtualServer (?:Accepted|Programmed|Ready) \([\w ]*False|Excluded real server`: s.ForReason,
		`VirtualServer EgressReady \(False`:                                              s.ForEgress,
		`Service AddressReady \(False`:                                                   s.ForAddress,
	} {
		for _, reason := range failingReasons(t, uses) {
			sentence, command := s.Render(remedyFor(reason))
			check(reason, sentence, command)
		}
	}
}

func TestEachFailingReasonHasARemedy(t *testing.T) {
	s := ForService(&cluster.State{}, "shop", "web")
	eachRemedy(t, s, func(reason, sentence, command string) {
		if sentence == unknownReason || sentence == "" || command == "" {
			t.Errorf("%s has no remedy in reasons.go", reason)
		}
	})
	if r := s.ForReason("FromANewerRelease"); r.Text != unknownReason {
		t.Errorf("an unknown reason got the remedy %+v", r)
	}
}

func TestNoRemedyIsReverted(t *testing.T) {
	fromChart := map[string]string{chartLabel: "lvs-operator-0.9.0"}
	state := &cluster.State{Operator: "lvs", Installer: cluster.Helm, SeesPools: true, Pools: make([]v1alpha1.DirectorPool, 1)}
	state.Pools[0].Labels = fromChart
	ofService := ForService(state, "shop", "web")
	ofService.VirtualServer.Annotations = map[string]string{v1alpha1.AnnotationDeclaredFields: "healthChecks,quorum"}
	ofChart := &Site{State: state, VirtualServer: &v1alpha1.VirtualServer{}}
	ofChart.VirtualServer.Namespace, ofChart.VirtualServer.Labels = "lvs", fromChart
	edits := regexp.MustCompile(`(edit|patch) (virtualservers|directorpools)`)
	for owner, s := range map[string]*Site{"a Service": ofService, "the chart": ofChart} {
		eachRemedy(t, s, func(reason, _, command string) {
			if edits.MatchString(command) {
				t.Errorf("%s: %s would revert %s", reason, owner, command)
			}
		})
	}
}

func TestFieldsOfAService(t *testing.T) {
	for name, tc := range map[string]struct{ reason, declared, want string }{
		"the method has an annotation": {
			reason: v1alpha1.ReasonOwnNetworkStack, want: "kubectl -n shop annotate service web --overwrite lvs-operator.io/forwarding-method=Node",
		},
		"a declared quorum": {
			reason: v1alpha1.ReasonQuorumLost, declared: "quorum", want: "annotation lvs-operator.io/balancing: kubectl -n shop edit service web",
		},
		"a quorum from an edit": {reason: v1alpha1.ReasonQuorumLost, declared: "scheduler", want: "patch virtualservers.lvs-operator.io"},
	} {
		s := ForService(&cluster.State{}, "shop", "web")
		s.VirtualServer.Annotations = map[string]string{v1alpha1.AnnotationDeclaredFields: tc.declared}
		if sentence, command := s.Render(s.ForReason(tc.reason)); !strings.Contains(sentence+": "+command, tc.want) {
			t.Errorf("%s: got %q and %q, want %q", name, sentence, command, tc.want)
		}
	}
}
