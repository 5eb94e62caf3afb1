//go:build rig

package rig

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestReleasedMetrics enables every feature that has metrics, and scrapes the programs. Each released
// metric must have kept its program, name, type and labels.
func TestReleasedMetrics(t *testing.T) {
	const vip = "203.0.113.1"
	s := newBGPSite(t, 2)
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	s.Serve(t, rigtest.Web("spread", spreadVIP, withMaglev))
	s.awaitSpread(t, spreadVIP)
	node := s.Holder(t, 0)
	node.FlowCache = true
	node.Manager.Start(t)
	serveService(t, s.Rig, "shop", vip, map[string]*rigtest.Node{"shop": node})
	awaitNextHops(t, vip, s.Directors...)
	for _, address := range []string{spreadAddress, vip + ":8000"} {
		wait := s.HoldFrom(t, network.Far, address, 10).StartProbing(t.Context(), 200*time.Millisecond, rigtest.SlowResponse)
		t.Cleanup(func() { wait() })
	}

	// An agent has hits only for UDP.
	s.Create(t, rigtest.Web("datagrams", singleVIP, withUDP, func(spec *v1alpha1.VirtualServerSpec) {
		spec.RealServers = nil
		spec.HealthChecks = nil
		spec.ForwardingMethod = v1alpha1.ForwardingMethodNode
		spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "shop"}}
	}))
	s.AwaitReady(t, "datagrams")
	flow := listenUDP(t, network.Far, netip.MustParseAddrPort("192.168.12.10:0"))

	missing := releasedMetrics(t)
	rigtest.Eventually(t, time.Minute, func() error {
		for range 5 {
			_, err := flow.WriteToUDPAddrPort([]byte("hello"), netip.MustParseAddrPort(singleVIP+":80"))
			rigtest.Must(t, err)
		}
		gathered := slices.Concat(gather(t, "realserver", node.Agent), gather(t, "manager", node.Manager))
		for _, director := range s.Directors {
			gathered = append(gathered, gather(t, "director", director.Director)...)
		}
		missing = slices.DeleteFunc(missing, func(line string) bool { return slices.Contains(gathered, line) })
		if len(missing) > 0 {
			slices.Sort(gathered)
			return fmt.Errorf("released metrics are gone: %q\nThe programs export:\n%s", missing, strings.Join(slices.Compact(gathered), "\n"))
		}
		return nil
	})
}

func releasedMetrics(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(network.BinDir + "/testdata/*/metrics.txt")
	if len(files) == 0 {
		t.Fatalf("no release has metrics.txt: %v", err)
	}
	var lines []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		rigtest.Must(t, err)
		lines = append(lines, strings.Split(strings.TrimSpace(string(text)), "\n")...)
	}
	return slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "#") })
}

// gather returns a line for each of a program's own metrics, in the format of metrics.txt.
func gather(t *testing.T, program string, daemon *rigtest.Daemon) (lines []string) {
	t.Helper()
	text, err := daemon.Exposition(t.Context())
	rigtest.Must(t, err)
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(text))
	rigtest.Must(t, err)
	for name, family := range families {
		if !strings.HasPrefix(name, "lvs_") {
			continue
		}
		words := []string{program, name, strings.ToLower(family.GetType().String())}
		for _, label := range family.GetMetric()[0].GetLabel() {
			words = append(words, label.GetName())
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return lines
}
