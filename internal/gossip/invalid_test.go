package gossip

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func TestEachKindOfInvalidMessageIsCountedAndLogged(t *testing.T) {
	truncated := func(k kind) []byte {
		return append(protowire.AppendVarint(protowire.AppendTag(nil, fieldKind, protowire.VarintType), uint64(k)), 0xff)
	}
	for name, message := range map[string][]byte{"no kind": {0xff}, "state": truncated(kindState), "health": truncated(kindHealth)} {
		var events []Event
		var log strings.Builder
		g := &Gossip{
			cfg:      Config{Count: func(e Event) { events = append(events, e) }},
			warnings: throttledLog{log: slog.New(slog.NewTextHandler(&log, nil))},
		}
		g.receive(message, true)
		if !slices.Equal(events, []Event{Refused}) || !strings.Contains(log.String(), "invalid gossip message") {
			t.Errorf("%s: events = %v, log = %q; want one refusal and a warning", name, events, log.String())
		}
	}
}
