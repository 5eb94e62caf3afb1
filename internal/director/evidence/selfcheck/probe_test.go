package selfcheck

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

var web = netstate.ServiceKey{Key: netstate.Key{Addr: statetest.VIP(0, 1)}, Protocol: netstate.TCP, Port: 80}

// fakeWorker has the service web, with one server, unless it is withdrawn.
type fakeWorker struct {
	withdrawn, severalPorts bool
	method                  netstate.Method
}

func (w *fakeWorker) Keys() []netstate.Key { return []netstate.Key{web.Key} }

func (w *fakeWorker) Plan(netstate.Key) (plan.Desired, bool) { return plan.Desired{}, !w.withdrawn }

func (w *fakeWorker) Outcome(netstate.Key) (programmer.Outcome, bool) {
	outcome := programmer.Outcome{State: netstate.New()}
	key := netstate.DestinationKey{Service: web, Port: web.Port}
	if w.severalPorts {
		key.Port = 0
	}
	outcome.State.Destinations[key] = netstate.Destination{Weight: 1, Method: w.method}
	outcome.State.Services[web] = netstate.Service{}
	return outcome, true
}

func (w *fakeWorker) sample(int) []netip.Addr {
	if w.withdrawn {
		return nil
	}
	return []netip.Addr{web.Key.Addr}
}

func TestProbesFindPeerThatDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mac2, mac3, worker, dropping := ethernet.MAC{2, 2}, ethernet.MAC{2, 3}, &fakeWorker{}, ""
		var published gossip.State
		set := peers.Set{List: []peers.Peer{{Node: "lb-2", MAC: mac2.String(), Live: true}, {Node: "lb-3", MAC: mac3.String(), Live: true}}}
		c := New(statetest.NewEnv(1, &set), Config{
			Store: worker, Sample: worker.sample, Publish: func(change func(*gossip.State)) { change(&published) },
			Connect: func(_ context.Context, _ vipprobe.Prober, to vipprobe.Director, services []netstate.ServiceKey) ([]vipprobe.Result, error) {
				var results []vipprobe.Result
				for _, service := range services {
					result := vipprobe.Result{Service: service, State: vipprobe.Reached, At: time.Now()}
					if to.Node == dropping {
						result.State = vipprobe.Dropped
					}
					results = append(results, result)
				}
				return results, nil
			},
		})
		healthy := []gossip.Reach{{MAC: gossip.MAC(mac2)}, {MAC: gossip.MAC(mac3)}}
		drops := []gossip.Reach{{MAC: gossip.MAC(mac2), Drops: true}, healthy[1]}
		for _, step := range []struct {
			name, dropping string
			withdrawn      bool
			rounds         int
			want           []gossip.Reach
		}{
			{"no firewall", "", false, 1, healthy},
			{"one lost packet", "lb-2", false, 1, healthy},
			{"persistent drops", "lb-2", false, 3, drops},
			{"VIP withdrawn", "lb-2", true, 1, nil},
			{"VIP back", "lb-2", false, 5, drops},
			{"firewall fixed", "", false, 4, healthy},
		} {
			dropping, worker.withdrawn = step.dropping, step.withdrawn
			for range step.rounds {
				c.probePeers(t.Context(), nil)
				time.Sleep(retryInterval)
			}
			if !slices.Equal(published.Reaches, step.want) {
				t.Errorf("%s: published %v, want %v", step.name, published.Reaches, step.want)
			}
		}
	})
}

func TestAssignedPeersFollowTheNodeCyclically(t *testing.T) {
	var list []peers.Peer
	for _, node := range []string{"k", "a", "b", "d", "e", "f", "g", "h", "i", "j"} {
		list = append(list, peers.Peer{Node: node, Live: node != "e"})
	}
	var got []string
	for _, peer := range assignedPeers("c", list) {
		got = append(got, peer.Node)
	}
	if want := []string{"d", "f", "g", "h", "i", "j", "k", "a"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestServicesThatCannotAnswerAreOnlyCounted(t *testing.T) {
	for worker, want := range map[fakeWorker]int{{method: netstate.DR}: 1, {method: netstate.TUN}: 1, {method: netstate.NAT}: 0, {severalPorts: true}: 0} {
		c := New(statetest.NewEnv(1, &peers.Set{}), Config{Store: &worker, Sample: worker.sample})
		if probed, counted := c.servicesToProbe(gossip.MAC{}), c.servicesToCount(); len(probed) != want || len(counted) != 1 {
			t.Errorf("%+v: probes %v and counts %v, want %d and 1", worker, probed, counted, want)
		}
	}
}
