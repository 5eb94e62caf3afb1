package directornodes

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestChoiceRespectsAffinityAndPeers(t *testing.T) {
	is := func(key string, values ...string) []corev1.NodeSelectorRequirement {
		return []corev1.NodeSelectorRequirement{{Key: key, Operator: corev1.NodeSelectorOpIn, Values: values}}
	}
	peerOf := func(names ...string) v1alpha1.BGPPeer {
		return v1alpha1.BGPPeer{NodeSelector: &metav1.LabelSelector{
			MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "name", Operator: metav1.LabelSelectorOpIn, Values: names}},
		}}
	}
	for name, tc := range map[string]struct {
		affinity     []corev1.NodeSelectorTerm
		peers        []v1alpha1.BGPPeer
		before, want string
	}{
		"affinity by label":             {affinity: []corev1.NodeSelectorTerm{{MatchExpressions: is("name", "c", "d")}}, want: "cd"},
		"affinity by name":              {affinity: []corev1.NodeSelectorTerm{{MatchFields: is("metadata.name", "d")}}, want: "d"},
		"affinity to the written label": {affinity: []corev1.NodeSelectorTerm{{MatchExpressions: is("director", "true")}}, want: "ab"},
		"affinity evicts a director":    {affinity: []corev1.NodeSelectorTerm{{MatchExpressions: is("name", "b", "d")}}, before: "ab", want: "bd"},
		"each peer selects a node":      {peers: []v1alpha1.BGPPeer{peerOf("b"), peerOf("d")}, want: "bd"},
		"one peer selects all nodes":    {peers: []v1alpha1.BGPPeer{peerOf("d"), {}}, want: "ab"},
		"no director has a peer":        {peers: []v1alpha1.BGPPeer{peerOf("c", "d")}, before: "ab", want: "cd"},
	} {
		t.Run(name, func(t *testing.T) {
			var nodes []corev1.Node
			for name := range strings.SplitSeq("abcd", "") {
				node := newNode(name, corev1.ConditionTrue, time.Hour)
				node.Labels["name"] = name
				if strings.Contains(tc.before, name) {
					chosen(&node)
				}
				nodes = append(nodes, node)
			}
			c := choice{labels: map[string]string{"director": "true"}, count: 2, now: now}
			if tc.affinity != nil {
				var err error
				if c.affinity, err = nodeaffinity.NewNodeSelector(&corev1.NodeSelector{NodeSelectorTerms: tc.affinity}); err != nil {
					t.Fatal(err)
				}
			}
			c.setPools([]v1alpha1.DirectorPool{{Spec: v1alpha1.DirectorPoolSpec{BGP: &v1alpha1.BGP{Peers: tc.peers}}}}, nil)
			if got := converge(c, nodes); got != tc.want {
				t.Errorf("the directors are %s, want %s", got, tc.want)
			}
		})
	}
}
