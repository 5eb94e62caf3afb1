package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

// maxNamedReporters limits the reporters that one gap names.
const maxNamedReporters = 5

// errNoResponse marks a failed connection, whose details differ between nodes. A timeout does not wrap it.
var errNoResponse = errors.New("did not respond")

// gapsOf returns one gap for each kind of failure. All failed connections share one, which has the details of
// the first. Directors come first, because they matter most.
func (c *Client) gapsOf(failures map[Reporter]error) (gaps []string) {
	alike := map[string][]Reporter{}
	for _, reporter := range slices.SortedFunc(maps.Keys(failures), func(a, b Reporter) int {
		return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Node, b.Node))
	}) {
		err := failures[reporter]
		if apierrors.IsForbidden(err) {
			gaps = append(gaps, "no live data: "+Gap(err, "create pods/portforward in namespace "+c.Operator))
			continue
		}
		if errors.Is(err, errNoResponse) {
			err = errNoResponse
		}
		alike[err.Error()] = append(alike[err.Error()], reporter)
	}
	for _, reporters := range alike {
		gaps = append(gaps, fmt.Sprintf("%s %v%s", reporters[0], failures[reporters[0]], likewise(reporters[1:])))
	}
	return MergeGaps(gaps)
}

// likewise returns text such as "; the same applies to the agent on a, the agent on b and 7 more", or "".
func likewise(others []Reporter) string {
	if len(others) == 0 {
		return ""
	}
	var names []string
	for _, reporter := range others {
		names = append(names, reporter.String())
	}
	return "; the same applies to " + abbreviate.List(names, maxNamedReporters-1)
}
