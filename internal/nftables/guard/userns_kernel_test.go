//go:build kernel

package guard_test

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// Since Linux 7.2, rules in a user namespace may not change packets. The test runs itself again in one.
func TestTablesLoadInAUserNamespace(t *testing.T) {
	ns := netlab.New(t)
	missing, err := guardOf(ns).MissingModules(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ensure(t, guardOf(ns), guard.Settings{Uplink: "eth0", Directors: uplink.Directors, Features: guard.Marked, Missing: missing})
	service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: 80}
	hop := &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}
	if err := hop.Set(t.Context(), netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{service: {}}}); err != nil {
		t.Fatal(err)
	}
	if os.Getenv("IN_USER_NAMESPACE") != "" {
		return
	}
	if len(missing) > 0 {
		t.Errorf("the initial user namespace lacks %v", missing)
	}
	root := []syscall.SysProcIDMap{{Size: 1}}
	command := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), "IN_USER_NAMESPACE=1")
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET, UidMappings: root, GidMappings: root}
	if output, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
}
