package gossip

import (
	"bytes"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/fields"
)

func TestEqualComparesNewFields(t *testing.T) {
	fields.CheckEqual(t, "State.equal in internal/gossip/state.go", State.equal)
}

func TestNewFieldsOfAStateAreSent(t *testing.T) {
	encode := func(s State) []byte {
		s.Heartbeat *= time.Millisecond
		message, err := encodeState(stateMessage{State: s, Sequence: sequence{Started: 1, Number: 1}, Interval: time.Second})
		if err != nil {
			t.Fatal(err)
		}
		return message
	}
	fields.CheckEqual(t, "encodeState in internal/gossip/state.go", func(a, b State) bool { return bytes.Equal(encode(a), encode(b)) })
}
