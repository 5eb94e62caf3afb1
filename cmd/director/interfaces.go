package main

import (
	"cmp"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/report"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// addLocation adds the note and the filters of a VIP, and marks its services as unreachable if its interface has failed.
func addLocation(address *conditions.Address, at director.Location, node string) {
	address.Note = at.Note
	address.Filtered = at.Filtered.Services
	address.FilteredEgress = at.Filtered.Egress
	if at.Fault.Kind < state.Silent {
		return
	}
	failure := report.Fault(at.Fault, "node "+node+": ")
	if !address.Programmed && at.Fault.Kind == state.Down {
		address.Failure = cmp.Or(address.Failure, failure)
	}
	address.Dropped = map[netstate.ServiceKey]conditions.Failure{}
	for service := range address.State.Services {
		address.Dropped[service.Unmarked()] = failure
	}
}

// Outcome implements directorcontroller.StatusSource.
func (m member) Outcome() conditions.DirectorOutcome {
	outcome := m.director.Status()
	for _, gateway := range m.director.Gateways() {
		outcome.Gateways = append(outcome.Gateways, m.gatewayFailure(gateway))
	}
	return outcome
}

// gatewayFailure returns why a gateway cannot be announced, or the zero Failure.
func (m member) gatewayFailure(gateway netip.Addr) conditions.Failure {
	subject := "gateway " + gateway.String()
	if planner := m.planner.Load(); planner != nil {
		if problem := planner.Shared.GatewayProblem(gateway); problem != "" {
			return conditions.Failure{Reason: v1alpha1.ReasonGatewayUnusable, Message: subject + " " + problem}
		}
	}
	if fault := m.director.Locate(gateway).Fault; fault.Kind >= state.Silent {
		return report.Fault(fault, subject+": ")
	}
	key := netstate.Key{Addr: gateway}
	outcome, _ := m.plans.Outcome(key)
	failure := report.Failure(outcome.Err)
	if failure.Reason == "" && !m.plans.Store.MayAnnounce(key) {
		return conditions.Failure{Reason: v1alpha1.ReasonStarting, Message: subject + " is not programmed yet"}
	}
	return failure
}
