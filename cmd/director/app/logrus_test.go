package app

import (
	"bytes"
	"log/slog"
	"regexp"
	"testing"

	"github.com/sirupsen/logrus"
)

func TestLogrusWritesOnlyToTheDirectorsLog(t *testing.T) {
	var out bytes.Buffer
	logrus.SetOutput(&out)
	redirectLogrus(slog.New(slog.NewJSONHandler(&out, nil)))
	logrus.Warn("no modprobe")
	logrus.Error("no IPVS")
	want := regexp.MustCompile(`^\{.*"level":"WARN","msg":"no modprobe"}\n\{.*"level":"ERROR","msg":"no IPVS"}\n$`)
	if !want.Match(out.Bytes()) {
		t.Errorf("got %q, want %s", &out, want)
	}
}
