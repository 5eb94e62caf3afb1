package realserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
)

// Status is the result of "realserver status".
type Status struct {
	// VIPs are the saved VIPs. There are none after an interrupted setup.
	VIPs []netip.Addr
	// Owner names the process that maintains the configuration, if any.
	Owner string
	State loopback.RealServerState
	// TunnelSources and TunnelProblems are empty unless the host has a tunnel.
	TunnelSources  []netip.Prefix
	TunnelProblems []string
	// Forwarded are the VIPs whose local clients go to the director, and ClientProblems what prevents that.
	Forwarded      []netip.Addr
	ClientProblems []string
}

// Complete reports whether the host is configured and has no problems.
func (s Status) Complete() bool {
	return s.recorded() && len(s.VIPs) > 0 && len(s.problems()) == 0
}

// recorded reports whether there are changes to undo.
func (s Status) recorded() bool {
	return len(s.State.Found) > 0 || len(s.State.Recorded) > 0 || len(s.Forwarded) > 0
}

func (s Status) problems() []string {
	problems := Conflicts(s.VIPs, s.State)
	for _, d := range Deviations(s.VIPs, s.State) {
		problems = append(problems, d.String())
	}
	return slices.Concat(problems, s.TunnelProblems, s.ClientProblems)
}

// String formats the status for a terminal.
func (s Status) String() string {
	if !s.recorded() {
		return "This host is not configured as a real server.\n"
	}
	var text strings.Builder
	switch {
	case len(s.VIPs) == 0:
		text.WriteString("The setup was interrupted; run \"realserver stop\" to undo it.\n")
	case !s.Complete():
		text.WriteString("This host is configured as a real server, but has problems.\n")
	default:
		text.WriteString("This host is configured as a real server.\n")
	}
	for _, vip := range s.VIPs {
		if label, found := onLoopback(vip, s.State); found {
			fmt.Fprintf(&text, "  %s on %s\n", vip, label)
		}
	}
	for _, source := range s.TunnelSources {
		fmt.Fprintf(&text, "  tunnels from %s\n", source)
	}
	for _, vip := range s.Forwarded {
		fmt.Fprintf(&text, "  local clients of %s go to the director\n", vip)
	}
	for _, setting := range s.State.Settings {
		if original, recorded := s.State.Found[setting.Path()]; recorded {
			fmt.Fprintf(&text, "  %s = %d (originally %s)\n", sysctlName(setting.Path()), setting.Value, original)
		}
	}
	for _, problem := range s.problems() {
		fmt.Fprintf(&text, "  problem: %s\n", problem)
	}
	if s.Owner == "" {
		text.WriteString("No process maintains this configuration.\n")
	} else {
		fmt.Fprintf(&text, "Maintained by %s.\n", s.Owner)
	}
	return text.String()
}
