package notify

import (
	"bytes"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestLogContainsOnlyHostOfURL(t *testing.T) {
	for _, url := range []string{
		"https://SECRET:SECRET@hooks.example:8443/services/SECRET?token=SECRET#SECRET",
		"https://hooks.example:8443/SECRET%zz",
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			s := New(slog.New(slog.NewTextHandler(&log, nil)))
			s.client.Transport = transportFunc(func(*http.Request) (*http.Response, error) { return nil, errors.New("connection refused") })
			s.SetURL(url)
			go s.Run(t.Context())
			s.Send(Message{Reason: "A"})
			time.Sleep(time.Minute)
			synctest.Wait()
			want := "hooks.example:8443"
			if strings.HasSuffix(url, "%zz") {
				want = "invalid"
			}
			if got := log.String(); strings.Contains(got, "SECRET") || !strings.Contains(got, want) {
				t.Errorf("want %q and no secret in the log:\n%s", want, got)
			}
		})
	}
}

func TestRoleChangesDoNotWaitForEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &server{}
		s := New(slog.New(slog.DiscardHandler))
		s.client.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
			time.Sleep(time.Second)
			return to.RoundTrip(r)
		})
		s.SetURL("http://10.0.0.9/hook")
		go s.Run(t.Context())
		for range 1000 {
			s.Send(Message{Reason: "RealServersDown"})
		}
		s.SendRoleChange(Message{Reason: "Active"})
		s.SendRoleChange(Message{Reason: "Standby"})
		time.Sleep(2 * time.Second)
		synctest.Wait()
		to.mu.Lock()
		got := slices.DeleteFunc(slices.Clone(to.got), func(reason string) bool { return reason == "RealServersDown" })
		to.mu.Unlock()
		if want := []string{"Active", "Standby"}; !slices.Equal(got, want) {
			t.Errorf("role changes after the time of two requests: %v, want %v", got, want)
		}
		time.Sleep(time.Hour) // Drains the queue, so that no request outlives the test.
	})
}
