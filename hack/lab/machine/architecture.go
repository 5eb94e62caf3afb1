package machine

import (
	"cmp"
	"fmt"
	"os"
)

// Architecture is that of a guest, as both Go and Debian name it.
type Architecture string

// Architectures. The host is always AMD64.
const (
	AMD64 Architecture = "amd64"
	ARM64 Architecture = "arm64"
)

// GuestArchitecture returns the architecture that make's variable ARCH names, or AMD64. ChosenKernel validates it.
func GuestArchitecture() Architecture { return cmp.Or(Architecture(os.Getenv("LVS_ARCH")), AMD64) }

// Emulator returns QEMU's program for the architecture.
func (a Architecture) Emulator() Need {
	if a == ARM64 {
		return Need{File: "qemu-system-aarch64", Package: "qemu-system-arm"}
	}
	return Need{File: "qemu-system-x86_64", Package: "qemu-system-x86"}
}

// suffix distinguishes the architecture's entries in the cache.
func (a Architecture) suffix() (string, error) {
	switch a {
	case AMD64:
		return "", nil
	case ARM64:
		return "-arm64", nil
	default:
		return "", fmt.Errorf("architecture %q: use %s or %s", a, AMD64, ARM64)
	}
}
