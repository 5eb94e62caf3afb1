package ctrlmanager

import (
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// ReasonRepaired means that another program changed the node's configuration, and the operator restores it.
//   - Event (Director or RealServerNode)
const ReasonRepaired = "Repaired"

const (
	// repairEventInterval is the time over which one event collects repairs, and maxNamed how many it names.
	repairEventInterval, maxNamed = time.Second, 5
	// maxPending bounds the memory while the API server is unavailable.
	maxPending = 100
)

// Repairs reports what a program has restored on its node. It is safe for concurrent use.
type Repairs struct {
	log     *slog.Logger
	pending chan string
}

// NewRepairs returns a Repairs that only logs until Events runs.
func NewRepairs(log *slog.Logger) *Repairs { return &Repairs{log, make(chan string, maxPending)} }

// Report records the repair of an object, such as "the device dummy-lvs". It never blocks.
func (r *Repairs) Report(what string) {
	select {
	case r.pending <- what:
		r.log.Warn("Undoing a change by another program", "what", what)
	default:
	}
}

// Events emits the reports as events of a named object.
func (r *Repairs) Events(reader client.Reader, recorder events.EventRecorder, object client.Object) manager.RunnableFunc {
	return func(ctx context.Context) error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case first := <-r.pending:
				wakeup.SleepUntilTick(ctx, repairEventInterval)
				names := r.take(first)
				_ = reader.Get(ctx, client.ObjectKeyFromObject(object), object) // Only kubectl describe needs the UID.
				// The recorder drops the message of an event that has the reason and action of an earlier one.
				recorder.Eventf(object, nil, corev1.EventTypeWarning, ReasonRepaired, fmt.Sprintf("Repair-%08x", crc32.ChecksumIEEE([]byte(names))),
					"another program changed %.900s", names)
			}
		}
	}
}

func (r *Repairs) take(first string) string {
	names := []string{first}
	for range len(r.pending) {
		if next := <-r.pending; !slices.Contains(names, next) {
			names = append(names, next)
		}
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], "and more")
	}
	return strings.Join(names, ", ")
}
