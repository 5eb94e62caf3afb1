package parsed

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

const (
	// DefaultDrainTimeout is the default of drain.timeout.
	DefaultDrainTimeout = 30 * time.Second
	maxDrainTimeout     = 24 * time.Hour
	maxSlowStart        = time.Hour
	maxQuorum           = 16777215
)

// Policy holds the failure, drain and quorum settings of a VirtualServer.
type Policy struct {
	Quiesce bool
	// OnNodeFailure is empty if Quiesce also applies to a dead node.
	OnNodeFailure           v1alpha1.OnFailure
	DrainTimeout, SlowStart time.Duration
	// KeepUDP lets the UDP flows of a terminating pod finish.
	KeepUDP bool
	// MinWeight is the quorum: a sum of weights or, if percent is set, a percentage of the total.
	MinWeight  uint64
	Percent    bool
	Hysteresis uint64
	Sorry      netip.Addr
	// SorryPort is 0 unless the spec sets one.
	SorryPort uint16
	Overrule  bool
	// Floating is nil unless only one server gets new connections.
	Floating *v1alpha1.Floating
	// PassiveDetection is empty if the pool decides.
	PassiveDetection v1alpha1.PassiveDetection
	// MaxReportedWeight is the largest weight that a health check response may report.
	MaxReportedWeight uint32
	// ConnectionsPerSecond is 0 without a limit.
	ConnectionsPerSecond uint32
	// ClientConnectionsPerSecond is 0 without a limit for each client.
	ClientConnectionsPerSecond uint32
}

func readPolicy(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) error {
	p := &vs.Policy
	switch spec.OnFailure {
	case v1alpha1.OnFailureRemove, "":
	case v1alpha1.OnFailureQuiesce:
		p.Quiesce = true
	default:
		return fmt.Errorf("unknown onFailure %q", spec.OnFailure)
	}
	switch spec.WhenAllFail {
	case v1alpha1.WhenAllFailStop, "":
	case v1alpha1.WhenAllFailOverrule:
		p.Overrule = true
	default:
		return fmt.Errorf("unknown whenAllFail %q", spec.WhenAllFail)
	}
	p.DrainTimeout, p.PassiveDetection = DefaultDrainTimeout, spec.PassiveDetection
	p.OnNodeFailure = spec.OnNodeFailure
	p.Floating = spec.Floating
	if spec.ConnectionLimit != nil {
		p.ConnectionsPerSecond = uint32(max(spec.ConnectionLimit.PerSecond, 0))
		p.ClientConnectionsPerSecond = uint32(max(spec.ConnectionLimit.PerClientPerSecond, 0))
	}
	p.KeepUDP = KeepsUDPFlows(spec)
	if spec.Drain != nil && spec.Drain.Timeout != nil {
		p.DrainTimeout = spec.Drain.Timeout.Duration
	}
	if p.DrainTimeout < 0 || p.DrainTimeout > maxDrainTimeout {
		return fmt.Errorf("drain.timeout %s is out of range", p.DrainTimeout)
	}
	for i := range spec.HealthChecks {
		if httpCheck := spec.HealthChecks[i].HTTP; httpCheck != nil && httpCheck.Weight != nil {
			p.MaxReportedWeight = max(p.MaxReportedWeight, uint32(min(max(httpCheck.Weight.Maximum, 0), MaxWeight)))
		}
	}
	if err := p.readSlowStart(spec); err != nil {
		return err
	}
	if err := p.readQuorum(spec.Quorum); err != nil {
		return err
	}
	return p.readSorryServer(spec.SorryServer, vs.RealServers)
}

// KeepsUDPFlows reports whether UDP flows stay with a terminating pod while it serves. That is the default for
// a Service, whose users expect the behavior of kube-proxy.
func KeepsUDPFlows(spec *v1alpha1.VirtualServerSpec) bool {
	if spec.Drain == nil || spec.Drain.UDPFlows == "" {
		return spec.ServiceName != ""
	}
	return spec.Drain.UDPFlows == v1alpha1.UDPFlowsKeep
}

func (p *Policy) readSlowStart(spec *v1alpha1.VirtualServerSpec) error {
	if spec.SlowStart == nil {
		return nil
	}
	p.SlowStart = spec.SlowStart.Duration.Duration
	if p.SlowStart < 0 || p.SlowStart > maxSlowStart {
		return fmt.Errorf("slowStart.duration %s is out of range", p.SlowStart)
	}
	if spec.Scheduler == v1alpha1.SchedulerWeightedFailover || spec.Scheduler == v1alpha1.SchedulerWeightedOverflow {
		return fmt.Errorf("scheduler %s does not distribute connections by weight, so it does not support slowStart", spec.Scheduler)
	}
	if spec.Scheduler == v1alpha1.SchedulerMaglevHashing {
		p.SlowStart = 0 // directors would ramp at different times and build different tables
	}
	return nil
}

func (p *Policy) readQuorum(quorum *v1alpha1.Quorum) error {
	p.MinWeight = 1
	if quorum == nil {
		return nil
	}
	if quorum.Hysteresis < 0 || quorum.Hysteresis > maxQuorum {
		return fmt.Errorf("hysteresis %d is out of range", quorum.Hysteresis)
	}
	p.Hysteresis = uint64(quorum.Hysteresis)
	if quorum.MinimumWeight.Type == intstr.String {
		text, isPercent := strings.CutSuffix(quorum.MinimumWeight.StrVal, "%")
		percent, err := strconv.ParseUint(text, 10, 7)
		if err != nil || !isPercent || percent < 1 || percent > 100 {
			return fmt.Errorf("minimumWeight %.40q must be a number, or a percentage from 1%% to 100%%", quorum.MinimumWeight.StrVal)
		}
		p.MinWeight, p.Percent = percent, true
		return nil
	}
	minimum := cmp.Or(quorum.MinimumWeight.IntVal, 1)
	if minimum < 1 || minimum > maxQuorum {
		return fmt.Errorf("minimumWeight %d is out of range", minimum)
	}
	p.MinWeight = uint64(minimum)
	if p.Hysteresis >= p.MinWeight {
		return fmt.Errorf("hysteresis %d must be less than minimumWeight %d, or the quorum could never be lost", p.Hysteresis, p.MinWeight)
	}
	return nil
}

func (p *Policy) readSorryServer(sorry *v1alpha1.SorryServer, realServers []RealServer) error {
	if sorry == nil {
		return nil
	}
	addr, err := iprange.ParseAddr(string(sorry.Address))
	if err != nil {
		return fmt.Errorf("sorry server: %w", err)
	}
	if slices.ContainsFunc(realServers, func(r RealServer) bool { return r.Addr == addr }) {
		return fmt.Errorf("sorry server %s is also a real server", addr)
	}
	if sorry.Port < 0 || sorry.Port > maxPort {
		return fmt.Errorf("port %d of the sorry server is out of range", sorry.Port)
	}
	p.Sorry, p.SorryPort = addr, uint16(sorry.Port)
	return nil
}
