//go:build rig

package rig

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// trafficKind is what the client sends. A trace of any kind but shortRequest needs --from.
type trafficKind int

const (
	shortRequest trafficKind = iota
	largeDownload
	udpFlow
)

// attemptTimeout allows for one retransmission.
const attemptTimeout = 2 * time.Second

// tryClient makes one attempt at the address that kubectl shows.
func tryClient(c *trial) error {
	vip := c.vip
	if c.service != nil {
		ingress := currentService(c).Status.LoadBalancer.Ingress
		if len(ingress) == 0 {
			return errors.New("the Service has no address")
		}
		vip = ingress[0].IP
	}
	address := net.JoinHostPort(vip, fmt.Sprint(c.port))
	switch c.traffic {
	case largeDownload:
		_, err := network.Run(c.t.Context(), c.desk.Name, "", "curl", "-fsS", "--max-time", "4", "-o", os.DevNull, "http://"+address+"/page")
		return err
	case udpFlow:
		return tryUDPFlow(c, address)
	default:
		sender := load.SerialClient{Address: address, Network: "tcp", Dial: network.Dial(c.desk.Name), Timeout: attemptTimeout}
		if sum := sender.Send(c.t.Context(), 1); sum.PerServer[c.server] != 1 {
			return fmt.Errorf("%s did not answer: %v %v", c.server, sum.PerServer, sum.Errors)
		}
		return nil
	}
}

// tryUDPFlow sends enough datagrams from one socket for the flow cache to forward some.
func tryUDPFlow(c *trial, address string) error {
	const datagrams = 10
	conn, err := network.Dial(c.desk.Name)(c.t.Context(), "udp", address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	rigtest.Must(c.t, conn.SetDeadline(time.Now().Add(attemptTimeout)))
	for range datagrams {
		if _, err := conn.Write([]byte("hello")); err != nil {
			return err
		}
		if _, err := conn.Read(make([]byte, 100)); err != nil {
			return err
		}
	}
	return nil
}

// awaitClient allows for the minute in which the manager leaves a Service to another load balancer.
func awaitClient(c *trial) {
	rigtest.Eventually(c.t, 75*time.Second, func() error { return tryClient(c) })
}

func wantClient(c *trial) {
	if err := tryClient(c); (err == nil) != c.works {
		c.t.Errorf("the client's error is %v, want success = %t", err, c.works)
	}
}
