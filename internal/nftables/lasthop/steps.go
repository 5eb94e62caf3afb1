package lasthop

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Estimated sizes, in bytes, of the netlink messages of a service.
const (
	ruleBytes    = 512
	elementBytes = 48
)

// maxStepBytes bounds the services of one transaction. The kernel rejects a transaction above
// nft.MaxBatchBytes, so without a bound one large Service would block the changes of all others.
const maxStepBytes = 2 << 20

// nextStep returns the state that one transaction can reach on the way from have to want. The
// smallest services come first. The others stay as they are in have.
func nextStep(have, want netstate.LastHop) netstate.LastHop {
	sizes := map[netstate.ServiceKey]int{}
	for service, backends := range difference(want, have).Services {
		sizes[service] = sizeOf(backends) + sizeOfRanges(backends.Refused) + 4*elementBytes*len(want.Ports[service])
	}
	order := slices.SortedFunc(maps.Keys(sizes), func(a, b netstate.ServiceKey) int { return cmp.Compare(sizes[a], sizes[b]) })
	count, total := 0, 0
	counted := map[nft.ChainSpec]bool{}
	for ; count < len(order) && total < maxStepBytes; count++ {
		total += sizes[order[count]]
		refused := want.Services[order[count]].Refused
		chain := refusalChain(refused)
		if counted[chain] {
			total -= sizeOfRanges(refused) // Services share the chain.
		}
		counted[chain] = true
	}
	if count == len(order) {
		return want
	}
	step := want
	step.Services, step.Ports = maps.Clone(want.Services), netstate.ServicePorts{}
	maps.Copy(step.Ports, want.Ports)
	for _, service := range order[count:] {
		step.Ports.Set(service, have.Ports[service])
		if before, had := have.Services[service]; had {
			step.Services[service] = before
		} else {
			delete(step.Services, service)
		}
	}
	return step
}

// sizeOfRanges estimates the messages for a refusalChain, in bytes. A range has a rule, and two elements in each of two sets.
func sizeOfRanges(refused []netstate.ClientRange) int {
	return len(refused) * (ruleBytes + 4*elementBytes)
}

// sizeOf estimates the messages for the result of describeService, in bytes.
func sizeOf(b netstate.Backends) int {
	slots := uint64(len(b.Pods))
	if b.Persistence > 0 && len(b.Pods) > 1 {
		slots = 2 * persistentSlots
	} else if b.Persistence == 0 {
		_, slots = sharesOf(b.Pods[:min(len(b.Pods), maxSlots)])
	}
	rules := 2 + min(len(b.Refused), 1) + len(b.Bypasses) + 3*len(affinityPods(b))
	if b.Diverted {
		rules, slots = rules+2, slots+persistentSlots
	}
	return rules*ruleBytes + int(slots)*elementBytes
}
