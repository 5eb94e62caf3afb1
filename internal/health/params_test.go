package health

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// checkOnce runs a check after a round trip through the text that plans and checkpoints carry.
func checkOnce(t *testing.T, server string, check v1alpha1.HealthCheck) error {
	t.Helper()
	kind, params, err := Parse(&check)
	if err != nil {
		t.Fatalf("parsing the check: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err = Standard()[kind].Check(ctx, targetOf(server, kind, ParamsOf(params.String())))
	return err
}

func targetOf(server string, kind Type, params Params) Target {
	at := netip.MustParseAddrPort(server)
	return Target{Type: kind, Addr: at.Addr(), Port: at.Port(), Params: params}
}

// wantOutcome checks that err contains part. An empty part means no error.
func wantOutcome(t *testing.T, err error, part string) {
	t.Helper()
	switch {
	case part == "" && err != nil:
		t.Errorf("unexpected error: %v", err)
	case part != "" && (err == nil || !strings.Contains(err.Error(), part)):
		t.Errorf("error = %v, want %q", err, part)
	}
}

func TestParamsEquality(t *testing.T) {
	check := func(path string) *v1alpha1.HealthCheck {
		return &v1alpha1.HealthCheck{Name: path, Type: v1alpha1.HealthCheckHTTP, Port: 80, HTTP: &v1alpha1.HTTPCheck{Path: path}}
	}
	_, a, err := Parse(check("/a"))
	if err != nil {
		t.Fatal(err)
	}
	again := check("/a")
	again.Name, again.Port, again.Interval.Duration = "other", 81, time.Hour
	if _, b, _ := Parse(again); a != b {
		t.Errorf("%s and %s differ, want equal", a, b)
	}
	if _, b, _ := Parse(check("/b")); a == b {
		t.Errorf("%s and %s are the same", a, b)
	}
	if kind, tcp, err := Parse(&v1alpha1.HealthCheck{}); err != nil || kind != TCP || tcp != (Params{}) {
		t.Errorf("an empty check is %s %q, %v; want TCP without parameters", kind, tcp, err)
	}
}

func TestParseNamesInvalidField(t *testing.T) {
	for want, check := range map[string]v1alpha1.HealthCheck{
		`the type "FTP" is unknown`: {Type: "FTP"},
		`http.path "x" must be`:     {Type: "HTTP", HTTP: &v1alpha1.HTTPCheck{Path: "x"}},
		"http.body.matches: ":       {Type: "HTTP", HTTP: &v1alpha1.HTTPCheck{Body: &v1alpha1.HTTPBody{Matches: "("}}},
		"tls.caBundle has no":       {Type: "TCP", TLS: &v1alpha1.TLSCheck{CABundle: "-----BEGIN CERTIFICATE-----"}},
		`dns.name "a..b"`:           {Type: "DNS", DNS: &v1alpha1.DNSCheck{Name: "a..b"}},
		"udp.payload: ":             {Type: "UDP", UDP: &v1alpha1.UDPCheck{Payload: "0"}},
	} {
		if _, _, err := Parse(&check); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want %q", err, want)
		}
	}
}

func TestParsedChecksAreCachedWithinLimit(t *testing.T) {
	parses := 0
	a := &cachingChecker{parse: func(*v1alpha1.HealthCheck) (checkFunc, error) {
		parses++
		return func(context.Context, Target) (Feedback, error) { return Feedback{}, nil }, nil
	}}
	params := ParamsOf(`{"http":{"path":"/a"}}`)
	for range 3 {
		if _, err := a.Check(t.Context(), Target{Params: params}); err != nil {
			t.Fatal(err)
		}
	}
	if parses != 1 {
		t.Errorf("the parameters were parsed %d times, want 1", parses)
	}
	for i := range maxCachedChecks + 1 {
		if _, err := a.Check(t.Context(), Target{Params: ParamsOf(`{"name":"` + strings.Repeat("x", i) + `"}`)}); err != nil {
			t.Fatal(err)
		}
	}
	if len(a.cache) > maxCachedChecks {
		t.Errorf("the cache has %d entries, want at most %d", len(a.cache), maxCachedChecks)
	}
}
