package export

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// maxSampledRanges keeps a socket filter within the kernel's default for net.core.optmem_max.
const maxSampledRanges = 256

// ClientsHandler is like Handler for telemetry.ClientsPath. It has the same limit as traces, for the same reason.
func ClientsHandler(source Source, sample func(context.Context, telemetry.Selection) (telemetry.Clients, error), next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", next)
	mux.Handle("GET "+telemetry.ClientsPath, handler{slots: make(chan struct{}, maxTraces)}.serve(func(r *http.Request) (any, int, error) {
		var s telemetry.Selection
		if err := cmp.Or(json.Unmarshal([]byte(r.URL.Query().Get("query")), &s), s.Validate()); err != nil {
			return nil, http.StatusBadRequest, err
		}
		if len(s.Ports) > maxSampledRanges {
			return nil, http.StatusBadRequest, fmt.Errorf("a sample covers at most %d ports or ranges; name one port", maxSampledRanges)
		}
		if len(source.Ports(s.VIP)) == 0 {
			return nil, http.StatusConflict, fmt.Errorf("%s is not configured on this node", s.VIP)
		}
		clients, err := sample(r.Context(), s)
		return clients, http.StatusInternalServerError, err
	}))
	return mux
}

// ConnectionsHandler is like Handler for telemetry.ConnectionsPath. It runs one request at a time, because each reads the whole table.
func ConnectionsHandler(list func(context.Context, telemetry.ConnectionQuery) (telemetry.Connections, error), next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", next)
	mux.Handle("GET "+telemetry.ConnectionsPath, handler{slots: make(chan struct{}, 1)}.serve(func(r *http.Request) (any, int, error) {
		var q telemetry.ConnectionQuery
		err := json.Unmarshal([]byte(r.URL.Query().Get("query")), &q)
		for _, s := range q.Selections {
			err = cmp.Or(err, s.Validate())
		}
		if err != nil {
			return nil, http.StatusBadRequest, err
		}
		connections, err := list(r.Context(), q)
		return connections, http.StatusInternalServerError, err
	}))
	return mux
}
