//go:build rig

package rig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestEgressPorts needs virtual time: an emulated CPU cannot open 500 connections in a real second.
func TestEgressPorts(t *testing.T) {
	rigtest.Long(t)
	s := newEgressSite(t, 1)
	// The clocks of two pods' TCP timestamps differ.
	pods := []string{s.pods[s.worker].Name, s.worker.AddDualStackPod(t, "second", mailLabels).Name}
	awaitUDPSource(t, udpSocket(t, "second", ":0"), udpSocket(t, network.Far, farIPs[0]+":7"), webVIP)
	for timestamps := range 2 {
		rigtest.Must(t, network.Sysctl(network.Far, fmt.Sprint("net.ipv4.tcp_timestamps=", timestamps), "net.ipv4.tcp_max_tw_buckets=65536"))
		for _, far := range farIPs {
			t.Run(fmt.Sprintf("%s, timestamps=%d", far, timestamps), func(t *testing.T) {
				churn(t, pods, closeFirst(t, net.JoinHostPort(far, "0")))
			})
		}
	}
	t.Run("exhaustion", func(t *testing.T) {
		s.patchSpec(t, `{"egress":{"portsPerNode":256}}`)
		s.awaitEgress(t, v1alpha1.ReasonReady)
		s.HoldFrom(t, pods[0], rigtest.HTTP(farIPs[0]), 245)
		s.awaitEgress(t, v1alpha1.ReasonPortsExhausted)
		series := `lvs_realserver_egress_ports_used{namespace="default",vip="` + webVIP + `",virtualserver="mail"}`
		s.worker.Agent.AwaitMetric(t, time.Minute, series, 245)
	})
}

// closeFirst starts a server that closes each connection at once, and so keeps it in TIME_WAIT. It returns its address.
func closeFirst(t *testing.T, address string) string {
	var listener net.Listener
	rigtest.Must(t, network.Do(network.Far, func() (err error) {
		listener, err = new(net.ListenConfig).Listen(t.Context(), "tcp", address)
		return err
	}))
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

// churn uses each source port about three times within the server's TIME_WAIT.
func churn(t *testing.T, pods []string, address string) {
	const rate, total, concurrency = 500, 12000, 200
	var failed, late atomic.Int32
	var running sync.WaitGroup
	slots, start := make(chan struct{}, concurrency), time.Now()
	for i := range total {
		time.Sleep(time.Until(start.Add(time.Duration(i) * time.Second / rate)))
		slots <- struct{}{}
		running.Go(func() {
			began := time.Now()
			if err := awaitClose(t.Context(), pods[i%len(pods)], address); err != nil && failed.Add(1) == 1 {
				t.Error(err)
			}
			if time.Since(began) >= time.Second {
				late.Add(1)
			}
			<-slots
		})
	}
	reached := total / time.Since(start).Seconds()
	running.Wait()
	t.Logf("%d connections at %.0f per second: %d failed, and %d took a second or more", total, reached, failed.Load(), late.Load())
}

func awaitClose(ctx context.Context, host, address string) error {
	deadline := time.Now().Add(5 * time.Second)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	conn, err := network.Dial(host)(ctx, "tcp", address)
	if err != nil {
		return err
	}
	_ = conn.SetDeadline(deadline)
	_, err = io.Copy(io.Discard, conn)
	return errors.Join(err, conn.Close())
}
