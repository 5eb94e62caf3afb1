package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/director/l2"
	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/version"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// Outcome implements directorcontroller.StatusSource.
func (m member) Outcome() conditions.DirectorOutcome {
	status := m.c.director.Status()
	outcome := outcomeOf(status)
	for _, gateway := range status.Gateways {
		outcome.Gateways = append(outcome.Gateways, m.gatewayFailure(gateway))
	}
	return outcome
}

// outcomeOf converts a director's status to the input of package conditions.
func outcomeOf(s director.Status) conditions.DirectorOutcome {
	outcome := conditions.DirectorOutcome{
		Address: s.Address, IPv6Address: s.IPv6Address, Addresses: s.Addresses, Interface: s.Link.Name, MAC: s.Link.MAC.String(),
		KubeProxyMode:       v1alpha1.KubeProxyMode(s.Facts.KubeProxyRules),
		Version:             version.Get(),
		KernelVersion:       s.Facts.Release,
		ConnectionTableSize: int64(s.Facts.ConnectionTableSize),
		Occupied:            s.Occupied,
		RolePending:         s.RolePending,
		TotalGroups:         int32(max(s.Groups, 1)),
		Counts: v1alpha1.DirectorCounts{
			VirtualIPs: int32(s.VIPs), Services: int32(s.Services), Destinations: int32(s.Destinations),
		},
		Programmed: s.Programmed,
		Failure:    failureOf(s.Err),
		Waiting:    waitingOf(s.Waiting),
		Lacking:    lackingOf(s.Failures),
		Refused:    refusedOf(s.PersistentFailures),
		IPVS:       ipvsOf(s),
		API:        conditions.APIUnreachable,
		Answering:  answeringOf(s),

		SyncAddress: s.Sync.Source,
		Syncing:     syncingOf(s),
		Interfaces:  interfacesOf(s),
		Routing:     routingOf(s),
	}
	if s.NeedsMarks {
		outcome.KubeProxyMode = v1alpha1.KubeProxyIPVS
	}
	if s.APIReachable {
		outcome.API = conditions.APIReachable
	}
	for name, usable := range s.Facts.Schedulers {
		if usable {
			outcome.Schedulers = append(outcome.Schedulers, name)
		}
	}
	slices.Sort(outcome.Schedulers)
	for _, module := range s.Facts.Missing {
		outcome.MissingModules = append(outcome.MissingModules, v1alpha1.MissingModule(module))
	}
	for _, g := range s.Active {
		outcome.Groups = append(outcome.Groups, v1alpha1.GroupStatus{Group: int32(g.Group), Epoch: g.Epoch, Since: timeOf(g.Since)})
	}
	for _, conflict := range s.Conflicts {
		outcome.Conflicts = append(outcome.Conflicts, conditions.Conflict{Addr: conflict.VIP, MAC: conflict.MAC.String(), Peer: conflict.Peer})
	}
	outcome.Unseen = map[int32]string{}
	for _, unseen := range s.Unseen {
		outcome.Unseen[int32(unseen.Group)] = unseen.Node
	}
	if s.Last != nil {
		outcome.LastTransition = new(transitionOf(*s.Last, s.Groups))
	}
	outcome.Transitions = map[int32]v1alpha1.DirectorTransition{}
	for _, t := range s.Transitions {
		outcome.Transitions[int32(t.Group)] = transitionOf(t, s.Groups)
	}
	return outcome
}

// lackingOf returns the first failure that is due to a missing scheduler.
func lackingOf(failures []programmer.Failure) conditions.Failure {
	for _, failure := range failures {
		if named := failureOf(failure.Err); named.Reason == v1alpha1.ReasonSchedulerUnavailable {
			named.Message = fmt.Sprintf("%s: %s", failure.Key, named.Message)
			return named
		}
	}
	return conditions.Failure{}
}

// refusedOf summarizes the rejected VIPs by their number and the first error.
func refusedOf(refused []programmer.Failure) conditions.Failure {
	if len(refused) == 0 {
		return conditions.Failure{}
	}
	named := failureOf(refused[0].Err)
	named.Message = fmt.Sprintf("%d VIPs; %s: %s", len(refused), refused[0].Key, named.Message)
	return named
}

