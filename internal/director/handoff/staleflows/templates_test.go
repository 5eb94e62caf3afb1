package staleflows

import (
	"testing"
	"time"

	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
)

// The sender was active before. Its template for the client's former server cannot expire, because it has a connection.
func TestAnOutdatedTemplateDoesNotShortenPersistence(t *testing.T) {
	for _, role := range []string{"the active director", "another standby"} {
		pair(t, func(_ *testing.T, receiver, sender *director) {
			receiver.active.Store(role == "the active director")
			sender.syncs(wire.Template(toB(1), 0))
			outdated := wire.Template(wire.Established(1, web, a), 0)
			outdated.Timeout = time.Minute
			sender.syncs(outdated)
			time.Sleep(29 * time.Minute)
			receiver.want("of "+role, "1 template "+b)
		})
	}
}

func TestMoveOfATemplateThatNoRecordHasDescribed(t *testing.T) {
	for name, past := range map[string]func(*director){
		"a new process": func(d *director) {
			_ = d.stop()
			d.start()
		},
		"a former active director": func(d *director) { d.corrector.Demoted() },
	} {
		pair(t, func(_ *testing.T, active, standby *director) {
			standby.Schedule(wire.Template(wire.Established(1, web, a), 0))
			past(standby)
			time.Sleep(time.Minute)
			active.syncs(wire.Template(toB(1), 0))
			time.Sleep(2 * time.Second)
			standby.want("of "+name, "1 template "+b)
		})
	}
}

// The active director's kernel postpones a template too, while a connection outlasts the persistence.
func TestMoveAfterALongConnection(t *testing.T) {
	pair(t, func(_ *testing.T, active, standby *director) {
		postponed := wire.Template(wire.Established(1, web, a), 0)
		postponed.Timeout = time.Minute
		active.syncs(postponed)
		time.Sleep(5 * time.Minute)
		active.syncs(wire.Template(toB(1), 0))
		time.Sleep(2 * time.Second)
		standby.want("after the client's return", "1 template "+b)
	})
}
