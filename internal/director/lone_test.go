package director

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
)

func TestTheKernelLearnsAtOnceWhetherTheDirectorIsLone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		for _, others := range [][]peers.Peer{nil, {{Node: "lb-2", Live: true}}, nil} {
			p.SetPeers(peers.Rank{}, others)
			advance(time.Second)
			if prepared, _ := p.node.fake.Node(); prepared.Lone != (len(others) == 0) {
				t.Errorf("with %d peers, Lone = %t", len(others), prepared.Lone)
			}
		}
	})
}
