package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/kubevip"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

const importHelp = `Convert the configuration of another load balancer to chart values or a DirectorPool, and to
VirtualServers. The command writes YAML to standard output. It needs no cluster and changes nothing.

The format of each file is detected, and "-" is standard input:
  keepalived.conf   with its includes; name the files of all directors together
  ldirectord.cf
  ipvsadm -S -n     its output
  MetalLB           address pools, advertisements and BGP peers, as YAML or JSON
  kube-vip          its static pod or DaemonSet, its ConfigMap, and Services

--output selects what to print:
  values            chart values that create the DirectorPool; the default for kube-vip
  virtualservers    the VirtualServers, to apply after the values
  manifest          the DirectorPool and the VirtualServers; the default for other input.
                    Do not apply it over the chart's pool, whose spec.allow it would replace.

The output follows what the old program does, even where the file seems to mean something
else. Standard error lists those places, and everything that is left out, by file and line:
  error     the output lacks something or needs a decision
  warning   the output works, but perhaps not as you expect
  note      the setting is not needed

A VRRP address without a virtual server becomes a floating address. Its VirtualServer is
commented out until the files, --vrrp-host and --vrrp-check give its hosts and a health check.

After errors, the last line is the command to run next, with placeholders for the missing facts.
An error about a setting without an equivalent names the value of --accept that makes it a warning.

VirtualServers go into the namespace "default" unless you set --namespace.

Exit status: 0 no errors; 1 the output needs manual work; 2 there is no output.`

const importExample = `  kubectl lvs import lb1/keepalived.conf lb2/keepalived.conf -o values
  kubectl lvs import lb1/keepalived.conf lb2/keepalived.conf -o virtualservers > lvs.yaml
  kubectl lvs import keepalived.conf --vrrp-host 192.0.2.11=150,192.0.2.12=100 --vrrp-check vip:80
  kubectl lvs import ldirectord.cf --fwmark 1=192.0.2.1:21,1=192.0.2.1:50000-50100
  ssh lb1 ipvsadm -S -n | kubectl lvs import -
  kubectl get ipaddresspools,l2advertisements,bgpadvertisements,bgppeers.metallb.io,bfdprofiles,communities -A -o yaml |
    kubectl lvs import - -o values
  kubectl lvs import /etc/kubernetes/manifests/kube-vip.yaml --range 192.0.2.200-192.0.2.220`

var importFormats = []string{string(importer.FormatValues), string(importer.FormatVirtualServers), string(importer.FormatManifest)}

const allMessagesFlag = "all-messages"

// importFlags are the flags that importer.Options does not take as they are.
type importFlags struct {
	format                                    string
	marks, hosts, checks, ranges, podNetworks []string
	allMessages                               bool
}

func (s *session) importCommand() *cobra.Command {
	options := importer.Options{FS: source.HostFS{}, Options: model.Options{Marks: model.Marks{}}}
	var raw importFlags
	cmd := &cobra.Command{
		Use: "import FILE...", Short: "Convert a keepalived, ldirectord, ipvsadm, MetalLB or kube-vip configuration",
		Long: importHelp, Example: importExample,
		RunE: func(cmd *cobra.Command, files []string) error {
			if len(files) == 0 {
				return fmt.Errorf(`a file, or "-" for standard input, is required: %s`, cmd.UseLine())
			}
			if err := raw.parse(files, &options); err != nil {
				return err
			}
			options.Namespace, options.Stdin = *s.config.Namespace, cmd.InOrStdin()
			return s.runImport(cmd.Context(), importCall{files: files, flags: givenFlags(cmd), allMessages: raw.allMessages}, options)
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&raw.format, "output", "o", "", "What to print: "+strings.Join(importFormats, ", "))
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(importFormats, cobra.ShellCompDirectiveNoFileComp))
	flags.StringVar(&options.Pool, "pool", "default", "Name of the DirectorPool")
	flags.StringSliceVar(&raw.marks, "fwmark", nil, "Traffic that the firewall marks, as MARK=ADDRESS:PORT[-PORT][/PROTOCOL]")
	flags.StringSliceVar(&options.ConfigIDs, "config-id", nil,
		"Hosts for which to evaluate keepalived's @ conditions (default: all that they name)")
	flags.StringSliceVar(&raw.hosts, "vrrp-host", nil, "Hosts of a floating address, as ADDRESS=FILE or ADDRESS=PRIORITY[@INSTANCE]")
	flags.StringSliceVar(&raw.checks, "vrrp-check", nil,
		"Check for floating addresses without a usable script: vip:PORT, PORT of the hosts' own addresses, or icmp; "+
			"ADDRESS=CHECK replaces all scripts of that address")
	flags.StringSliceVar(&raw.ranges, "range", nil,
		"Addresses for kube-vip's Services besides those of its ConfigMap, as a CIDR or FIRST-LAST")
	flags.StringSliceVar(&raw.podNetworks, "pod-network", nil, "The cluster's pod networks, for kube-vip's egress, as CIDRs")
	flags.StringSliceVar(&options.Accepted, "accept", nil, "Errors to turn into warnings, by the names that they give, such as notify")
	flags.BoolVar(&raw.allMessages, allMessagesFlag, false, "Also print the many messages that differ only in a name or an address")
	return cmd
}

