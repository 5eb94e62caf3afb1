package main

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
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/controllers/selftest"
	"github.com/lvs-operator/lvs-operator/internal/platform/kubeconfig"
)

const testUsage = `manager test tries an installation, from inside the cluster: it gives a Service an address, and has it asked
by a pod on each node and answered by a pod on each node. helm test runs it.

Usage:
  manager test --namespace NAMESPACE --pod POD [flags]

Flags:
`

const (
	// answerAddress is where the pods of a test listen.
	answerAddress = ":8080"
	// askFor is how long a pod tries: directors may not know the pods that answer yet.
	askFor = time.Minute
	// terminationLog is where a container leaves its last words.
	terminationLog = "/dev/termination-log"
)

// runPart runs what the arguments name beside the manager; false if they name nothing.
func runPart(ctx context.Context, args []string, stdout, stderr io.Writer) (code int, is bool) {
	if len(args) == 0 {
		return 0, false
	}
	var err error
	switch args[0] {
	case "test":
		return test(ctx, args[1:], stdout, stderr), true
	case selftest.ArgAnswer:
		err = selftest.Answer(ctx, answerAddress)
	case selftest.ArgAsk:
		ctx, done := context.WithTimeout(ctx, askFor)
		defer done()
		missing := selftest.Ask(ctx, args[1:])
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

func test(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	var own types.NamespacedName
	f := pflag.NewFlagSet("manager test", pflag.ContinueOnError)
	f.SortFlags = false
	f.Usage = func() {}
	f.StringVar(&own.Namespace, "namespace", "", "namespace of the pod that this runs in")
	f.StringVar(&own.Name, "pod", "", "name of that pod. What the test makes is deleted with it")
	timeout := f.Duration("timeout", 4*time.Minute, "how long the test may take")
	config := f.String("kubeconfig", "", "kubeconfig file (default: the pod's service account)")
	switch err := f.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(stdout, testUsage, f.FlagUsages())
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "manager test: %v\n", err)
		return 2
	case len(f.Args()) > 0 || own.Namespace == "" || own.Name == "" || *timeout <= 0:
		fmt.Fprintln(stderr, "manager test: want --namespace and --pod, a --timeout above 0, and nothing else; see --help")
		return 2
	}
	ctx, done := context.WithTimeout(ctx, *timeout)
	defer done()
	if err := try(ctx, own, *config, stdout); err != nil {
		fmt.Fprintf(stderr, "manager test: %v\n", err)
		return 1
	}
	return 0
}

func try(ctx context.Context, own types.NamespacedName, kubeconfigFile string, stdout io.Writer) error {
	config, err := kubeconfig.Load(kubeconfigFile)
	if err != nil {
		return err
	}
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		return fmt.Errorf("setting up the types of the API: %w", err)
	}
	api, err := client.NewWithWatch(config, client.Options{Scheme: scheme})
	if err != nil {
		return fmt.Errorf("making the client: %w", err)
	}
	var pod corev1.Pod
	if err := api.Get(ctx, own, &pod); err != nil {
		return fmt.Errorf("reading the test's own pod: %w", err)
	}
	return selftest.Test{Client: api, Pod: &pod, Out: stdout}.Run(ctx)
}
