package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/platform/controlplane"
	"github.com/lvs-operator/lvs-operator/internal/platform/listen"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
)

// options are the flags of the program.
type options struct {
	flags                  *pflag.FlagSet
	namespace, kubeconfig  string
	controlPlane           netip.AddrPort
	internalClients        forwarding.Mode
	forwardingMethod       v1alpha1.ForwardingMethod
	withoutClass           bool
	followRanges           bool
	dialects, extraClasses []string
	directors              int
	excludedStandby        bool
	directorLabels         map[string]string
	directorAffinity       *nodeaffinity.NodeSelector
	metrics, health        string
	version                bool
	logLevel               slog.Level
	logFormat              logging.Format
}

func parse(args []string) (options, error) {
	var o options
	level := "info"
	f := pflag.NewFlagSet("manager", pflag.ContinueOnError)
	f.SortFlags = false
	f.Usage = func() {}
	f.StringVar(&o.namespace, "namespace", "lvs-operator-system", "namespace of the operator; it holds the leader election Lease")
	f.BoolVar(&o.withoutClass, "services-without-class", false,
		"also allocate addresses to Services without a loadBalancerClass, not only to those of class "+v1alpha1.LoadBalancerClass)
	f.StringSliceVar(&o.extraClasses, "extra-classes", nil,
		"additional loadBalancerClass values to handle, such as the class of a load balancer that this one replaces")
	f.StringSliceVar(&o.dialects, "read-annotations", service.Dialects(),
		"other load balancers whose Service annotations apply when the equivalent lvs-operator annotation is absent")
	f.StringVar((*string)(&o.internalClients), "internal-clients", string(forwarding.Auto),
		"what handles connections from pods and nodes to Services: Directors; ClusterProxy, with which network policies see the client pod; "+
			"or Auto, which uses kube-proxy for the Services that need no feature of the directors")
	f.StringVar((*string)(&o.forwardingMethod), "services-forwarding-method", "",
		"ClusterProxy lets kube-proxy forward all Services that have no annotation with a method and need no feature of the directors")
	f.BoolVar(&o.followRanges, "services-follow-ranges", false, "replace an automatically assigned address that is no longer in any range")
	f.IntVar(&o.directors, "directors", 0,
		"number of nodes to label as director nodes, unless you have labeled any yourself; 0 disables this")
	f.BoolVar(&o.excludedStandby, "excluded-standby", true,
		"let a node with the label node.kubernetes.io/exclude-from-external-load-balancers become the standby of a lone director")
	f.StringToStringVar(&o.directorLabels, "director-labels", map[string]string{"lvs-operator.io/director": "true"}, "labels that mark director nodes")
	f.Func("director-affinity", "required node affinity of the directors, as a `JSON` object with nodeSelectorTerms", o.setDirectorAffinity)
	f.StringVar(&o.kubeconfig, "kubeconfig", "", "kubeconfig file (default: the pod's service account)")
	controlplane.AddFlag(f, &o.controlPlane)
	f.StringVar(&o.metrics, "metrics-bind-address", ":7962", "address and port for /metrics; 0 disables it")
	f.StringVar(&o.health, "health-bind-address", ":7963", "address and port for /healthz and /readyz; 0 disables them")
	f.StringVar(&level, "log-level", level, "debug, info, warn or error")
	f.Var(&o.logFormat, "log-format", "text or json")
	f.BoolVar(&o.version, "version", false, "print the version and exit")
	o.flags = f
	if err := f.Parse(args); err != nil || o.version {
		return o, err
	}
	if rest := f.Args(); len(rest) > 0 {
		return o, fmt.Errorf("unknown argument %q; see --help", rest[0])
	}
	if err := o.logLevel.UnmarshalText([]byte(level)); err != nil {
		return o, fmt.Errorf("--log-level %q must be one of debug, info, warn, error", level)
	}
	return o, o.validate()
}

func (o *options) setDirectorAffinity(text string) error {
	var selector corev1.NodeSelector
	err := json.Unmarshal([]byte(text), &selector)
	if err != nil {
		return err
	}
	if len(selector.NodeSelectorTerms) == 0 {
		return errors.New("it has no nodeSelectorTerms")
	}
	o.directorAffinity, err = nodeaffinity.NewNodeSelector(&selector)
	return err
}

func (o options) validate() error {
	for _, class := range o.extraClasses {
		if errs := validation.IsQualifiedName(class); len(errs) > 0 {
			return fmt.Errorf("--extra-classes: %q is not a valid loadBalancerClass: %s", class, strings.Join(errs, "; "))
		}
	}
	for _, name := range o.dialects {
		if !slices.Contains(service.Dialects(), name) {
			return fmt.Errorf("--read-annotations: %q must be one of %s", name, strings.Join(service.Dialects(), ", "))
		}
	}
	if !o.internalClients.Valid() {
		return fmt.Errorf("--internal-clients %q must be Directors, ClusterProxy or Auto", o.internalClients)
	}
	if o.forwardingMethod != "" && o.forwardingMethod != v1alpha1.ForwardingMethodClusterProxy {
		return fmt.Errorf("--services-forwarding-method %q must be ClusterProxy or empty", o.forwardingMethod)
	}
	if o.directors < 0 {
		return fmt.Errorf("--directors %d is negative", o.directors)
	}
	if len(o.directorLabels) == 0 {
		return errors.New("--director-labels: want KEY=VALUE")
	}
	if errs := metavalidation.ValidateLabels(o.directorLabels, field.NewPath("--director-labels")); len(errs) > 0 {
		return fmt.Errorf("--director-labels: want KEY=VALUE: %w", errs.ToAggregate())
	}
	if errs := validation.IsDNS1123Label(o.namespace); len(errs) > 0 {
		return fmt.Errorf("--namespace %q is not a valid namespace name: %s", o.namespace, strings.Join(errs, "; "))
	}
	for flag, address := range map[string]string{"metrics-bind-address": o.metrics, "health-bind-address": o.health} {
		if _, err := listen.Address(address); err != nil {
			return fmt.Errorf("--%s %q: %w", flag, address, err)
		}
	}
	return nil
}
