package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// rate is the number of new connections per second. openConnections stay open across each event.
	rate, openConnections = 20, 20
	// startTimeout limits the start of a node or a load balancer.
	startTimeout = 5 * time.Minute
	// connectionAge is the age of the open connections at an event.
	connectionAge = 5 * time.Second
	// shareRequests is the number of connections that show the distribution among pods.
	shareRequests = 200
	// serviceCount is the number of Services whose first response is timed.
	serviceCount = 5
	// podCount is the sum of bench.pods.
	podCount = 4
)

// bench is the cluster, which runs one load balancer at a time.
type bench struct {
	lab *cluster.Lab
	api client.Client
	out io.Writer
	// vip is the address of the current Service.
	vip string
	// client is the host that sends requests. lastPort is the source port of its last held connection.
	client   string
	lastPort int
	// pods is the number of pods on each node.
	pods map[string]int32
}

// measure installs a load balancer, measures it in the events whose names contain a text, and uninstalls it.
func (b *bench) measure(ctx context.Context, lb balancer, text string) (result, error) {
	var r result
	events := slices.DeleteFunc(b.events(lb), func(e event) bool { return !strings.Contains(e.name, text) })
	if len(events) == 0 {
		return r, fmt.Errorf("no event's name contains %q", text)
	}
	fmt.Fprintf(b.out, "\n%s: installing\n", lb.name)
	if err := errors.Join(b.deployPods(ctx), lb.install(ctx)); err != nil {
		return r, err
	}
	_, err := b.createService(ctx, 0)
	if err != nil {
		return r, err
	}
	// Give the load balancer time to add all pods.
	if err := errors.Join(lb.settle(ctx), waiting.For(ctx, connectionAge)); err != nil {
		return r, err
	}
	r.PodShares = formatShares(b.sendRequests(ctx, shareRequests))
	if r.ClientSeen, err = b.sourceAddress(ctx); err != nil {
		return r, err
	}
	for _, event := range events {
		if err := errors.Join(lb.settle(ctx), waiting.For(ctx, connectionAge)); err != nil {
			return r, err
		}
		row, err := b.runEvent(ctx, event)
		if err != nil {
			return r, fmt.Errorf("%s: %w", event.name, err)
		}
		r.Events = append(r.Events, row)
		fmt.Fprintf(b.out, "%s: %+v\n", lb.name, row)
	}
	return r, errors.Join(b.deleteServices(ctx), lb.uninstall(ctx))
}

// deployPods starts the pods and waits until they are ready.
func (b *bench) deployPods(ctx context.Context) error {
	for node, replicas := range b.pods {
		farm := deploy.Farm("web-"+node, node, replicas)
		farm.Spec.Template.Labels["tier"] = "web"
		farm.Spec.Template.Spec.ReadinessGates = nil // Only lvs-operator would set them.
		if err := b.api.Create(ctx, farm); client.IgnoreAlreadyExists(err) != nil {
			return fmt.Errorf("creating the pods of %s: %w", node, err)
		}
	}
	return b.awaitPods(ctx, podCount)
}

// createService creates a Service, and returns the time until it has an address and responds.
func (b *bench) createService(ctx context.Context, number int) (time.Duration, error) {
	began := time.Now()
	service := &corev1.Service{Namespace: "default", Name: fmt.Sprintf("web-%d", number), Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"tier": "web"},
		Ports: []corev1.ServicePort{{Name: "http", Port: 80, TargetPort: intstr.FromInt32(80)}},
	}}
	if err := b.api.Create(ctx, service); err != nil {
		return 0, fmt.Errorf("creating a Service: %w", err)
	}
	err := waiting.Until(ctx, startTimeout, "the Service to answer", func() (bool, error) {
		err := b.api.Get(ctx, client.ObjectKeyFromObject(service), service)
		if err != nil || len(service.Status.LoadBalancer.Ingress) == 0 {
			return false, err
		}
		b.vip = service.Status.LoadBalancer.Ingress[0].IP
		// MetalLB publishes an address before it works. An early attempt, or its unanswered ARP request,
		// must not delay the next one.
		_, err = b.lab.Output(ctx, b.client, "ip", "neigh", "flush", "to", b.vip)
		attempt := load.SerialClient{Address: b.vip + ":80", Network: "tcp", Dial: b.lab.Dial(b.client), Timeout: 200 * time.Millisecond}
		return attempt.Send(ctx, 1).Failed == 0, err
	})
	return time.Since(began), err
}

func (b *bench) deleteServices(ctx context.Context) error {
	for number := range serviceCount {
		service := &corev1.Service{Namespace: "default", Name: fmt.Sprintf("web-%d", number)}
		if err := b.api.Delete(ctx, service); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("deleting a Service: %w", err)
		}
		err := waiting.Until(ctx, startTimeout, "a Service to be deleted", func() (bool, error) {
			err := b.api.Get(ctx, client.ObjectKeyFromObject(service), service)
			return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) options() load.Options {
	return load.Options{Address: b.vip + ":80", Network: "tcp", Rate: rate, Dial: b.lab.Dial(b.client)}
}

func (b *bench) sendRequests(ctx context.Context, requests int) load.Summary {
	return (&load.SerialClient{Address: b.vip + ":80", Network: "tcp", Dial: b.lab.Dial(cluster.Client), Timeout: 10 * time.Second}).Send(ctx, requests)
}

// formatShares returns the range of the number of connections per pod.
func formatShares(sum load.Summary) string {
	low, high := shareRequests, 0
	for _, count := range sum.PerServer {
		low, high = min(low, count), max(high, count)
	}
	return fmt.Sprintf("%d to %d of %d", low, high, shareRequests)
}

// sourceAddress reports whether pods see the address of the client or of a node.
func (b *bench) sourceAddress(ctx context.Context) (string, error) {
	web := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: b.lab.Dial(cluster.Client), DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+b.vip+"/client", nil)
	if err != nil {
		return "", fmt.Errorf("requesting the client address from a pod: %w", err)
	}
	response, err := web.Do(request)
	if err != nil {
		return "", fmt.Errorf("requesting the client address from a pod: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(response.Body, 100))
	if err != nil {
		return "", fmt.Errorf("requesting the client address from a pod: %w", err)
	}
	clientAddresses, err := b.lab.Output(ctx, cluster.Client, "ip", "-4", "-o", "address", "show", "dev", "eth0")
	if err != nil {
		return "", err
	}
	if strings.Contains(clientAddresses, " "+strings.TrimSpace(string(text))+"/") {
		return "the client's", nil
	}
	return "a node's", nil
}
