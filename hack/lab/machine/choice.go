package machine

import (
	"cmp"
	"fmt"
	"os"
	"strings"
)

// Choice names one of the kernels that a guest can boot.
type Choice string

// Kernel choices.
const (
	// Stable is the kernel of this host's Debian release.
	Stable Choice = "stable"
	// Debian12 and Debian13 are the kernels of those releases, on any host.
	Debian12 Choice = "6.1"
	Debian13 Choice = "6.12"
	// New is Debian's newest kernel, which its next release and other distributions will soon have.
	New Choice = "new"
)

// Choices describes the valid names, for help texts and errors.
const Choices = "6.1, 6.12, new (Debian's newest) or stable (that of this host's Debian release)"

// DefaultChoice returns the kernel that make's variable KERNEL names, or Stable.
func DefaultChoice() Choice { return cmp.Or(Choice(os.Getenv("LVS_KERNEL")), Stable) }

// ParseChoice returns the Choice with this name.
func ParseChoice(name string) (Choice, error) {
	_, err := Choice(name).suite()
	return Choice(name), err
}

// suite returns the Debian suite that has the kernel.
func (c Choice) suite() (string, error) {
	switch c {
	case Stable:
		return hostChoice().suite()
	case Debian12:
		return "bookworm", nil
	case Debian13:
		return "trixie", nil
	case New:
		return "sid", nil
	default:
		return "", fmt.Errorf("kernel %q: use %s", c, Choices)
	}
}

func hostChoice() Choice {
	version, err := os.ReadFile("/etc/debian_version")
	if err == nil && strings.HasPrefix(string(version), "12.") {
		return Debian12
	}
	return Debian13
}
