package director

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
)

// rollout is a pool with the routers a and b, whose standby has just been replaced.
type rollout struct{ active, standby *process }

func poolWithTwoRouters() state.Pool {
	settings := pool()
	settings.BGP = &bgp.Settings{ASN: 64513, Peers: []bgp.Peer{
		{Name: "a", Address: netip.MustParseAddr("192.0.2.1"), PasswordKey: "a"},
		{Name: "b", Address: netip.MustParseAddr("192.0.2.2"), PasswordKey: "b"},
	}}
	return settings
}

func newRollout(t *testing.T, admitActive ...string) rollout {
	t.Helper()
	leases := &fakeLeases{}
	join := func(name string, number byte, others []peers.Peer, routers ...string) *process {
		p := startAs(t, name, newNode(number), leases, t.TempDir(), (&fakeSpeaker{}).install)
		p.Join(poolWithTwoRouters())
		p.SetPeers(peers.Rank{}, others)
		p.admittedBy(routers...)
		p.plan(vip1)
		advance(20 * time.Second)
		return p
	}
	r := rollout{active: join("lb-1", 11, nil, admitActive...)}
	r.active.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true}})
	advance(5 * time.Second)
	r.standby = join("lb-2", 12, []peers.Peer{r.active.asLivePeer()})
	return r
}

// admittedBy ends all sessions except those with the named routers.
func (p *process) admittedBy(routers ...string) {
	passwords := map[string][]byte{"a": []byte("wrong"), "b": []byte("wrong")}
	for _, name := range routers {
		passwords[name] = []byte("right")
	}
	p.SetBGPPasswords(passwords)
	advance(2 * time.Second)
}

func (p *process) object() *v1alpha1.Director {
	outcome := p.Status()
	outcome.Director = &v1alpha1.Director{Name: p.cfg.Node}
	outcome.Director.Status = conditions.Director(outcome)
	return outcome.Director
}

func (p *process) asLivePeer() peers.Peer {
	peer := peers.FromDirector(p.object())
	peer.Live = true
	return peer
}

// wantAwaited checks the readiness probe and the status. An empty text means that the director must be ready.
func wantAwaited(t *testing.T, when string, p *process, routers string) {
	t.Helper()
	err, message := p.Ready(), meta.FindStatusCondition(p.object().Status.Conditions, v1alpha1.ConditionRoutesAdvertised).Message
	explanation := "the pod is not ready until it has a BGP session with " + routers
	if routers == "" && (err != nil || strings.Contains(message, explanation)) {
		t.Errorf("%s: Ready = %v with the status %q, want a ready pod", when, err, message)
	}
	if routers != "" && (err == nil || !strings.Contains(err.Error(), explanation) || !strings.Contains(message, explanation)) {
		t.Errorf("%s: Ready = %v with the status %q, want both to name %s", when, err, message, routers)
	}
}

func TestANewStandbyIsReadyOnceItHasHadAllSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t, "a", "b")
		advance(10 * time.Minute)
		wantAwaited(t, "without a session", r.standby, "a, b")
		r.standby.admittedBy("a")
		wantAwaited(t, "with one session", r.standby, "b")
		if !r.standby.view().Candidacy.Impaired {
			t.Error("a director that waits for a session may preempt the active one, and would then be ready")
		}
		r.standby.admittedBy("a", "b")
		wantAwaited(t, "with both sessions", r.standby, "")
		r.standby.admittedBy()
		wantAwaited(t, "after losing them", r.standby, "")
	})
}

func TestADeadRouterDoesNotDelayReadiness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t, "a")
		r.standby.admittedBy("a")
		wantAwaited(t, "without b", r.standby, "")
	})
}

func TestADirectorThatWaitsForSessionsTakesOverAndIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t, "a", "b")
		r.active.stop()
		advance(20 * time.Second)
		if !r.standby.Announces(vip1.Addr) {
			t.Fatalf("the standby has not taken over: %+v", r.standby.Status())
		}
		wantAwaited(t, "while active", r.standby, "")
	})
}
