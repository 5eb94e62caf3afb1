// Package importer converts the configuration of other load balancers to a DirectorPool or its chart
// values, and VirtualServers. It uses no cluster and no network. Start with Import.
//
// Package source reads the files, one package for each format parses them, and package model builds
// the objects.
package importer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/ipvsadm"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/keepalived"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/kubevip"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/ldirectord"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/metallb"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

const defaultName = "default"

// Options configure an import. The namespace and the pool default to "default".
type Options struct {
	model.Options
	// ConfigIDs are the hosts for which keepalived's conditions are evaluated.
	ConfigIDs []string
	// Ranges are further addresses for kube-vip's Services.
	Ranges []v1alpha1.AddressRange
	// PodNetworks are the cluster's pod networks, for kube-vip's egress.
	PodNetworks []v1alpha1.AddressRange
	// Accepted names the errors that become warnings.
	Accepted []string
	// Format defaults to FormatValues if all input is kube-vip's, and otherwise to FormatManifest.
	Format Format
	// FS holds the files. Stdin is the file "-".
	FS    fs.FS
	Stdin io.Reader
}

// Result holds the objects, and the diagnostics about everything that they do not reproduce.
type Result struct {
	model.Objects
	Report source.Report
	Format Format
}

// Import converts files, which may have different formats. The result does not depend on their
// order. An error means that a file is unreadable, has no known format or exceeds a limit.
func Import(names []string, options Options) (Result, error) {
	options.Namespace = cmp.Or(options.Namespace, defaultName)
	options.Pool = cmp.Or(options.Pool, defaultName)
	for _, name := range []string{options.Namespace, options.Pool} {
		if len(validation.IsDNS1123Label(name)) > 0 {
			return Result{}, fmt.Errorf("%q cannot name a namespace or a pool: use at most 63 lowercase letters, digits and hyphens", name)
		}
	}
	r := reader{Options: options, loader: source.Loader{FS: options.FS}, report: source.Report{}}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if err := r.read(name); err != nil {
			return Result{}, err
		}
	}
	kubeVIP := r.readObjects()
	if kubeVIP == nil && len(options.Ranges) > 0 {
		return Result{}, errors.New("--range applies to kube-vip, which the input does not contain")
	}
	if kubeVIP == nil && len(options.PodNetworks) > 0 {
		return Result{}, errors.New("--pod-network applies to kube-vip, which the input does not contain")
	}
	objects, err := model.Build(r.configs, options.Options, r.report)
	r.accept()
	result := Result{Objects: objects, Report: r.report, Format: cmp.Or(options.Format, FormatManifest)}
	if result.Pool == nil {
		return result, err
	}
	var servicesPos, kubeVIPPos source.Pos
	if i := slices.IndexFunc(r.configs, func(c *model.Config) bool { return len(c.Pool.Allow) > 0 }); i >= 0 {
		servicesPos = r.configs[i].Pos
	}
	if kubeVIP != nil {
		kubeVIPPos = kubeVIP.Pos
	}
	if kubeVIP != nil && len(r.configs) == 1 {
		result.Format = cmp.Or(options.Format, FormatValues)
	}
	result.reportChartValues(servicesPos, kubeVIPPos)
	return result, nil
}

// accept turns the accepted errors into warnings.
func (r *reader) accept() {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(r.Accepted))) {
		if found := r.report.Accept(name); !found && len(r.configs) > 0 {
			r.report.Warnf(r.configs[0].Pos, "--accept %.60s has no effect: no error names it", name)
		}
	}
}

// readObjects converts the Kubernetes objects. It returns kube-vip's configuration, if there is one.
func (r *reader) readObjects() *model.Config {
	metalLB, others := metallb.Read(r.objects, r.report)
	options := kubevip.Options{Ranges: r.Ranges, PodNetworks: r.PodNetworks}
	if metalLB != nil {
		options.MetalLB = metalLB.Pool.Allow
	}
	kubeVIP, others := kubevip.Read(others, options, r.report)
	for _, o := range others {
		manifest.ReportOther(o, r.report)
	}
	for _, config := range []*model.Config{metalLB, kubeVIP} {
		if config != nil {
			r.configs = append(r.configs, config)
		}
	}
	return kubeVIP
}

type reader struct {
	Options
	loader  source.Loader
	report  source.Report
	configs []*model.Config
	// objects are converted together, after the other files.
	objects []manifest.Object
}

// The first line that matches one of these determines the format of a file.
var (
	keepalivedLine = regexp.MustCompile(`^(@\S+\s+)?((global_defs|vrrp_\w+|virtual_server\w*|static_\w+|include[rmwba]?)([\s{]|$)|\$\w+=|~SEQ|~LST)`)
	ldirectordLine = regexp.MustCompile(`^virtual6?\s*=`)
	ipvsadmLine    = regexp.MustCompile(`^(\S*ipvsadm\s+)?(-A|--add-service)\s`)
	manifestLine   = regexp.MustCompile(`^(\{.*)?["']?(apiVersion|kind)["']?\s*:`)
)

func (r *reader) read(name string) (err error) {
	var file source.File
	if name == "-" {
		file, err = r.loader.Read(source.Stdin, r.Stdin)
	} else {
		file, err = r.loader.Load(name)
	}
	if err != nil {
		return err
	}
	for at, line := range file.Lines() {
		line = strings.TrimSpace(source.Plain(line))
		switch {
		case keepalivedLine.MatchString(line):
			configs, err := keepalived.Read(file, r.ConfigIDs, &r.loader, r.report)
			r.configs = append(r.configs, configs...)
			return err
		case ldirectordLine.MatchString(line):
			return r.add(ldirectord.Read(file, r.report))
		case ipvsadmLine.MatchString(line):
			return r.add(ipvsadm.Read(file, r.report))
		case manifestLine.MatchString(line):
			objects, err := manifest.Decode(file)
			if err != nil {
				return fmt.Errorf("%s: %w", file.Name, err)
			}
			r.objects = append(r.objects, objects...)
			return nil
		case strings.HasPrefix(line, "IP Virtual Server version"):
			return fmt.Errorf("%s: this is the output of ipvsadm -L; use that of ipvsadm -S -n", at)
		}
	}
	return fmt.Errorf("%s: not a keepalived.conf, an ldirectord.cf, the output of ipvsadm -S or a manifest of MetalLB or kube-vip; "+
		"instead of Helm values, import the output of helm get manifest", file.Name)
}

func (r *reader) add(config *model.Config, err error) error {
	r.configs = append(r.configs, config)
	return err
}
