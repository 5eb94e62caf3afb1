package logging

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// withoutLateEvents drops the error that client-go logs for an Event in a deleted namespace. The deletion of a
// namespace's pods causes such Events, and nobody could read them.
type withoutLateEvents struct{ slog.Handler }

// Handle implements slog.Handler.
func (h withoutLateEvents) Handle(ctx context.Context, record slog.Record) error {
	late := false
	if strings.HasPrefix(record.Message, "Server rejected event") {
		record.Attrs(func(attr slog.Attr) bool {
			err, _ := attr.Value.Any().(error)
			late = isNamespaceDeleted(err)
			return !late
		})
	}
	if late {
		return nil
	}
	return h.Handler.Handle(ctx, record)
}

// WithAttrs implements slog.Handler.
func (h withoutLateEvents) WithAttrs(attrs []slog.Attr) slog.Handler {
	return withoutLateEvents{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h withoutLateEvents) WithGroup(name string) slog.Handler {
	return withoutLateEvents{h.Handler.WithGroup(name)}
}

func isNamespaceDeleted(err error) bool {
	status, found := errors.AsType[*apierrors.StatusError](err)
	if !found || status.ErrStatus.Details == nil {
		return false
	}
	isGone := apierrors.IsNotFound(err) && status.ErrStatus.Details.Kind == "namespaces"
	return isGone || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
}
