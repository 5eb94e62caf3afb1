package model

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
	"github.com/lvs-operator/lvs-operator/internal/health"
)

const maxChecks = 8

// checkMerger turns the checks of each server into checks that all share.
type checkMerger struct{ source.Report }

// sharedChecks returns the checks of a VirtualServer. The files configure checks for each server,
// and one server's check could take another out of service, so only those of all servers are kept.
func (b checkMerger) sharedChecks(servers []Server, spec *v1alpha1.VirtualServerSpec) (shared []v1alpha1.HealthCheck) {
	lists, ports := make([][]Check, len(servers)), make([]int32, len(servers))
	for i, server := range servers {
		ports[i] = cmp.Or(spec.RealServers[i].Port, singlePort(spec))
		lists[i] = b.validChecks(server, ports[i])
	}
	shared = b.takeCommon(lists, ports)
	for _, list := range lists {
		for i, check := range list {
			if check.HTTP != nil && check.HTTP.Body != nil {
				b.Acceptablef(check.Pos, "check-bodies",
					"the expected body is not imported: checks apply to all real servers, and not all expect this one")
				list[i].HTTP = new(*check.HTTP)
				list[i].HTTP.Body = nil
			}
		}
	}
	shared = append(shared, b.takeCommon(lists, ports)...)
	rest, instead := slices.Concat(lists...), ""
	if len(shared) == 0 && len(rest) > 0 && singlePort(spec) != 0 && spec.Ports[0].Protocol == v1alpha1.ProtocolTCP {
		shared = append(shared, schedule(rest[0].HealthCheck))
		instead = "; a TCP check replaces it"
	}
	for _, check := range rest {
		b.Acceptablef(check.Pos, "unshared-checks",
			"the check is not imported: checks apply to all real servers, and not all have this one%s", instead)
	}
	for i := range shared {
		shared[i].Name = strings.ToLower(string(shared[i].Type))
		if i > 0 {
			shared[i].Name += "-" + strconv.Itoa(i+1)
		}
	}
	return shared
}

// takeCommon removes and returns the checks that all lists have, either on each server's own port or
// on one fixed port.
func (b checkMerger) takeCommon(lists [][]Check, ports []int32) (shared []v1alpha1.HealthCheck) {
	for _, check := range slices.Clone(lists[0]) {
		switch {
		case check.Port == ports[0] && b.take(lists, check, ports):
			check.Port = 0
		case !b.take(lists, check, slices.Repeat([]int32{check.Port}, len(lists))):
			continue
		}
		shared = append(shared, check.HealthCheck)
	}
	return shared
}

// take removes a check from all lists, if each has it with the corresponding port.
func (b checkMerger) take(lists [][]Check, check Check, ports []int32) bool {
	found := make([]int, len(lists))
	for i, list := range lists {
		found[i] = slices.IndexFunc(list, func(c Check) bool { return c.Port == ports[i] && reflect.DeepEqual(request(c), request(check)) })
		if found[i] < 0 {
			return false
		}
	}
	for i, j := range found {
		if other := lists[i][j]; schedule(other.HealthCheck) != schedule(check.HealthCheck) {
			b.Warnf(other.Pos, "checks apply to all real servers, so this one gets the timing of %s", check.Pos)
		}
		lists[i] = slices.Delete(lists[i], j, j+1)
	}
	return true
}

// request returns what a check sends and expects.
func request(c Check) v1alpha1.HealthCheck {
	options := health.OptionsOf(c.HealthCheck)
	options.Type = c.Type
	return options
}

// schedule returns a TCP check with the timing of c.
func schedule(c v1alpha1.HealthCheck) v1alpha1.HealthCheck {
	c.Type = v1alpha1.HealthCheckTCP
	c.Port = 0
	c.HTTP = nil
	c.SMTP = nil
	c.DNS = nil
	c.UDP = nil
	c.TLS = nil
	return c
}

// validChecks returns the checks of a server that the API accepts, with explicit ports.
func (b checkMerger) validChecks(server Server, defaultPort int32) (valid []Check) {
	for _, c := range server.Checks {
		err := validateRequest(&c.HealthCheck)
		c.Port = cmp.Or(c.Port, server.Port, defaultPort)
		switch {
		case len(valid) == maxChecks:
			err = fmt.Errorf("a VirtualServer has at most %d", maxChecks)
		case c.Type == v1alpha1.HealthCheckICMP:
			c.Port = 0
		case c.Port == 0:
			err = errors.New("it needs a port")
		}
		if err != nil {
			b.Acceptablef(c.Pos, "unsupported-checks", "the check is not imported: %v", err)
			continue
		}
		c.Interval.Duration = clamp(b.Report, c.Pos, "interval", c.Interval.Duration, 100*time.Millisecond, time.Hour)
		c.Timeout.Duration = clamp(b.Report, c.Pos, "timeout", c.Timeout.Duration, 10*time.Millisecond, 5*time.Minute)
		c.RetryInterval.Duration = clamp(b.Report, c.Pos, "retryInterval", c.RetryInterval.Duration, 10*time.Millisecond, time.Hour)
		c.FailureThreshold = clamp(b.Report, c.Pos, "failureThreshold", c.FailureThreshold, 1, 100)
		c.SuccessThreshold = clamp(b.Report, c.Pos, "successThreshold", cmp.Or(c.SuccessThreshold, 1), 1, 100)
		valid = append(valid, c)
	}
	return valid
}

func clamp[T cmp.Ordered](report source.Report, at source.Pos, field string, value, low, high T) T {
	limited := min(max(value, low), high)
	if limited != value {
		report.Warnf(at, "the check's %s of %v is out of range; using %v", field, value, limited)
	}
	return limited
}
