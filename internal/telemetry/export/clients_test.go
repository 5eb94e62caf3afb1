package export

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

type onlyVIP struct {
	Source
	vip netip.Addr
}

func (s onlyVIP) Ports(vip netip.Addr) []telemetry.Port {
	return map[netip.Addr][]telemetry.Port{s.vip: {{}}}[vip]
}

func TestClientsAndConnectionsValidateRequests(t *testing.T) {
	sample := func(context.Context, telemetry.Selection) (c telemetry.Clients, _ error) { return c, nil }
	list := func(context.Context, telemetry.ConnectionQuery) (c telemetry.Connections, _ error) { return c, nil }
	next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	h := ClientsHandler(onlyVIP{vip: netip.MustParseAddr("192.0.2.1")}, sample, ConnectionsHandler(list, next))
	const local, port = "127.0.0.1:9", `{"protocol": "TCP", "first": 80, "last": 80}`
	const valid = `{"vip": "192.0.2.1", "ports": [` + port + `]}`
	for _, tc := range []struct {
		from, path, query string
		want              int
	}{
		{local, telemetry.ClientsPath, valid, http.StatusOK},
		{"192.0.2.9:9", telemetry.ClientsPath, valid, http.StatusForbidden},
		{local, telemetry.ClientsPath, "{}", http.StatusBadRequest},
		{local, telemetry.ClientsPath, strings.Replace(valid, "TCP", "GRE", 1), http.StatusBadRequest},
		{local, telemetry.ClientsPath, strings.Replace(valid, port, strings.Repeat(port+",", maxSampledRanges)+port, 1), http.StatusBadRequest},
		{local, telemetry.ClientsPath, strings.Replace(valid, "192.0.2.1", "192.0.2.2", 1), http.StatusConflict},
		{local, telemetry.ConnectionsPath, `{"selections": [` + valid + `]}`, http.StatusOK},
		{"192.0.2.9:9", telemetry.ConnectionsPath, "{}", http.StatusForbidden},
		{local, telemetry.ConnectionsPath, `{"selections": [{}]}`, http.StatusBadRequest},
		{local, telemetry.PortsPath, "", http.StatusTeapot}, // Both handlers pass other paths on.
	} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, tc.path+"?query="+url.QueryEscape(tc.query), nil)
		response := httptest.NewRecorder()
		request.RemoteAddr = tc.from
		if h.ServeHTTP(response, request); response.Code != tc.want {
			t.Errorf("%s %.80s from %s: got %d, want %d: %s", tc.path, tc.query, tc.from, response.Code, tc.want, response.Body)
		}
	}
}
