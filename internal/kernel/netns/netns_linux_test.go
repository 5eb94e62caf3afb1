package netns

import (
	"errors"
	"os"
	"testing"

	libnetns "github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

func TestSecondCloseLeavesReusedDescriptorOpen(t *testing.T) {
	// Open needs CAP_SYS_ADMIN for another namespace, and Close works on any descriptor.
	openNull := func() int {
		fd, err := unix.Open(os.DevNull, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		return fd
	}
	fd := openNull()
	n := &Namespace{Options: Options{NetNS: os.DevNull}, handle: libnetns.NsHandle(fd)}
	if err := n.Close(); err != nil {
		t.Fatalf("Close() = %v", err)
	}
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); !errors.Is(err, unix.EBADF) {
		t.Fatalf("F_GETFD after Close() = %v, want EBADF", err)
	}

	reused := openNull() // The kernel assigns the lowest free number.
	if err := n.Close(); err != nil {
		t.Errorf("second Close() = %v, want nil", err)
	}
	if err := unix.Close(reused); err != nil {
		t.Errorf("the second Close() closed an unrelated descriptor: %v", err)
	}
}
