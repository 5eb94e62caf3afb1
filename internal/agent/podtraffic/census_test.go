package podtraffic

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestSlowDumpDelaysNoScrape(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c census
		var open netstate.Connections
		dump := func() (connectionCounts, error) {
			time.Sleep(time.Minute)
			open.Active++
			return connectionCounts{{}: open}, nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := c.read(ctx, dump); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the first scrape returned %v, want its deadline", err)
		}
		for want := 1; want <= 2; want++ {
			time.Sleep(time.Hour)
			began := time.Now()
			got, err := c.read(t.Context(), dump)
			if err != nil || int(got[netstate.DestinationKey{}].Active) != want || time.Since(began) > maxWait {
				t.Errorf("got %v and %v after %s, want the result of dump %d", got, err, time.Since(began), want)
			}
		}
		time.Sleep(time.Hour)
	})
}
