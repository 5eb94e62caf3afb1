package netlab

import (
	"os"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// ipvsFlush is IPVS_CMD_FLUSH of linux/ip_vs.h.
const ipvsFlush = 17

// flushIPVS drops the routes that IPVS has cached in the calling thread's namespace. A route that is cached while the
// namespace is deleted can keep its device in use, which blocks the guest's next modprobe (unregister_netdevice).
func flushIPVS() error {
	if _, err := os.Stat("/proc/net/ip_vs"); os.IsNotExist(err) {
		return nil // The lookup of the family would load the module.
	}
	family, err := netlink.GenlFamilyGet("IPVS")
	if err != nil {
		return err
	}
	request := nl.NewNetlinkRequest(int(family.ID), unix.NLM_F_ACK)
	request.AddRawData([]byte{ipvsFlush, 1, 0, 0}) // struct genlmsghdr
	_, err = request.Execute(unix.NETLINK_GENERIC, 0)
	if os.IsPermission(err) {
		return nil // A user namespace cannot have IPVS services.
	}
	return err
}
