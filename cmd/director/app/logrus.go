package app

import (
	"context"
	"io"
	"log/slog"

	"github.com/sirupsen/logrus"
)

// redirectLogrus gives the messages of moby/ipvs the format and the level of the director's log.
// That library warns at each start that the image has no modprobe.
func redirectLogrus(log *slog.Logger) {
	logrus.SetOutput(io.Discard)
	logrus.AddHook(logrusHook{log})
}

type logrusHook struct{ log *slog.Logger }

// Levels implements logrus.Hook.
func (logrusHook) Levels() []logrus.Level { return logrus.AllLevels }

// Fire implements logrus.Hook. moby/ipvs logs only warnings and errors.
func (h logrusHook) Fire(entry *logrus.Entry) error {
	level := slog.LevelError
	if entry.Level >= logrus.WarnLevel {
		level = slog.LevelWarn
	}
	h.log.Log(context.Background(), level, entry.Message)
	return nil
}
