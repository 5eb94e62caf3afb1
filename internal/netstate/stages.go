package netstate

import "slices"

// stage groups the operations of a Diff that can share a batch.
type stage uint8

const (
	guardStage stage = iota
	addressStage
	fillStage
	removalStage
)

func stageOf(op Op) stage {
	switch change := op.(type) {
	case ServiceChange:
		return pick(change.Verb == Del, removalStage, fillStage)
	case DestinationChange:
		return pick(change.Verb == Del || change.Verb == Set && change.Value.Weight == 0, removalStage, fillStage)
	case AddressChange:
		return addressStage
	default:
		return guardStage
	}
}

// Stages splits the Diff of one key into batches. Operations within a stage need not wait for each
// other's results, but each stage must wait for the previous one. So removals follow their
// replacements, and the guard opens last. Within a stage a service directly precedes its
// destinations, which minimizes the time that it has none.
func Stages(ops []Op) [][]Op {
	var stages [][]Op
	for start := 0; start < len(ops); {
		end := start + 1
		for end < len(ops) && stageOf(ops[end]) == stageOf(ops[start]) {
			end++
		}
		together := slices.Clone(ops[start:end])
		if stageOf(ops[start]) == fillStage {
			slices.SortStableFunc(together, func(a, b Op) int { return compareServices(serviceOf(a), serviceOf(b)) })
		}
		stages = append(stages, together)
		start = end
	}
	return stages
}

func serviceOf(op Op) ServiceKey {
	switch change := op.(type) {
	case ServiceChange:
		return change.Entry
	case DestinationChange:
		return change.Entry.Service
	default:
		return ServiceKey{}
	}
}
