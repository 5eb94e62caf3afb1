package webhook

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/notify"
)

var vip = netip.MustParseAddr("192.0.2.100")

// site is a director with one floating address, and its receiver.
type site struct {
	mu     sync.Mutex
	leads  bool
	server netip.Addr
	sent   []string
}

func (*site) PoolName() string   { return "default" }
func (*site) VIPs() []netip.Addr { return []netip.Addr{vip} }

func (s *site) Leads(netip.Addr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leads
}

func (s *site) ActiveServers(netip.Addr) []notify.ActiveServer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return []notify.ActiveServer{{Name: "db", Address: vip, Server: s.server}}
}

func (s *site) SendOnce(_ context.Context, message notify.Message) { s.SendMove(message) }

func (s *site) SendMove(message notify.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent = append(s.sent, message.Reason)
	for _, active := range message.ActiveServers {
		s.sent = append(s.sent, active.Server.String())
	}
}

// apply performs one step: "lead", or the active server's address, which may be "none".
func (s *site) apply(r *Reporter, step string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if step == "lead" {
		s.leads = true
		r.RoleChanged()
		return
	}
	s.server, _ = netip.ParseAddr(step)
	r.Changed(vip)
}

func TestMessages(t *testing.T) {
	moves := Options{ActiveServers: true}
	state := Options{StateInterval: 25 * time.Second}
	for name, tc := range map[string]struct {
		options     Options
		steps, want string
	}{
		"nothing by default":           {Options{}, "lead ::1 ::2 1h", "[]"},
		"a start is no move":           {moves, "lead none ::1 ::1", "[]"},
		"each move is sent once":       {moves, "lead ::1 ::2 ::2 lead ::1", "[ActiveServerChanged ::2 ActiveServerChanged ::1]"},
		"a server's return is no move": {moves, "lead ::1 none ::1 none ::2", "[ActiveServerChanged ::2]"},
		"a standby is silent":          {moves, "::1 ::2", "[]"},
		"a move during a takeover":     {moves, "::1 ::2 3s lead", "[ActiveServerChanged ::2]"},
		"a move long before it":        {moves, "::1 ::2 1m lead", "[]"},
		"the state of both roles":      {state, "::1 30s lead ::2 30s", "[CurrentState CurrentState ::2]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &site{}
				r := New("lb-1", s, s)
				r.Configure(tc.options)
				go r.Run(t.Context())
				for step := range strings.FieldsSeq(tc.steps) {
					if pause, err := time.ParseDuration(step); err == nil {
						time.Sleep(pause)
					} else {
						s.apply(r, step)
					}
					synctest.Wait()
				}
				if got := fmt.Sprint(s.sent); got != tc.want {
					t.Errorf("got %s, want %s", got, tc.want)
				}
			})
		})
	}
}
