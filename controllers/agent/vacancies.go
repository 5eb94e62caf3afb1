package agent

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
)

// servicePod is the address of a pod in one service.
type servicePod struct {
	service netstate.ServiceKey
	addr    netip.Addr
}

// vacancyTracker finds the addresses that the deleted pods of each service have left.
type vacancyTracker map[servicePod]tenancy

type tenancy struct {
	pod types.UID
	// endedAt is zero while the pod runs, even outside the service.
	endedAt time.Time
}

// update returns netstate.LastHop.Vacated. An address stays in it for maxDirectorLag, or until the service uses it again.
func (v *vacancyTracker) update(in *inputs, next nodeplan.Plan, now time.Time) map[netstate.ServiceKey][]netip.Addr {
	if *v == nil {
		*v = vacancyTracker{}
	}
	tenancies := *v
	for key, e := range next.Endpoints {
		// A deleted pod's address can pass to another pod, which must not get its connections. A pod in the host
		// network has the node's address, and the node's kernel finishes its connections, so it is not tracked.
		if at, isPod := in.index.byUID[e.PodUID]; isPod && !in.planPods[at].HostNetwork {
			tenancies[servicePod{key.Service, key.Addr}] = tenancy{pod: e.PodUID}
		}
	}
	vacated := map[netstate.ServiceKey][]netip.Addr{}
	for key, t := range tenancies {
		if in.runs(t.pod) {
			continue
		}
		t.endedAt = cmp.Or(t.endedAt, now)
		if now.Sub(t.endedAt) >= maxDirectorLag {
			delete(tenancies, key)
			continue
		}
		tenancies[key] = t
		vacated[key.service] = append(vacated[key.service], key.addr)
	}
	for _, addrs := range vacated {
		slices.SortFunc(addrs, netip.Addr.Compare)
	}
	return vacated
}
