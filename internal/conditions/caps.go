package conditions

import "github.com/lvs-operator/lvs-operator/api/v1alpha1"

// capped returns the failure of the first service that has a cap, or the zero Failure.
func (s survey) capped() Failure {
	for _, service := range s.order {
		if s.services[service].capped {
			return Failure{v1alpha1.ReasonConnectionTableFull, describe(service) + " refuses some new connections, because " +
				"the connection table is full; set a connectionLimit, or raise the DirectorPool's ipvs.maxEntries"}
		}
	}
	return Failure{}
}
