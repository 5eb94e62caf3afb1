// Package logging sets up a program's logger and suppresses repeated errors from libraries. Start
// with Start.
package logging

import (
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"
)

// repeatInterval is the minimum time between two logs of the same error.
const repeatInterval = time.Minute

// reconcileIDKey is the attribute that controller-runtime changes with every attempt.
const reconcileIDKey = "reconcileID"

// WithoutRepeats returns a handler that logs each error at most once a minute, with the number of
// occurrences since the last log in the attribute "times". Without it, a controller would log every
// second while the API server is unavailable. Records are compared by message and attributes,
// ignoring digits in error values, because ports and times differ between attempts. Records below
// the error level are not filtered.
func WithoutRepeats(next slog.Handler) slog.Handler {
	return &handler{next: next, history: &history{last: map[string]*repeat{}}}
}

type handler struct {
	next slog.Handler
	// prefix is the part of the comparison key that comes from WithAttrs and WithGroup.
	prefix  string
	history *history
}

// history holds the errors that were logged recently.
type history struct {
	mu   sync.Mutex
	last map[string]*repeat
}

// repeat records when an error was last logged and how often it was suppressed since.
type repeat struct {
	at    time.Time
	times int
}

// Enabled implements slog.Handler.
func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, record slog.Record) error {
	if record.Level < slog.LevelError {
		return h.next.Handle(ctx, record)
	}
	key := h.prefix + record.Message + " "
	record.Attrs(func(attr slog.Attr) bool {
		key += attrKey(attr)
		return true
	})
	times, due := h.history.record(key, record.Time)
	if !due {
		return nil
	}
	if times > 1 {
		record = record.Clone()
		record.AddAttrs(slog.Int("times", times))
	}
	return h.next.Handle(ctx, record)
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	prefix := h.prefix
	for _, attr := range attrs {
		prefix += attrKey(attr)
	}
	return &handler{next: h.next.WithAttrs(attrs), prefix: prefix, history: h.history}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{next: h.next.WithGroup(name), prefix: h.prefix + name + ".", history: h.history}
}

// attrKey returns the part of the comparison key for an attribute.
func attrKey(attr slog.Attr) string {
	if attr.Key == reconcileIDKey {
		return ""
	}
	if _, isError := attr.Value.Any().(error); isError {
		return strings.Map(withoutDigits, attr.String()) + " "
	}
	return attr.String() + " "
}

func withoutDigits(r rune) rune {
	if r >= '0' && r <= '9' {
		return -1
	}
	return r
}

// record counts an occurrence of an error. It reports whether to log it, and with which count.
func (h *history) record(key string, now time.Time) (times int, due bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.last[key]
	if before != nil && now.Sub(before.at) < repeatInterval {
		before.times++
		return 0, false
	}
	times = 1
	if before != nil {
		times += before.times
	}
	maps.DeleteFunc(h.last, func(_ string, r *repeat) bool { return now.Sub(r.at) >= repeatInterval })
	h.last[key] = &repeat{at: now}
	return times, true
}
