// Command released is an API client written against the first release, commit 00d803c. It creates a
// VirtualServer and prints its status. Its code and the data in this directory must not change: if
// they no longer compile or apply, a change has broken existing users.
//
// Files named after 0305ef6 cover the additions of that release. See docs/dev/releasing.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func main() {
	kubeconfig := flag.String("kubeconfig", clientcmd.RecommendedHomeFile, "how to reach the cluster")
	flag.Parse()
	if err := connect(context.Background(), *kubeconfig, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "released:", err)
		os.Exit(1)
	}
}

func connect(ctx context.Context, kubeconfig string, out io.Writer) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return fmt.Errorf("reading the kubeconfig: %w", err)
	}
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		return fmt.Errorf("setting up the types: %w", err)
	}
	c, err := client.New(config, client.Options{Scheme: scheme})
	if err != nil {
		return fmt.Errorf("making the client: %w", err)
	}
	if err := serve(ctx, c, "default", "web", []v1alpha1.IPAddress{"192.168.11.200"}); err != nil {
		return err
	}
	return report(ctx, c, out)
}

// serve creates or updates a VirtualServer for the addresses.
func serve(ctx context.Context, c client.Client, namespace, name string, addresses []v1alpha1.IPAddress) error {
	vs := &v1alpha1.VirtualServer{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	_, err := controllerutil.CreateOrUpdate(ctx, c, vs, func() error {
		vs.Spec.Addresses = addresses
		vs.Spec.Ports = []v1alpha1.Port{{Name: "http", Port: 80, Protocol: v1alpha1.ProtocolTCP}}
		vs.Spec.Scheduler = v1alpha1.SchedulerWeightedRoundRobin
		vs.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}}
		vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckTCP}}
		metav1.SetMetaDataAnnotation(&vs.ObjectMeta, v1alpha1.AnnotationDrainedServers, "192.168.11.138")
		return nil
	})
	if err != nil {
		return fmt.Errorf("applying VirtualServer %s/%s: %w", namespace, name, err)
	}
	return nil
}

// report prints the director, the status and the real servers of each address.
func report(ctx context.Context, c client.Client, out io.Writer) error {
	var servers v1alpha1.VirtualServerList
	var directors v1alpha1.DirectorList
	var nodes v1alpha1.RealServerNodeList
	for _, list := range []client.ObjectList{&servers, &directors, &nodes} {
		if err := c.List(ctx, list); err != nil {
			return fmt.Errorf("listing %T: %w", list, err)
		}
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, vs := range servers.Items {
		for _, address := range vs.Status.Addresses {
			fmt.Fprintf(w, "%s/%s\t%s\t%s\t%s\n", vs.Namespace, vs.Name, address.Address, director(directors.Items, address), trouble(&vs))
		}
		for _, rs := range vs.Status.RealServers {
			fmt.Fprintf(w, "\t%s\t%s\t%s\n", rs.Address, rs.State, preparedBy(nodes.Items, rs.Address))
		}
	}
	return w.Flush()
}

// director returns the name of an address's active director, if that director is alive.
func director(directors []v1alpha1.Director, address v1alpha1.AddressStatus) string {
	for _, d := range directors {
		serves := slices.ContainsFunc(d.Status.Groups, func(g v1alpha1.GroupStatus) bool { return g.Group == address.Group })
		if serves && d.Name == address.Director && meta.IsStatusConditionTrue(d.Status.Conditions, v1alpha1.ConditionAlive) {
			return d.Spec.NodeName
		}
	}
	return "nobody"
}

// trouble summarizes the first condition that is not True.
func trouble(vs *v1alpha1.VirtualServer) string {
	for _, kind := range []string{v1alpha1.ConditionAccepted, v1alpha1.ConditionProgrammed, v1alpha1.ConditionReady} {
		condition := meta.FindStatusCondition(vs.Status.Conditions, kind)
		switch {
		case condition == nil:
			return v1alpha1.ReasonPending
		case condition.Status == metav1.ConditionTrue:
		case condition.Reason == v1alpha1.ReasonAddressInUse, condition.Reason == v1alpha1.ReasonConflict:
			return "ask " + condition.Message
		default:
			return condition.Reason
		}
	}
	return "serves"
}

// preparedBy describes the node on which the pod with this address is prepared.
func preparedBy(nodes []v1alpha1.RealServerNode, address string) string {
	for _, node := range nodes {
		for _, pod := range node.Status.Pods {
			if slices.Contains(pod.PodAddresses, address) && len(pod.Addresses) > 0 {
				return "prepared on " + node.Name
			}
		}
	}
	return "not prepared"
}
