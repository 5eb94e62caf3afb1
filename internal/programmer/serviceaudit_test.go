package programmer

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

type fixedTable map[netstate.Key]uint64

func (t fixedTable) Digests(context.Context) (map[netstate.Key]uint64, error) { return t, nil }

func TestServiceAuditRechecksAChangedVIPTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kept := netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}
		deleted := netstate.Key{Addr: netip.MustParseAddr("192.0.2.2")}
		before := map[netstate.Key]uint64{kept: 1, deleted: 2}
		audit := serviceAudit{table: fixedTable{kept: 1}, previous: before, older: before}
		var got []netstate.Key
		for range 4 {
			got = append(got, audit.suspects(t.Context())...)
		}
		if want := []netstate.Key{deleted, deleted}; !slices.Equal(got, want) {
			t.Errorf("suspects = %v, want %v", got, want)
		}
	})
}

// timedTable is an IPVS table that takes a given time to read.
type timedTable struct {
	reading time.Duration
	reads   int
}

func (t *timedTable) Digests(context.Context) (map[netstate.Key]uint64, error) {
	time.Sleep(t.reading)
	t.reads++
	return map[netstate.Key]uint64{}, nil
}

// An overloaded node stalls a process again and again, with ordinary reads in between.
func TestRecurringStallsDoNotSuspendTheServiceAudit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &timedTable{}
		audit := newServiceAudit(table)
		for request := 1; request <= 200; request++ {
			table.reading = time.Millisecond
			if request%60 == 0 {
				table.reading = time.Second
			}
			audit.suspects(t.Context())
			if table.reads != request {
				t.Fatalf("request %d did not read the table", request)
			}
			time.Sleep(time.Second)
		}
	})
}
