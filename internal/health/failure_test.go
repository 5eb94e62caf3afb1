package health

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func targetFor(t *testing.T, server string, check v1alpha1.HealthCheck) Target {
	t.Helper()
	kind, params, err := Parse(&check)
	if err != nil {
		t.Fatal(err)
	}
	return targetOf(server, kind, params)
}

func TestRedactedErrorOmitsReply(t *testing.T) {
	const ok, generic = "HTTP/1.1 200 OK\r\nContent-Length: 6\r\n", "unexpected response"
	for name, test := range map[string]struct {
		check       v1alpha1.HealthCheck
		reply, want string
	}{
		"body":          {body(v1alpha1.HTTPBody{Contains: "x"}), ok + "\r\nsecret", `response body does not contain "x"`},
		"pattern":       {body(v1alpha1.HTTPBody{Matches: "x"}), ok + "\r\nsecret", `response body does not match "x"`},
		"redirect":      {page(v1alpha1.HTTPCheck{}), "HTTP/1.1 302 Found\r\nLocation: /secret\r\n\r\n", "response status 302"},
		"weight":        {page(v1alpha1.HTTPCheck{Weight: &v1alpha1.HTTPWeight{}}), ok + weightHeader + ": secret\r\n\r\n", generic},
		"library error": {page(v1alpha1.HTTPCheck{}), "HTTP/1.1 200 OK\r\nContent-Length: secret\r\n\r\n", generic},
		"greeting":      {v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckSMTP}, "554 secret\r\n", "SMTP reply 554"},
	} {
		t.Run(name, func(t *testing.T) {
			address, _ := mailServer(t, test.reply, "")
			changed := make(chan struct{}, 1)
			s := NewScheduler(Options{Checkers: Standard(), Jitter: noJitter, OnChange: func(string) { changed <- struct{}{} }})
			defer s.Close()
			probe := Probe{targetFor(t, address, test.check), stalling}
			probe.Schedule.Interval = time.Hour
			s.SetFor("a", []Probe{probe})
			<-changed
			if report := s.Report(probe); !strings.Contains(report.LastError, "secret") || report.RedactedError != test.want {
				t.Errorf("got %q, redacted to %q; want %q", report.LastError, report.RedactedError, test.want)
			}
		})
	}
}

func TestChecksEndWhenCanceled(t *testing.T) {
	slowPattern := v1alpha1.HTTPBody{Matches: strings.Repeat("x{999}", 4) + "[yz]"}
	for name, test := range map[string]struct {
		check v1alpha1.HealthCheck
		reply string
	}{
		"SMTP":         {v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckSMTP}, ""},
		"HTTP":         {page(v1alpha1.HTTPCheck{}), ""},
		"gRPC":         {v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckGRPC}, ""},
		"slow pattern": {body(slowPattern), "HTTP/1.1 200 OK\r\n\r\n" + strings.Repeat("x", maxBodyBytes+1)},
	} {
		t.Run(name, func(t *testing.T) {
			address, _ := mailServer(t, test.reply, "")
			target := targetFor(t, address, test.check)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			time.AfterFunc(300*time.Millisecond, cancel)
			started := time.Now()
			if _, err := Standard()[target.Type].Check(ctx, target); err == nil || time.Since(started) > 5*time.Second {
				t.Errorf("the check returned %v after %s", err, time.Since(started))
			}
		})
	}
}

func TestOversizedPatternIsRejected(t *testing.T) {
	for text, want := range map[string]string{
		"(" + strings.Repeat("x", 240) + "){1000}": "the limit is 10000",
		"^.{1000}(up|ready){1,100}$":               "",
	} {
		_, _, err := Parse(new(body(v1alpha1.HTTPBody{MatchesNot: text})))
		wantOutcome(t, err, want)
	}
}
