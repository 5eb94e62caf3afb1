package nodeplan

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

var web = netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: 80}

// service numbers the pods from 10.0.0.1 and gives each the weight 5.
func service(policy parsed.Policy, pods ...Pod) Service {
	for i := range pods {
		pods[i].Backend = netstate.Backend{Addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), Port: 80, Weight: 5}
	}
	return Service{Key: web, VirtualServer: &parsed.VirtualServer{Policy: policy}, Pods: pods, Remote: func() []netstate.Backend { return nil }}
}

func summary(b netstate.Backends) string {
	weights := map[string]uint32{}
	for _, pod := range b.Pods {
		weights[pod.Addr.String()] = pod.Weight
	}
	return fmt.Sprintf("%v failed %v diverted %t", weights, b.Failed, b.Diverted)
}

func TestAddService(t *testing.T) {
	up, down, unchecked := Pod{Health: health.Up}, Pod{Health: health.Down}, Pod{Health: health.Unknown}
	unready, open := Pod{Rank: Idle, Health: health.Up, Unready: true}, Pod{Rank: Idle, Health: health.Up, Unready: true, KeepsOpen: true}
	terminating := Pod{Rank: Terminating, Health: health.Up, Terminating: true}
	overrule := parsed.Policy{Overrule: true}
	for name, tc := range map[string]struct {
		service Service
		want    string
	}{
		"healthy before all others":    {service(parsed.Policy{}, down, up, unchecked, terminating), "map[10.0.0.2:5] failed [10.0.0.1] diverted false"},
		"terminating before unchecked": {service(parsed.Policy{}, unchecked, terminating), "map[10.0.0.2:1] failed [] diverted true"},
		"unchecked before unready":     {service(parsed.Policy{}, unready, open, unchecked), "map[10.0.0.3:5] failed [10.0.0.1] diverted false"},
		"Quiesce resets nothing":       {service(parsed.Policy{Quiesce: true}, down, up), "map[10.0.0.2:5] failed [] diverted false"},
		"Overrule with a healthy pod":  {service(overrule, down, up), "map[10.0.0.2:5] failed [10.0.0.1] diverted false"},
		"Overrule without one":         {service(overrule, down, unready), "map[10.0.0.1:1 10.0.0.2:1] failed [10.0.0.2] diverted true"},
	} {
		t.Run(name, func(t *testing.T) {
			p := New()
			p.AddService(tc.service, nil, time.Time{})
			if got := summary(p.Services[web]); got != tc.want {
				t.Errorf("backends = %s, want %s", got, tc.want)
			}
		})
	}
}

func TestMaglevResetsOnlyPodsThatFailACheck(t *testing.T) {
	up, down, unready := Pod{Health: health.Up}, Pod{Health: health.Down, Passed: true}, Pod{Rank: Idle, Health: health.Up, Unready: true}
	for name, tc := range map[string]struct {
		service Service
		want    string
	}{
		"beside a healthy pod": {service(parsed.Policy{}, down, up), "failed [10.0.0.1] closed false"},
		"the only pod":         {service(parsed.Policy{}, down), "failed [10.0.0.1] closed true"},
		"beside an unready":    {service(parsed.Policy{}, down, unready), "failed [10.0.0.1] closed true"},
		"only unready":         {service(parsed.Policy{}, unready), "failed [] closed false"},
		"Quiesce":              {service(parsed.Policy{Quiesce: true}, down), "failed [] closed false"},
		"Overrule":             {service(parsed.Policy{Overrule: true}, down), "failed [] closed false"},
	} {
		tc.service.VirtualServer.Service.Scheduler = "mh"
		p := New()
		p.AddService(tc.service, nil, time.Time{})
		if got := fmt.Sprintf("failed %v closed %t", p.Services[web].Failed, p.Services[web].Closed); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}

func TestDrainedPodStaysListed(t *testing.T) {
	p, s := New(), service(parsed.Policy{}, Pod{Health: health.Up}, Pod{Rank: Idle, Health: health.Up})
	p.AddService(s, nil, time.Time{})
	if got, want := p.Services[web].Unused, []netip.Addr{s.Pods[1].Addr}; !slices.Equal(got, want) {
		t.Errorf("the unused pods are %v, want %v", got, want)
	}
}

func TestAddKeepsTheEarliestSlowStartStep(t *testing.T) {
	merged := New()
	for _, duration := range []time.Duration{36 * time.Second, 18 * time.Second, 0} {
		p := New()
		p.AddService(service(parsed.Policy{SlowStart: duration}, Pod{Health: health.Up}), map[netstate.DestinationKey]time.Time{}, time.Unix(0, 0))
		merged.Add(p)
	}
	if merged.Next != time.Second {
		t.Errorf("Next = %s, want 1s", merged.Next)
	}
}
