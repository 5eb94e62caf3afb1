package health

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"
)

// Bytes of memory that are charged for each byte of a reply. Parsing many short headers or certificate
// extensions takes far more memory than their text. A body is only buffered.
const parsedWeight, bufferedWeight = 24, 2

var errOverBudget = fmt.Errorf("%w: the replies to this namespace's checks exceed its memory budget", ErrInconclusive)

// meter charges one running attempt to its account. An attempt that runs without a Scheduler has a
// nil meter, which limits nothing. The budget's mutex guards the fields.
type meter struct {
	budget  *budget
	account *account

	slots, bytes, weight int
	// closed is set when the attempt has ended or exceeded the budget.
	closed bool
}

type meterKey struct{}

func meterOf(ctx context.Context) *meter {
	m, _ := ctx.Value(meterKey{}).(*meter)
	return m
}

// charge accounts for n bytes that were read. It fails instead of waiting, because attempts that
// each hold part of the budget would deadlock.
func (m *meter) charge(n int) bool {
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	if m.closed {
		return false
	}
	if !m.budget.bytes.take(&m.account.bytes, n*m.weight) {
		m.closed, m.account.next = true, time.Now().Add(overBudgetPause)
		return false
	}
	m.bytes += n * m.weight
	return true
}

// beginBody lowers the charge for the rest of the reply.
func (m *meter) beginBody() {
	if m == nil {
		return
	}
	m.budget.mu.Lock()
	defer m.budget.mu.Unlock()
	m.weight = bufferedWeight
}

// lockProcessor waits until no other attempt of the namespace runs a long computation.
func (m *meter) lockProcessor(ctx context.Context) (unlock func(), err error) {
	if m == nil {
		return func() {}, nil
	}
	select {
	case m.account.matching <- struct{}{}:
		return func() { <-m.account.matching }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// finish releases the attempt's resources, and reports whether it exceeded the budget.
func (m *meter) finish() (exceeded bool) {
	b := m.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	exceeded, m.closed = m.closed, true
	b.bytes.release(&m.account.bytes, m.bytes)
	b.slots.release(&m.account.slots, m.slots)
	for _, a := range slices.Collect(maps.Keys(b.blocked)) { // dispatch modifies the map.
		b.dispatch(a)
	}
	b.forgetIfIdle(m.account)
	return exceeded
}

// wrap returns a connection whose reads are charged.
func (m *meter) wrap(conn net.Conn) net.Conn {
	if m == nil {
		return conn
	}
	return meteredConn{conn, m}
}

type meteredConn struct {
	net.Conn
	meter *meter
}

// Read implements net.Conn.
func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && !c.meter.charge(n) {
		return 0, errOverBudget
	}
	return n, err
}
