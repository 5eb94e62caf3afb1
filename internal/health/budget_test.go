package health

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// stalling is the schedule that holds a slot the longest.
var stalling = Schedule{Interval: 100 * time.Millisecond, Timeout: 5 * time.Minute, RetryInterval: 10 * time.Millisecond, FailureThreshold: 1, SuccessThreshold: 1}

// manyProbes returns distinct probes of one target. Probes with different ids never coincide.
func manyProbes(of Target, namespace string, id, count int) map[Probe]string {
	probes := map[Probe]string{}
	for i := range count {
		of.Server = netip.AddrPortFrom(netip.AddrFrom4([4]byte{198, 51, 100, byte(id)}), uint16(i+1))
		probes[Probe{of, stalling}] = namespace
	}
	return probes
}

func TestStalledNamespacesDoNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow, quick := newFakeChecker(), newFakeChecker()
		slow.slow(time.Hour)
		s := NewScheduler(Options{Checkers: Checkers{HTTP: slow, TCP: quick, Node: quick}, Jitter: noJitter})
		defer s.Close()
		for id := range 20 {
			namespace := fmt.Sprint("hostile-", id)
			s.SetForNamespaces(namespace, manyProbes(Target{Type: HTTP}, namespace, id, 1100))
			time.Sleep(time.Second)
		}
		everySecond := Schedule{Interval: time.Second, Timeout: time.Second, RetryInterval: time.Second, FailureThreshold: 1, SuccessThreshold: 1}
		own, copied, node := Probe{target(1), everySecond}, Probe{target(2), everySecond}, Probe{Target{Type: Node}, everySecond}
		s.SetForNamespaces("hostile", map[Probe]string{copied: "hostile-0", node: "hostile-0"})
		s.SetForNamespaces("victim", map[Probe]string{own: "victim", copied: "victim"})
		time.Sleep(10500 * time.Millisecond)
		for name, probe := range map[string]Probe{"the victim's probe": own, "a probe that was copied": copied, "a node's probe": node} {
			if attempts := len(quick.startsOf(probe.Target)); attempts < 10 {
				t.Errorf("%s ran %d times in 10 s", name, attempts)
			}
		}
		if _, peak := slow.concurrency(); peak > 2*defaultSlots+20*guaranteedSlots {
			t.Errorf("%d attempts ran at once", peak)
		}
	})
}

func TestNamespaceRateIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := newFakeChecker()
		checker.slow(time.Millisecond)
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, Jitter: noJitter})
		defer s.Close()
		probes := manyProbes(Target{Type: TCP, Params: ParamsOf(`{"tls":{}}`)}, "busy", 0, 1000)
		s.SetForNamespaces("busy", probes)
		time.Sleep(5 * time.Second)
		attempts := 0
		for probe := range probes {
			attempts += len(checker.startsOf(probe.Target))
		}
		if attempts < 4900 || attempts > 5200 {
			t.Errorf("%d TLS attempts in 5 s, want about 5,000", attempts)
		}
	})
}

func TestBudgetDoesNotLeak(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		changes := rapid.SliceOfN(rapid.SliceOfN(rapid.IntRange(0, 20), 4, 4), 1, 20).Draw(rt, "changes")
		leaked := false
		synctest.Test(t, func(*testing.T) {
			checker := newFakeChecker()
			checker.slow(30 * time.Millisecond)
			s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, MaxInFlight: 3})
			defer s.Close()
			for _, change := range changes {
				s.SetForNamespaces(fmt.Sprint(change[0]%2), manyProbes(target(1), fmt.Sprint(change[1]%3), 0, change[2]))
				time.Sleep(time.Duration(change[3]) * 10 * time.Millisecond)
			}
			s.SetFor("0", nil)
			s.SetFor("1", nil)
			synctest.Wait()
			leaked = len(s.runners)+len(s.tenants.accounts)+len(s.tenants.blocked)+s.tenants.slots.used > 0
		})
		if leaked {
			rt.Fatal("runners, accounts or slots remain without any probe")
		}
	})
}
