package rigtest

import (
	"context"
	"os"
	"path/filepath"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// Files of Debian's keepalived package in the guest.
const (
	// KeepalivedSample is /etc/keepalived/keepalived.conf.sample.
	KeepalivedSample = network.BinDir + "/keepalived.conf.sample"
	// KeepalivedSamples is the directory /usr/share/doc/keepalived/samples.
	KeepalivedSamples = network.BinDir + "/keepalived-samples"
)

// debianPrograms maps Debian packages to a program, followed by others of its directory. The first
// one names their directory in the guest.
var debianPrograms = map[string][]string{
	"keepalived": {"/usr/sbin/keepalived"}, "prometheus": {"/usr/bin/prometheus"}, "vsftpd": {"/usr/sbin/vsftpd"},
	"haproxy": {"/usr/sbin/haproxy"}, "bird2": {"/usr/sbin/bird", "birdc"}, "ntpsec": {"/usr/sbin/ntpd"},
}

// Debian returns the command line that runs bird, haproxy, keepalived, ntpd, prometheus or vsftpd in the guest.
func Debian(program string, args ...string) []string {
	return append(machine.BundleCommand(filepath.Join(network.BinDir, program), program), args...)
}

// guestFiles returns the files that tests need in the guest. Packages are unpacked rather than
// installed, so none of their services start on this machine.
func guestFiles(ctx context.Context) (map[string]string, error) {
	tools, err := toolchain.New(os.Stdout)
	if err != nil {
		return nil, err
	}
	files := map[string]string{filepath.Base(MonitoringDir): filepath.Join(tools.Root, "charts/lvs-operator/monitoring")}
	files[filepath.Base(bgpGuide)] = filepath.Join(tools.Root, "docs/guides/bgp.md")
	files[filepath.Base(UpgradeGuide)] = filepath.Join(tools.Root, "docs/upgrade.md")
	files[filepath.Base(SizingGuide)] = filepath.Join(tools.Root, "docs/guides/sizing.md")
	files[filepath.Base(FloatingGuide)] = filepath.Join(tools.Root, "docs/guides/floating.md")
	files["install.md"] = filepath.Join(tools.Root, "docs/guides/install.md")
	files[filepath.Base(FloatingSample)] = filepath.Join(tools.Root, "config/samples/floating.yaml")
	if files[filepath.Base(ControlPlaneObjects)], err = renderControlPlane(ctx, tools); err != nil {
		return nil, err
	}
	for name, programs := range debianPrograms {
		bundle, err := machine.UnpackProgram(ctx, tools.Cache, name, programs[0], os.Stdout, programs[1:]...)
		if err != nil {
			return nil, err
		}
		files[filepath.Base(programs[0])] = bundle.Dir
	}
	if err := addFRR(ctx, tools, files); err != nil {
		return nil, err
	}
	tree, err := machine.UnpackTree(ctx, tools.Cache, "keepalived", os.Stdout)
	if err != nil {
		return nil, err
	}
	const samples = "usr/share/doc/keepalived/samples"
	if _, err := os.Stat(filepath.Join(tree, samples)); err != nil {
		tree = "/" // The package is installed, so nothing was downloaded.
	}
	files[filepath.Base(KeepalivedSamples)] = filepath.Join(tree, samples)
	files[filepath.Base(KeepalivedSample)] = filepath.Join(tree, "etc/keepalived/keepalived.conf.sample")
	return files, nil
}

// FRRSuites are the Debian suites whose FRR the long scenarios can run.
var FRRSuites = []string{"bookworm", "trixie"}

func addFRR(ctx context.Context, tools *toolchain.Toolchain, files map[string]string) error {
	if !All() {
		return nil
	}
	for _, suite := range FRRSuites {
		bundle, err := machine.UnpackProgramOf(ctx, tools.Cache, suite, "frr", "/usr/lib/frr/zebra", "/usr/lib/frr/bgpd", "/usr/lib/frr/bfdd")
		if err != nil {
			return err
		}
		files["frr-"+suite] = bundle.Dir
	}
	return nil
}
