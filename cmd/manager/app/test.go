package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/controllers/selftest"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
)

const testUsage = `manager test checks an installation from inside the cluster. It creates a Service of type LoadBalancer
with a server pod on each node, and connects to it from a client pod on each node. helm test runs it.

Usage:
  manager test --namespace NAMESPACE --pod POD [flags]

Flags:
`

const (
	// serverAddress is where the server pods of the test listen.
	serverAddress = ":8080"
	// clientTimeout is how long a client pod retries. Directors may not know the server pods yet.
	clientTimeout = time.Minute
	// terminationLog is the file that the kubelet copies into the container's status.
	terminationLog = "/dev/termination-log"
)

// runSubcommand runs the subcommand that args name, and reports whether they name one.
func runSubcommand(ctx context.Context, args []string, stdout, stderr io.Writer) (code int, handled bool) {
	if len(args) == 0 {
		return 0, false
	}
	var err error
	switch args[0] {
	case "test":
		return testCommand(ctx, args[1:], stdout, stderr), true
	case "apply-crds":
		return crdsCommand(ctx, args[1:], stdout, stderr), true
	case selftest.ArgServer:
		err = selftest.Serve(ctx, serverAddress)
	case selftest.ArgClient:
		ctx, cancel := context.WithTimeout(ctx, clientTimeout)
		defer cancel()
		missing := selftest.Probe(ctx, args[1:])
		err = os.WriteFile(terminationLog, []byte(strings.Join(missing, "\n")), 0o644)
	default:
		return 0, false
	}
	if err != nil {
		fmt.Fprintf(stderr, "manager %s: %v\n", args[0], err)
		return 1, true
	}
	return 0, true
}

func testCommand(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	var self types.NamespacedName
	test := selftest.Test{Out: stdout}
	f := pflag.NewFlagSet("manager test", pflag.ContinueOnError)
	f.SortFlags = false
	f.Usage = func() {}
	f.StringVar(&self.Namespace, "namespace", "", "namespace of the pod that runs this command")
	f.StringVar(&self.Name, "pod", "", "name of that pod; it owns the objects that the test creates")
	f.StringVar((*string)(&test.DefaultMethod), "services-forwarding-method", "",
		"the manager's flag of this name; with ClusterProxy, kube-proxy is tested")
	timeout := f.Duration("timeout", 4*time.Minute, "time limit for the test")
	config := f.String("kubeconfig", "", "kubeconfig file (default: the pod's service account)")
	switch err := f.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(stdout, testUsage, f.FlagUsages())
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "manager test: %v\n", err)
		return 2
	case len(f.Args()) > 0 || self.Namespace == "" || self.Name == "" || *timeout <= 0:
		fmt.Fprintln(stderr, "manager test: --namespace and --pod are required, --timeout must be positive, and no arguments are allowed; see --help")
		return 2
	case os.Getenv("HOOKS_IGNORED") != "":
		fmt.Fprintln(stdout, "Nothing is tested: this pod was applied with the rendered chart, not started by helm test.")
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, *timeout)
	defer cancel()
	if err := runTest(ctx, test, self, *config); err != nil {
		fmt.Fprintf(stderr, "manager test: %v\n", err)
		return 1
	}
	return 0
}

func runTest(ctx context.Context, test selftest.Test, self types.NamespacedName, kubeconfigFile string) error {
	api, err := ctrlmanager.Load(kubeconfigFile)
	if err != nil {
		return err
	}
	c, err := api.NewClient()
	if err != nil {
		return err
	}
	var pod corev1.Pod
	if err := c.Get(ctx, self, &pod); err != nil {
		return fmt.Errorf("reading the test's own pod: %w", err)
	}
	test.Client, test.Pod = c, &pod
	return test.Run(ctx)
}
