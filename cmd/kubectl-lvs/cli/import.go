package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

const importHelp = `Convert the configuration of another load balancer to a DirectorPool and VirtualServers.
The command writes YAML to standard output. It needs no cluster and changes nothing.

The format of each file is detected, and "-" is standard input:
  keepalived.conf   with its includes; name the files of all directors together
  ldirectord.cf
  ipvsadm -S -n     its output
  MetalLB           address pools, advertisements and BGP peers, as YAML or JSON

The output follows what the old program does, even where the file seems to mean something
else. Standard error lists those places, and everything that is left out, by file and line:
  error     the output lacks something or needs a decision
  warning   the output works, but perhaps not as you expect
  note      the setting is not needed

A VRRP address without a virtual server becomes a floating address. Its VirtualServer is
commented out if a health check, a host or a priority is missing.

VirtualServers go into the namespace "default" unless you set --namespace. If the cluster
already has the DirectorPool, merge the two: applying the output replaces its spec.allow.

Exit status: 0 no errors; 1 the output needs manual work; 2 there is no output.`

func (s *session) importCommand() *cobra.Command {
	options := importer.Options{FS: source.HostFS{}, Options: model.Options{Marks: model.Marks{}}}
	var marks, hosts []string
	cmd := &cobra.Command{
		Use: "import FILE...", Short: "Convert a keepalived, ldirectord, ipvsadm or MetalLB configuration", Long: importHelp,
		Example: `  kubectl lvs import lb1/keepalived.conf lb2/keepalived.conf > lvs.yaml
  kubectl lvs import keepalived.conf --vrrp-host 192.0.2.11=150,192.0.2.12=100
  kubectl lvs import ldirectord.cf --fwmark 1=192.0.2.1:21,1=192.0.2.1:50000-50100
  ssh lb1 ipvsadm -S -n | kubectl lvs import -
  kubectl get ipaddresspools,l2advertisements,bgpadvertisements,bgppeers.metallb.io,bfdprofiles,communities -A -o yaml | kubectl lvs import -`,
		RunE: func(cmd *cobra.Command, files []string) error {
			if len(files) == 0 {
				return fmt.Errorf(`a file, or "-" for standard input, is required: %s`, cmd.UseLine())
			}
			for _, mark := range marks {
				if err := options.Marks.Add(mark); err != nil {
					return fmt.Errorf("--fwmark %w", err)
				}
			}
			for _, text := range hosts {
				host, err := model.ParseHost(text, files)
				if err != nil {
					return fmt.Errorf("--vrrp-host %w", err)
				}
				options.Hosts = append(options.Hosts, host)
			}
			options.Namespace, options.Stdin = *s.config.Namespace, cmd.InOrStdin()
			return s.runImport(cmd.Context(), files, options)
		},
	}
	cmd.Flags().StringVar(&options.Pool, "pool", "default", "Name of the DirectorPool")
	cmd.Flags().StringSliceVar(&marks, "fwmark", nil, "Traffic that the firewall marks, as MARK=ADDRESS:PORT[-PORT][/PROTOCOL]")
	cmd.Flags().StringSliceVar(&options.ConfigIDs, "config-id", nil, "Hosts for which to evaluate keepalived's @ conditions (default: all that they name)")
	cmd.Flags().StringSliceVar(&hosts, "vrrp-host", nil, "Hosts of a floating address, as ADDRESS=FILE or ADDRESS=PRIORITY")
	return cmd
}

// runImport returns as soon as ctx ends. Reading, converting and writing to a pipe cannot be canceled,
// so they run in a goroutine that ends with the process.
func (s *session) runImport(ctx context.Context, files []string, options importer.Options) error {
	done := make(chan error, 1)
	go func() { done <- s.writeImport(files, options) }()
	select {
	case <-ctx.Done():
		// A message could block on the same pipe.
		return exitUnknown
	case err := <-done:
		return err
	}
}

func (s *session) writeImport(files []string, options importer.Options) error {
	result, err := importer.Import(files, options)
	if err != nil {
		return err
	}
	manifest, err := result.YAML()
	if err != nil {
		return err
	}
	if _, err := s.stdout.Write(manifest); err != nil {
		return err
	}
	for _, line := range result.Messages() {
		printLine(s.stderr, "%s", line)
	}
	failures := result.Report.Count(source.Error)
	if result.Pool == nil && failures > 0 {
		return exitUnknown // The messages already give the cause.
	}
	if result.Pool == nil {
		return errors.New("the input has no virtual server or address pool that can be imported")
	}
	printLine(s.stderr, "VirtualServers: %d, errors: %d, warnings: %d. If DirectorPool %s exists, merge it with the output before you apply.",
		len(result.VirtualServers), failures, result.Report.Count(source.Warning), result.Pool.Name)
	if failures > 0 {
		return exitNegative
	}
	return nil
}
