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

// serveDNS replaces the cluster's DNS server until ctx is canceled. Two specs resolve a Service by
// name.
func serveDNS(ctx context.Context, lab *cluster.Lab) error {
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
		// The server stops when the socket is closed. Pods retry unanswered queries.
		_ = dns.ActivateAndServe(nil, socket, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
			_ = w.WriteMsg(resolve(ctx, services, query))
		}))
	}()
	return nil
}

// resolve answers queries for SERVICE.NAMESPACE.svc.cluster.local.
func resolve(ctx context.Context, services client.Reader, query *dns.Msg) *dns.Msg {
	reply, question := new(dns.Msg).SetReply(query), query.Question[0]
	reply.Authoritative = true
	name, namespace, _ := strings.Cut(strings.TrimSuffix(question.Name, ".svc.cluster.local."), ".")
	var service corev1.Service
	if err := services.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &service); err != nil {
		reply.Rcode = dns.RcodeNameError
	} else if question.Qtype == dns.TypeA {
		reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(service.Spec.ClusterIP)}}
	}
	return reply
}
