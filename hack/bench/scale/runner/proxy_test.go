package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestProxyFiltersOnlyVirtualServers(t *testing.T) {
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("Authorization"), " ", r.URL.RawQuery)
	}))
	defer upstream.Close()
	proxy, err := filteringProxy(&apiClient{http: upstream.Client(), server: upstream.URL, token: "t"})
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/apis/lvs-operator.io/v1alpha1/virtualservers?watch=true": "Bearer t fieldSelector=metadata.name%3Dvs-00000&watch=true",
		"/apis/lvs-operator.io/v1alpha1/directors?watch=true":      "Bearer t watch=true",
	} {
		got := httptest.NewRecorder()
		proxy.ServeHTTP(got, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
		if got.Body.String() != want {
			t.Errorf("GET %s: upstream received %q, want %q", path, got.Body, want)
		}
	}
}
