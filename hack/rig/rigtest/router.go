package rigtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// prepareRouter makes a host hash addresses and ports, and writes its configuration file. Policy 1
// would use the random hash of the sender's socket, which survives a veth pair.
func prepareRouter(t *testing.T, host, config string) (file string) {
	t.Helper()
	for _, family := range []string{"net.ipv4.", "net.ipv6."} {
		Must(t, network.Sysctl(host, family+"fib_multipath_hash_fields=0x37", family+"fib_multipath_hash_policy=3"))
	}
	file = filepath.Join(network.StateDir(host), "router.conf")
	Must(t, os.WriteFile(file, []byte(config), 0o644))
	return file
}

func birdSocket(host string) string { return filepath.Join(network.StateDir(host), "bird.ctl") }

// StartBIRD runs Debian's BIRD on a host until the test ends.
func StartBIRD(t *testing.T, host, config string) *network.Process {
	t.Helper()
	return Start(t, host, Debian("bird", "-f", "-c", prepareRouter(t, host, "log stderr all;\n"+config), "-s", birdSocket(host))...)
}

// BIRDScript returns a shell script that sends a command to a host's BIRD.
func BIRDScript(host, command string) string {
	return strings.Join(append(machine.BundleCommand(filepath.Join(network.BinDir, "bird"), "birdc"), "-s", birdSocket(host), command, "|| true"), " ")
}

// StartFRR runs the FRR of one of FRRSuites on a host until the test ends. The configuration is that of bgpd.
func StartFRR(t *testing.T, host, suite, config string) {
	t.Helper()
	// The group's name is compiled in.
	Sh(t, host, "grep -qs frrvty /etc/group || echo frrvty:x:990:root >>/etc/group")
	Sh(t, host, "for dir in /var/run /run /var/lib /var/tmp; do mkdir -p $dir/frr/"+host+"; done")
	for daemon, file := range map[string]string{"zebra": os.DevNull, "bfdd": os.DevNull, "bgpd": prepareRouter(t, host, config)} {
		Start(t, host, append(machine.BundleCommand(filepath.Join(network.BinDir, "frr-"+suite), daemon),
			"--pathspace", host, "--user", "root", "--group", "root", "--vty_port", "0", "--log", "stdout", "--config_file", file)...)
	}
}
