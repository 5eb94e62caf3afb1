package parsed

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// Check is one entry of spec.healthChecks.
type Check struct {
	Name     string
	Type     health.Type
	Question health.Params
	// Port is 0 for the real server's port.
	Port        uint16
	Schedule    health.Schedule
	InitiallyUp bool
	// Protocol is that of Port.
	Protocol netstate.Protocol
	// ReportsWeight means that the response carries the server's weight.
	ReportsWeight bool
	// Endpoint is the address to probe instead of the real server, if valid. If Service is set, the
	// planner fills it in from that Service's endpoints.
	Endpoint netip.Addr
	Service  string
}

func readChecks(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) error {
	for i := range spec.HealthChecks {
		check, err := readCheck(&spec.HealthChecks[i])
		if err != nil {
			return err
		}
		if check.Port == 0 && !check.Type.Portless() && vs.HasRanges() {
			return fmt.Errorf("health check %q requires a port, because the VirtualServer has a port range", check.Name)
		}
		// Other ports of the VIP may belong to another namespace.
		if check.Type == health.VIP && check.Port != 0 && !vs.hasTCPPort(check.Port) {
			return fmt.Errorf("health check %q has the type VIP, so its port must be among the VirtualServer's TCP ports", check.Name)
		}
		vs.Checks = append(vs.Checks, check)
	}
	if check, found := sortAndFindDuplicate(vs.Checks, func(a, b Check) int { return cmp.Compare(a.Name, b.Name) }); found {
		return fmt.Errorf("two health checks are named %q", check.Name)
	}
	return nil
}

func (vs *VirtualServer) hasTCPPort(number uint16) bool {
	return slices.ContainsFunc(vs.Ports, func(p Port) bool { return p.Range().Contains(netstate.TCP, number) })
}

func readCheck(h *v1alpha1.HealthCheck) (Check, error) {
	c := Check{
		Name: cmp.Or(h.Name, defaultCheckName),
		Schedule: health.Schedule{
			Interval:         cmp.Or(h.Interval.Duration, defaultInterval),
			Timeout:          cmp.Or(h.Timeout.Duration, defaultTimeout),
			RetryInterval:    cmp.Or(h.RetryInterval.Duration, defaultRetryInterval),
			FailureThreshold: int(cmp.Or(h.FailureThreshold, defaultFailureThreshold)),
			SuccessThreshold: int(cmp.Or(h.SuccessThreshold, defaultSuccessThreshold)),
		},
		InitiallyUp: h.InitialState == v1alpha1.InitialStateUp,
	}
	s := c.Schedule
	switch {
	case h.Port < 0 || h.Port > maxPort:
		return Check{}, fmt.Errorf("port %d of health check %q is out of range", h.Port, c.Name)
	case min(s.Interval, s.Timeout, s.RetryInterval) <= 0:
		return Check{}, fmt.Errorf("health check %q has a negative duration", c.Name)
	case min(s.FailureThreshold, s.SuccessThreshold) < 1:
		return Check{}, fmt.Errorf("health check %q has a negative threshold", c.Name)
	}
	// The API server stores the default timeout in each object, so the minimum also applies to a timeout that is set.
	c.Schedule.Timeout = max(s.Timeout, health.MinTimeout(h))
	c.Port = uint16(h.Port)
	c.Protocol = netstate.TCP
	if health.Type(h.Type).UsesUDP() {
		c.Protocol = netstate.UDP
	}
	var err error
	if c.Type, c.Question, err = health.Parse(h); err != nil {
		return Check{}, fmt.Errorf("health check %q: %w", c.Name, err)
	}
	return c, c.readHTTP(h.HTTP)
}

// readHTTP parses the settings of an HTTP check that are not part of health.Params.
func (c *Check) readHTTP(httpCheck *v1alpha1.HTTPCheck) error {
	if httpCheck == nil {
		return nil
	}
	c.ReportsWeight = httpCheck.Weight != nil
	if httpCheck.Endpoint == nil {
		return nil
	}
	if c.Port == 0 {
		return fmt.Errorf("health check %q has an endpoint, so it requires a port", c.Name)
	}
	c.Service = httpCheck.Endpoint.ServiceName
	if c.Service != "" {
		return nil
	}
	at, err := iprange.ParseAddr(string(httpCheck.Endpoint.Address))
	if err != nil {
		return fmt.Errorf("health check %q: endpoint: %w", c.Name, err)
	}
	c.Endpoint = at
	return nil
}

// IsControlPlane reports whether a VirtualServer balances over the cluster's API servers.
func IsControlPlane(spec *v1alpha1.VirtualServerSpec) bool {
	return slices.ContainsFunc(spec.HealthChecks, func(c v1alpha1.HealthCheck) bool { return c.Type == v1alpha1.HealthCheckAPIServer })
}
