package speaker

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"time"

	packet "github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// history records the transitions and the last error of each session. It is safe for concurrent use.
type history struct {
	log     *slog.Logger
	changed func()

	mu       sync.Mutex
	sessions map[netip.Addr]*bgp.Session
}

func newHistory(log *slog.Logger, changed func()) *history {
	return &history{log: log, changed: changed, sessions: map[netip.Addr]*bgp.Session{}}
}

// add keeps the history of a neighbor whose settings have changed.
func (h *history) add(addr netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sessions[addr] == nil {
		h.sessions[addr] = &bgp.Session{Since: time.Now()}
	}
}

func (h *history) remove(addr netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.sessions, addr)
}

// observe records whether a session is established, and returns its history.
func (h *history) observe(addr netip.Addr, established bool) bgp.Session {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.sessions[addr]
	if s == nil {
		return bgp.Session{}
	}
	if s.Established != established {
		s.Established, s.Since = established, time.Now()
		if !established {
			s.Drops++
		}
		h.log.Info("A BGP session changed its state", "peer", addr, "established", established)
	}
	return *s
}

func (h *history) fail(addr netip.Addr, why string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s := h.sessions[addr]; s != nil && s.LastError != why {
		s.LastError = why
		h.log.Warn("A BGP session failed", "peer", addr, "error", why)
		h.changed()
	}
}

// handler reads GoBGP's log, the only place where it reports why a session cannot be established.
// It passes on nothing but errors.
type handler struct {
	history *history
	// peer is valid for the logger of one session.
	peer netip.Addr
}

// Enabled implements slog.Handler.
func (h handler) Enabled(_ context.Context, level slog.Level) bool {
	return h.peer.IsValid() || level >= slog.LevelError
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(string) slog.Handler { return h }

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, attr := range attrs {
		if attr.Key == "Key" {
			h.peer, _ = netip.ParseAddr(attr.Value.String())
		}
	}
	return h
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	switch r.Message {
	case "failed to connect":
		text := valueOf(r, "Error").String()
		h.history.fail(h.peer, "connecting: "+strings.TrimSpace(text[strings.LastIndex(text, ":")+1:]))
	case "outgoing connection IO error":
		h.history.fail(h.peer, "the router closed the connection; check that it has this director as a neighbor")
	case "sent notification", "received notification":
		code, _ := valueOf(r, "Code").Any().(int64)
		subcode, _ := valueOf(r, "Subcode").Any().(int64)
		if code == packet.BGP_ERROR_FSM_ERROR && subcode == packet.BGP_ERROR_SUB_RECEIVE_UNEXPECTED_MESSAGE_IN_OPENSENT_STATE {
			// GoBGP discards a notification that precedes the router's OPEN message.
			h.history.fail(h.peer, "the router rejected the session; see its log")
			break
		}
		h.history.fail(h.peer, r.Message+": "+packet.NewNotificationErrorCode(uint8(code), uint8(subcode)).String())
	case "Peer Down":
		if reason := valueOf(r, "Reason").String(); strings.HasSuffix(reason, "-failed") {
			h.history.fail(h.peer, "the connection was lost")
		}
	}
	if r.Level >= slog.LevelError {
		return h.history.log.Handler().Handle(ctx, r)
	}
	return nil
}

func valueOf(r slog.Record, key string) (value slog.Value) {
	for attr := range r.Attrs {
		if attr.Key == key {
			return attr.Value.Resolve()
		}
	}
	return value
}