func (f importFlags) parse(files []string, options *importer.Options) (err error) {
	if f.format != "" && !slices.Contains(importFormats, f.format) {
		return fmt.Errorf("--output %q is not one of %s", f.format, strings.Join(importFormats, ", "))
	}
	options.Format = importer.Format(f.format)
	for _, mark := range f.marks {
		if err := options.Marks.Add(mark); err != nil {
			return fmt.Errorf("--fwmark %w", err)
		}
	}
	parseHost := func(text string) (model.Host, error) { return model.ParseHost(text, files) }
	if options.Hosts, err = parseEach("--vrrp-host", f.hosts, parseHost); err != nil {
		return err
	}
	if options.Checks, err = parseEach("--vrrp-check", f.checks, model.ParseCheck); err != nil {
		return err
	}
	if options.PodNetworks, err = parseEach("--pod-network", f.podNetworks, kubevip.ParseRange); err != nil {
		return err
	}
	options.Ranges, err = parseEach("--range", f.ranges, kubevip.ParseRange)
	return err
}

func parseEach[T any](flag string, texts []string, parse func(string) (T, error)) (values []T, err error) {
	for _, text := range texts {
		value, err := parse(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("%s %w", flag, err)
		}
		values = append(values, value)
	}
	return values, nil
}

// runImport returns as soon as ctx ends. Reading, converting and writing to a pipe cannot be canceled,
// so they run in a goroutine that ends with the process.
func (s *session) runImport(ctx context.Context, call importCall, options importer.Options) error {
	done := make(chan error, 1)
	go func() { done <- s.writeImport(call, options) }()
	select {
	case <-ctx.Done():
		// A message could block on the same pipe.
		return exitUnknown
	case err := <-done:
		return err
	}
}

func (s *session) writeImport(call importCall, options importer.Options) error {
	result, err := importer.Import(call.files, options)
	if err != nil {
		return err
	}
	output, err := result.Output()
	if err != nil {
		return err
	}
	if _, err := s.stdout.Write(output); err != nil {
		return err
	}
	messages := result.Messages
	if call.allMessages {
		messages = result.AllMessages
	}
	for _, line := range messages() {
		printLine(s.stderr, "%s", line)
	}
	failures := result.Report.Count(source.Error)
	remedies, _ := result.Report.Remedies()
	switch {
	case len(output) > 0:
	case len(remedies) > 0:
		call.printRetry(s.stderr, "There is no output.", result.Report)
		return exitUnknown
	case result.Pool != nil && result.Format == importer.FormatVirtualServers:
		return errors.New("the input has no virtual server; --output values prints all that it has")
	case failures > 0:
		return exitUnknown // The messages already give the cause.
	default:
		return errors.New("the input has no virtual server or address pool that can be imported")
	}
	if failures > 0 {
		call.printRetry(s.stderr, importCounts(result)+" The output is incomplete.", result.Report)
		return exitNegative
	}
	printLine(s.stderr, "%s %s", importCounts(result), nextStep(result))
	return nil
}
