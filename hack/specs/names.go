package main

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/lab/api"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// serveNames stands in for the cluster's DNS until ctx ends: two specs ask for a Service by its name.
func serveNames(ctx context.Context, lab *cluster.Lab) error {
	services, err := api.Connect(lab.Kubeconfig())
	if err != nil {
		return err
	}
	var socket net.PacketConn
	if err := lab.In(cluster.Control, func() (err error) {
		socket, err = new(net.ListenConfig).ListenPacket(ctx, "udp", cluster.DNSAddress+":53")
		return err
	}); err != nil {
		return fmt.Errorf("listening for DNS: %w", err)
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	go func() {
		// It ends with its socket. A pod that gets no answer asks again.
		_ = dns.ActivateAndServe(nil, socket, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
			_ = w.WriteMsg(answer(ctx, services, query))
		}))
	}()
	return nil
}

// answer knows the names SERVICE.NAMESPACE.svc.cluster.local.
func answer(ctx context.Context, services client.Reader, query *dns.Msg) *dns.Msg {
	reply, asked := new(dns.Msg).SetReply(query), query.Question[0]
	reply.Authoritative = true
	name, namespace, _ := strings.Cut(strings.TrimSuffix(asked.Name, ".svc.cluster.local."), ".")
	var service corev1.Service
	if err := services.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &service); err != nil {
		reply.Rcode = dns.RcodeNameError
	} else if asked.Qtype == dns.TypeA {
		reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: asked.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(service.Spec.ClusterIP)}}
	}
	return reply
}
