package app

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/platform/version"
)

const sizeTableUsage = `director size-table sets the size of the IPVS connection table for the next time that modprobe loads
ip_vs. The host's own setting takes precedence. A failed write is only a warning, so that the director still starts.

Flags:
`

// loadedBitsFile exists while ip_vs is loaded or built in.
const loadedBitsFile = "/sys/module/ip_vs/parameters/conn_tab_bits"

// sizeTable runs in an init container, and returns the exit status.
func sizeTable(args []string, stdout, stderr io.Writer) int {
	f := pflag.NewFlagSet("size-table", pflag.ContinueOnError)
	f.Usage = func() {}
	bits := f.Int("bits", ipvs.MaxTableBits, "the table gets 2^bits buckets")
	dir := f.String("modprobe-dir", "/run/modprobe.d", "mount point of the node's /run/modprobe.d")
	// The chart of 0.9.0 passes this flag.
	printsVersion := f.Bool("version", false, "print the version first")
	switch err := f.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(stdout, sizeTableUsage, f.FlagUsages())
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "director: %v\n", err)
		return 2
	case f.NArg() > 0:
		fmt.Fprintf(stderr, "director: unknown argument %q; see size-table --help\n", f.Arg(0))
		return 2
	case *bits < ipvs.MinTableBits || *bits > ipvs.MaxTableBits:
		fmt.Fprintf(stderr, "director: --bits %d must be from %d to %d\n", *bits, ipvs.MinTableBits, ipvs.MaxTableBits)
		return 2
	case *printsVersion:
		fmt.Fprintln(stdout, version.Line("director"))
	}
	if err := ipvs.WriteTableBits(*dir, *bits); err != nil {
		fmt.Fprintf(stderr, "director: warning: the size of the IPVS connection table is not set: %v\n", err)
		return 0
	}
	fmt.Fprintf(stdout, "modprobe will load ip_vs with conn_tab_bits=%d, unless the host sets another value.\n", *bits)
	if loaded, err := os.ReadFile(loadedBitsFile); err == nil {
		fmt.Fprintf(stdout, "ip_vs is already loaded, and keeps conn_tab_bits=%s until a reboot.\n", strings.TrimSpace(string(loaded)))
	}
	return 0
}
