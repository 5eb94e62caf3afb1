package main

import (
	"cmp"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func interfacesOf(s director.Status) conditions.Interfaces {
	all := conditions.Interfaces{Failure: faultOf(s.Fault, ""), Unverified: s.Fault.Kind == state.Unverified}
	for _, link := range s.Secondary {
		reported := v1alpha1.SecondaryInterface{Name: link.Name, MAC: link.MAC.String()}
		for _, address := range link.Networks.On(link.Name) {
			reported.Addresses = append(reported.Addresses, address.String())
		}
		for _, network := range link.Networks.Unnumbered() {
			reported.UnnumberedNetworks = append(reported.UnnumberedNetworks, network.Address.String())
		}
		all.Secondary = append(all.Secondary, reported)
	}
	return all
}

// faultOf converts a fault, and prepends a prefix to its message.
func faultOf(fault state.Fault, prefix string) conditions.Failure {
	switch fault.Kind {
	case state.NoFault:
		return conditions.Failure{}
	case state.Down:
		return conditions.Failure{Reason: v1alpha1.ReasonLinkDown, Message: prefix + fault.Message}
	default:
		return conditions.Failure{Reason: v1alpha1.ReasonNeighborsSilent, Message: prefix + fault.Message}
	}
}

// addLocation adds the note on a VIP, and marks its services as unreachable if its interface has failed.
func addLocation(address *conditions.Address, at director.Location, node string) {
	address.Note = at.Note
	if at.Fault.Kind < state.Silent {
		return
	}
	failure := faultOf(at.Fault, "node "+node+": ")
	if !address.Programmed && at.Fault.Kind == state.Down {
		address.Failure = cmp.Or(address.Failure, failure)
	}
	address.Dropped = map[netstate.ServiceKey]conditions.Failure{}
	for service := range address.State.Services {
		address.Dropped[service.Unmarked()] = failure
	}
}

// gatewayFailure returns why a gateway cannot be announced, or the zero Failure.
func (m member) gatewayFailure(gateway netip.Addr) conditions.Failure {
	subject := "gateway " + gateway.String()
	if planner := m.c.planner.Load(); planner != nil {
		if problem := planner.Shared.GatewayProblem(gateway); problem != "" {
			return conditions.Failure{Reason: v1alpha1.ReasonGatewayUnusable, Message: subject + " " + problem}
		}
	}
	if fault := m.c.director.Locate(gateway).Fault; fault.Kind >= state.Silent {
		return faultOf(fault, subject+": ")
	}
	key := netstate.Key{Addr: gateway}
	outcome, _ := m.c.director.Plans.Outcome(key)
	failure := failureOf(outcome.Err)
	if failure.Reason == "" && !m.c.director.Plans.Worker.MayAnnounce(key) {
		return conditions.Failure{Reason: v1alpha1.ReasonStarting, Message: subject + " is not programmed yet"}
	}
	return failure
}
