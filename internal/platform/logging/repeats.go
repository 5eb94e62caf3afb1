// Package logging keeps what libraries log readable for people.
package logging

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// RepeatEvery is how often an error is logged that comes again and again.
const RepeatEvery = time.Minute

// volatile is the attribute that is another one each time that a controller tries.
const volatile = "reconcileID"

// WithoutRepeats returns a handler that passes an error on once in RepeatEvery, with the
// number of times that it came since as the attribute times. An error is the same if
// all that is said of it is, but for numbers in the error itself: ports and times change
// with each try. A controller tries every second while the API server is away, and would say so each
// time. What is no error passes.
func WithoutRepeats(next slog.Handler) slog.Handler {
	return &handler{next: next, past: &past{last: map[string]*repeat{}}}
}

type handler struct {
	next slog.Handler
	// about is what all records have in common, as text.
	about string
	past  *past
}

// past is what was logged within RepeatEvery.
type past struct {
	mu   sync.Mutex
	last map[string]*repeat
}

// repeat is when an error was last passed on, and how often it came since.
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
	same := h.about + record.Message + " "
	record.Attrs(func(attr slog.Attr) bool {
		same += said(attr)
		return true
	})
	times, due := h.past.due(same, record.Time)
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
	about := h.about
	for _, attr := range attrs {
		about += said(attr)
	}
	return &handler{next: h.next.WithAttrs(attrs), about: about, past: h.past}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{next: h.next.WithGroup(name), about: h.about + name + ".", past: h.past}
}

// said is an attribute as text, without what is another one each time.
func said(attr slog.Attr) string {
	if attr.Key == volatile {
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

// due says whether an error is to be passed on, and how often it came since it was.
func (p *past) due(same string, now time.Time) (times int, yes bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.last[same]
	if before != nil && now.Sub(before.at) < RepeatEvery {
		before.times++
		return 0, false
	}
	times = 1
	if before != nil {
		times += before.times
	}
	for other, r := range p.last {
		if now.Sub(r.at) >= RepeatEvery {
			delete(p.last, other)
		}
	}
	p.last[same] = &repeat{at: now}
	return times, true
}
