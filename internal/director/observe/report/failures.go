// Package report translates the state of a director's parts into the fields of its status,
// conditions.DirectorOutcome. All functions are pure. Start with Failure.
package report

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// loadModule is the remedy for a missing module, which the operator never loads itself.
const loadModule = "; load the module on the director's node"

// Failure maps an error to a condition reason. Errors that only mean "not yet" map to none.
func Failure(err error) conditions.Failure {
	var (
		scheduler ipvs.SchedulerUnavailable
		claimed   arppolicy.AddressClaimed
		module    kmod.Missing
	)
	switch {
	case err == nil, errors.Is(err, state.ErrPending), errors.Is(err, programmer.ErrUnconfirmed),
		errors.Is(err, programmer.ErrDirectorsUnknown):
		return conditions.Failure{}
	case errors.Is(err, ipvs.ErrNoIPVS):
		return conditions.Failure{Reason: v1alpha1.ReasonIPVSUnavailable, Message: "the kernel has no IPVS (module ip_vs)" + loadModule}
	case errors.Is(err, uplink.ErrNeedsGuard):
		return conditions.Failure{Reason: v1alpha1.ReasonGuardDisabled, Message: err.Error()}
	case errors.Is(err, netstate.ErrForwardingDisabled):
		return conditions.Failure{Reason: v1alpha1.ReasonForwardingDisabled, Message: err.Error()}
	case errors.As(err, &claimed) && claimed.Nodes != "":
		return conditions.Failure{Reason: v1alpha1.ReasonAddressReserved, Message: err.Error()}
	case errors.As(err, &claimed):
		return conditions.Failure{Reason: v1alpha1.ReasonAddressClaimed, Message: err.Error()}
	case errors.Is(err, programmer.ErrSourceRangesNotEnforced):
		return conditions.Failure{Reason: v1alpha1.ReasonSourceRangesNotEnforced, Message: err.Error()}
	case errors.As(err, &module) && strings.HasPrefix(module.Name, "CONFIG_"):
		// This is an option of the kernel's build, so there is no module to load.
		return conditions.Failure{Reason: v1alpha1.ReasonModuleMissing, Message: err.Error()}
	case errors.As(err, &module):
		return conditions.Failure{Reason: v1alpha1.ReasonModuleMissing, Message: err.Error() + loadModule}
	case errors.As(err, &scheduler):
		message := scheduler.Error() + loadModule + ", or use another scheduler"
		return conditions.Failure{Reason: v1alpha1.ReasonSchedulerUnavailable, Message: message}
	default:
		return conditions.Failure{Reason: v1alpha1.ReasonKernelError, Message: err.Error()}
	}
}

// Lacking returns the first failure that is due to a missing scheduler.
func Lacking(failures []programmer.Failure) conditions.Failure {
	for _, failure := range failures {
		if named := Failure(failure.Err); named.Reason == v1alpha1.ReasonSchedulerUnavailable {
			named.Message = fmt.Sprintf("%s: %s", failure.Key, named.Message)
			return named
		}
	}
	return conditions.Failure{}
}

// Refused summarizes the rejected VIPs by their number and the first error.
func Refused(refused []programmer.Failure) conditions.Failure {
	if len(refused) == 0 {
		return conditions.Failure{}
	}
	named := Failure(refused[0].Err)
	named.Message = fmt.Sprintf("%d VIPs; %s: %s", len(refused), refused[0].Key, named.Message)
	return named
}

// Fault converts a fault, and prepends a prefix to its message.
func Fault(fault state.Fault, prefix string) conditions.Failure {
	switch fault.Kind {
	case state.NoFault:
		return conditions.Failure{}
	case state.Down:
		return conditions.Failure{Reason: v1alpha1.ReasonLinkDown, Message: prefix + fault.Message}
	default:
		return conditions.Failure{Reason: v1alpha1.ReasonNeighborsSilent, Message: prefix + fault.Message}
	}
}
