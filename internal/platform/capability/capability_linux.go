// Package capability lets a program fail early if it lacks a Linux capability.
package capability

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Capability is one of the first 32 capabilities of Linux.
type Capability struct {
	name string
	bit  int
}

// The capabilities, named as in a securityContext.
var (
	NetAdmin = Capability{"NET_ADMIN", unix.CAP_NET_ADMIN}
	NetRaw   = Capability{"NET_RAW", unix.CAP_NET_RAW}
)

// Require returns an error that names the first capability that this process lacks.
func Require(needed ...Capability) error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		return fmt.Errorf("reading the process's capabilities: %w", err)
	}
	for _, c := range needed {
		if data[0].Effective&(1<<c.bit) == 0 {
			return fmt.Errorf("this command requires the %s capability: run it as root, and in a container, add the capability", c.name)
		}
	}
	return nil
}
