package portcheck

import (
	"slices"
	"testing"
	"testing/synctest"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestClientsOfAPreviousOwnerProveNothing(t *testing.T) {
	owner := func(name string) step {
		return func(s *site) { s.desired.Owners = map[netstate.ServiceKey]types.NamespacedName{service: {Name: name}} }
	}
	unowned := func(s *site) { s.desired.Owners = nil }
	works := repeat(1, success, idle(5))
	fails := repeat(1, returning, repeat(20, attempt, idle(1)))
	for name, c := range map[string]struct {
		steps []step
		want  string
	}{
		"the same owner":          {[]step{owner("a"), works, fails}, v1alpha1.ReasonHandshakesStopped},
		"a recreated owner":       {[]step{owner("a"), works, unowned, works, owner("a"), fails}, v1alpha1.ReasonHandshakesStopped},
		"a new owner":             {[]step{owner("a"), works, owner("b"), fails}, v1alpha1.ReasonClientsUnanswered},
		"a new owner, 50 min on":  {[]step{owner("a"), works, idle(3000), owner("b"), fails}, v1alpha1.ReasonClientsUnanswered},
		"its outage after 65 min": {[]step{owner("a"), works, owner("b"), works, idle(3000), works, idle(900), fails}, v1alpha1.ReasonHandshakesStopped},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite()
				repeat(1, c.steps...)(s)
				if !slices.Equal(s.reported, []string{c.want}) {
					t.Errorf("reported %q, want %q", s.reported, c.want)
				}
			})
		})
	}
}
