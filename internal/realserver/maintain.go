package realserver

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Feature is an optional part of a host's configuration. routetable.HostTunnel and routetable.LocalClients implement it.
type Feature interface {
	// Problems lists what Prepare would have to repair.
	Problems(context.Context) ([]string, error)
	Prepare(context.Context) error
	// Watch reports the changes that may need a repair, until ctx ends.
	Watch(context.Context) <-chan []drift.Change
}

// Maintain repairs a named feature after each change and at each interval, until ctx ends.
func Maintain(ctx context.Context, name string, feature Feature, interval time.Duration, log *slog.Logger) {
	lastError := ""
	wakeup.Run(ctx, feature.Watch(ctx), repairDelay, interval, func() {
		if err := repair(ctx, name, feature, log); err == nil {
			lastError = ""
		} else if ctx.Err() == nil && err.Error() != lastError {
			log.Error("Failed to repair the "+name+"; retrying", "error", err)
			lastError = err.Error()
		}
	})
}

func repair(ctx context.Context, name string, feature Feature, log *slog.Logger) error {
	problems, err := feature.Problems(ctx)
	if err != nil || len(problems) == 0 {
		return err
	}
	if err := feature.Prepare(ctx); err != nil {
		return err
	}
	log.Info("Repaired", "what", name, "found", strings.Join(problems, "; "))
	return nil
}