func waitingOf(w director.Waiting) conditions.Failure {
	reasons := map[director.Wait]string{
		director.WaitingForPool:      v1alpha1.ReasonNoDirectorPool,
		director.WaitingForNode:      v1alpha1.ReasonStarting,
		director.WaitingForLink:      v1alpha1.ReasonLinkDown,
		director.WaitingForPlan:      v1alpha1.ReasonStarting,
		director.WaitingForKernel:    v1alpha1.ReasonStarting,
		director.WaitingForHealth:    v1alpha1.ReasonWaitingForVerdicts,
		director.WaitingForPeer:      v1alpha1.ReasonPeerKernelAnswers,
		director.WaitingForPeerGuard: v1alpha1.ReasonUnknownToPeer,
	}
	return conditions.Failure{Reason: reasons[w.For], Message: w.Message}
}

func ipvsOf(s director.Status) conditions.IPVS {
	switch {
	case s.Facts.IPVS:
		return conditions.IPVSAvailable
	case s.Facts.Release != "":
		return conditions.IPVSMissing
	default:
		return conditions.IPVSUnknown
	}
}

func answeringOf(s director.Status) conditions.Answering {
	switch {
	case s.KernelAnswers:
		return conditions.AnsweringAlone
	case s.Announcing && s.Facts.AdoptsAddresses():
		return conditions.AnsweringUnsafe
	case s.Announcing:
		return conditions.AnsweringPeer
	default:
		return conditions.AnsweringStandby
	}
}

// syncingOf converts the status of connection sync. Without a pool it does not count as disabled.
func syncingOf(s director.Status) conditions.Syncing {
	syncing := conditions.Syncing{Disabled: s.Pool != "" && !s.Sync.Enabled, Running: s.Sync.Running}
	if s.Sync.Cold {
		syncing.ColdUntil = s.Sync.ColdUntil.Round(time.Second)
	}
	switch {
	case s.Sync.Err == nil:
	case errors.Is(s.Sync.Err, ipvs.ErrSyncDaemonTaken):
		syncing.Failure = conditions.Failure{Reason: v1alpha1.ReasonSyncDaemonTaken, Message: s.Sync.Err.Error()}
	default:
		syncing.Failure = conditions.Failure{Reason: v1alpha1.ReasonSyncFailed, Message: s.Sync.Err.Error()}
	}
	return syncing
}

// transitionOf converts a transition. It names the group only if the pool has several.
func transitionOf(last roles.Transition, groups int) v1alpha1.DirectorTransition {
	role, of := "Standby", ""
	if last.Active {
		role = "Active"
	}
	if groups > 1 {
		of = fmt.Sprintf(" for group %d", last.Group)
	}
	t := v1alpha1.DirectorTransition{Reason: role + of + ": " + last.Reason, Time: timeOf(last.At)}
	if last.Gap > 0 {
		t.Gap = &metav1.Duration{Duration: last.Gap.Round(time.Millisecond)}
	}
	return t
}

// timeOf truncates a time as the API server does, so that a status equals its stored copy.
func timeOf(t time.Time) metav1.Time { return metav1.NewTime(t.Truncate(time.Second)) }

// failureOf maps an error to a condition reason. Errors that only mean "not yet" map to none.
func failureOf(err error) conditions.Failure {
	var (
		scheduler ipvs.SchedulerUnavailable
		claimed   l2.AddressClaimed
		module    kmod.Missing
	)
	switch {
	case err == nil, errors.Is(err, state.ErrPending), errors.Is(err, programmer.ErrUnconfirmed),
		errors.Is(err, programmer.ErrDirectorsUnknown):
		return conditions.Failure{}
	case errors.Is(err, ipvs.ErrNoIPVS):
		return conditions.Failure{Reason: v1alpha1.ReasonIPVSUnavailable, Message: "the kernel has no IPVS (module ip_vs)"}
	case errors.Is(err, uplink.ErrNeedsGuard):
		return conditions.Failure{Reason: v1alpha1.ReasonGuardDisabled, Message: err.Error()}
	case errors.Is(err, netstate.ErrForwardingDisabled):
		return conditions.Failure{Reason: v1alpha1.ReasonForwardingDisabled, Message: err.Error()}
	case errors.As(err, &claimed):
		return conditions.Failure{Reason: v1alpha1.ReasonAddressClaimed, Message: err.Error()}
	case errors.Is(err, programmer.ErrSourceRangesNotEnforced):
		return conditions.Failure{Reason: v1alpha1.ReasonSourceRangesNotEnforced, Message: err.Error()}
	case errors.As(err, &module):
		return conditions.Failure{Reason: v1alpha1.ReasonModuleMissing, Message: err.Error()}
	case errors.As(err, &scheduler):
		return conditions.Failure{Reason: v1alpha1.ReasonSchedulerUnavailable, Message: scheduler.Error()}
	default:
		return conditions.Failure{Reason: v1alpha1.ReasonKernelError, Message: err.Error()}
	}
}
