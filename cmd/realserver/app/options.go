package app

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

// defaultStateDir differs from the director's, because one host can run both.
const defaultStateDir = netns.DefaultStateDir + "/realserver"

// minInterval limits the cost of checks.
const minInterval = 100 * time.Millisecond

type options struct {
	flags   *pflag.FlagSet
	command string

	// forwarded are the VIPs whose local clients go to the director: all or none.
	vips, forwarded       []netip.Addr
	tunnelFrom            []netip.Prefix
	once, tunnel, forward bool
	sysctls, stateDir     string
	interval              time.Duration
	version               bool
	logLevel              slog.Level
}

func parse(args []string) (options, error) {
	var o options
	var vips, tunnelFrom []string
	level := "info"
	f := pflag.NewFlagSet("realserver", pflag.ContinueOnError)
	f.SortFlags = false
	f.Usage = func() {}
	f.StringSliceVar(&vips, "vip", nil, "run: a virtual IP address; repeat the flag for several")
	f.BoolVar(&o.tunnel, "tunnel", false, "run: also accept IPIP tunnels, for the forwarding method TUN; requires --tunnel-from")
	f.StringSliceVar(&tunnelFrom, "tunnel-from", nil, "run: the directors' network as a CIDR, or a director's address; repeat the flag for several")
	f.BoolVar(&o.forward, "forward-local-clients", false,
		"run: send this host's own connections to the VIPs through the director, as a floating address needs; they fail without one")
	f.BoolVar(&o.once, "once", false, "run: configure the host and exit; undo with realserver stop")
	f.DurationVar(&o.interval, "check-interval", 10*time.Second, "run: interval between checks, at least 100ms; a removed address is detected immediately")
	f.StringVar(&o.stateDir, "state-dir", defaultStateDir, "directory that records the original settings; it must survive a restart of the process and be cleared by a reboot")
	f.StringVar(&o.sysctls, "proc-sys-net", netns.DefaultSysctls, "mount point of the host's /proc/sys/net")
	f.StringVar(&level, "log-level", level, "run: debug, info, warn or error")
	f.BoolVar(&o.version, "version", false, "print the version and exit")
	o.flags = f
	if err := f.Parse(args); err != nil || o.version {
		return o, err
	}
	commands := []string{"run", "stop", "status"}
	switch rest := f.Args(); {
	case len(rest) == 0:
		return o, errors.New("a command is required: run, stop, status or agent; see --help")
	case rest[0] == "agent":
		return o, errors.New("flags must come after \"agent\"; see realserver agent --help")
	case !slices.Contains(commands, rest[0]):
		return o, fmt.Errorf("unknown command %q; see --help", rest[0])
	case len(rest) > 1:
		return o, fmt.Errorf("unknown argument %q; see --help", rest[1])
	default:
		o.command = rest[0]
	}
	if err := o.logLevel.UnmarshalText([]byte(level)); err != nil {
		return o, fmt.Errorf("--log-level %q must be debug, info, warn or error", level)
	}
	return o, o.validate(vips, tunnelFrom)
}

func (o *options) validate(vips, tunnelFrom []string) error {
	for _, path := range []struct{ flag, value string }{{"proc-sys-net", o.sysctls}, {"state-dir", o.stateDir}} {
		if !filepath.IsAbs(path.value) {
			return fmt.Errorf("--%s %q must be an absolute path", path.flag, path.value)
		}
	}
	if o.command != "run" {
		for _, flag := range []string{"vip", "tunnel", "tunnel-from", "forward-local-clients", "once", "check-interval", "log-level"} {
			if o.flags.Changed(flag) {
				return fmt.Errorf("--%s is for realserver run only", flag)
			}
		}
		return nil
	}
	if o.interval < minInterval {
		return fmt.Errorf("--check-interval %v is less than %v", o.interval, minInterval)
	}
	var err error
	if o.vips, err = realserver.ParseVIPs(vips); err != nil {
		return fmt.Errorf("--vip: %w", err)
	}
	if o.forward {
		o.forwarded = o.vips
	}
	if o.tunnel {
		if o.tunnelFrom, err = realserver.ParseTunnelSources(tunnelFrom, o.vips); err != nil {
			return fmt.Errorf("--tunnel-from: %w", err)
		}
	} else if len(tunnelFrom) > 0 {
		return errors.New("--tunnel-from requires --tunnel")
	}
	return nil
}
