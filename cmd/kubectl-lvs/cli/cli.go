// Package cli defines the commands of kubectl lvs, one per file, and prints their results. Start
// with Run.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/platform/version"
)

// exitStatus ends a command that has already printed its result.
type exitStatus int

const (
	// exitNegative is the answer "no". exitUnknown covers every error, so that scripts can tell a
	// broken VIP from a broken connection to the cluster.
	exitNegative exitStatus = 1
	exitUnknown  exitStatus = 2
)

func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// session holds what all commands share.
type session struct {
	config           *genericclioptions.ConfigFlags
	operator, output string
	allNamespaces    bool
	stdout, stderr   io.Writer

	// connect sets these.
	client    *cluster.Client
	namespace string
}

// Run runs the plugin and returns its exit status.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	s := &session{config: genericclioptions.NewConfigFlags(true), stdout: stdout, stderr: stderr}
	root := s.rootCommand()
	root.SetArgs(append([]string{}, args...)) // cobra replaces nil by os.Args.
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	if s.client != nil {
		s.client.Close()
	}
	var status exitStatus
	if err != nil && !errors.As(err, &status) {
		for line := range strings.Lines("error: " + err.Error()) {
			fmt.Fprintln(stderr, printable(strings.TrimSpace(line)))
		}
		status = exitUnknown
	}
	return int(status)
}

func (s *session) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use: "kubectl-lvs", Short: "Inspect and operate lvs-operator",
		Long: `Inspect and operate lvs-operator.

All data comes through the API server, with your own permissions. Traffic figures and
probes need the permission to create pods/portforward in the operator's namespace.
--request-timeout also gives slow directors and agents more time to respond.`,
		Example:     "  kubectl lvs why 192.168.11.200:80\n  kubectl lvs status -A",
		Annotations: map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl lvs"},
		Version:     version.Line("kubectl-lvs"), SilenceUsage: true, SilenceErrors: true,
	}
	root.SetVersionTemplate("{{.Version}}\n")
	s.config.AddFlags(root.PersistentFlags())
	root.PersistentFlags().StringVar(&s.operator, "operator-namespace", "lvs-operator-system", "Namespace in which the operator is installed")
	root.AddCommand(s.whyCommand(), s.statusCommand(), s.topCommand(), s.connectionsCommand(), s.drainCommand(), s.enableCommand(),
		s.handoverCommand(), s.dashboardCommand(), s.checkCommand(), s.importCommand(), s.bugReportCommand(), s.versionCommand())
	s.completeFlags(root)
	return root
}

// connected wraps the body of a command that needs the cluster.
func (s *session) connected(run func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := s.validateOutput(); err != nil {
			return err
		}
		if err := s.connect(); err != nil {
			return err
		}
		return run(cmd.Context(), args)
	}
}

func (s *session) validateOutput() error {
	if s.output != "" && s.output != "json" {
		return fmt.Errorf("--output %q is not supported; the only format is json", s.output)
	}
	return nil
}

func (s *session) connect() error {
	config, err := s.config.ToRESTConfig()
	if err != nil {
		return err
	}
	if s.namespace, _, err = s.config.ToRawKubeConfigLoader().Namespace(); err != nil {
		return err
	}
	s.client, err = cluster.Connect(config, s.operator)
	return err
}

func (s *session) addOutputFlag(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&s.output, "output", "o", "", "Output format: json")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"json"}, cobra.ShellCompDirectiveNoFileComp))
}

func (s *session) addAllNamespacesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&s.allNamespaces, "all-namespaces", "A", false, "Include the VirtualServers of all namespaces")
}

// scope returns the namespace that the flags select, or "" for all.
func (s *session) scope() string {
	if s.allNamespaces {
		return ""
	}
	return s.namespace
}

// oneArgument is cobra.ExactArgs(1) with a message that shows the usage.
func oneArgument(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("one argument is required: %s", cmd.UseLine())
	}
	return nil
}

// sleep returns the context's error if it ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
