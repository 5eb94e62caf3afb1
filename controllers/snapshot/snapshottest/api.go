package snapshottest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
)

// API is an in-memory API server that supports list, watch and status apply. It is cheap enough not
// to distort measurements of a controller. It validates nothing, so tests of behavior need a real
// API server.
type API struct {
	scheme *runtime.Scheme
	mapper *meta.DefaultRESTMapper
	server *httptest.Server

	mu      sync.Mutex
	version int
	// objects holds JSON by resource and name.
	objects map[string]map[string][]byte
	// watches maps each watch's event channel to the done channel of its request, by resource.
	watches map[string]map[chan []byte]<-chan struct{}
	writes  int
}

// NewAPI starts an API that runs until the test ends. It supports the given kinds.
func NewAPI(t testing.TB, scheme *runtime.Scheme, kinds []client.Object, objects ...client.Object) *API {
	t.Helper()
	a := &API{
		scheme: scheme, mapper: meta.NewDefaultRESTMapper(nil),
		objects: map[string]map[string][]byte{}, watches: map[string]map[chan []byte]<-chan struct{}{},
	}
	for _, kind := range kinds {
		gvk, err := apiutil.GVKForObject(kind, scheme)
		if err != nil {
			t.Fatal(err)
		}
		scope := meta.RESTScopeRoot
		if slices.Contains([]string{"VirtualServer", "Pod", "EndpointSlice"}, gvk.Kind) {
			scope = meta.RESTScopeNamespace
		}
		a.mapper.Add(gvk, scope)
	}
	for _, object := range objects {
		a.Set(t, object)
	}
	a.server = httptest.NewServer(a)
	t.Cleanup(func() {
		a.server.CloseClientConnections()
		a.server.Close()
	})
	return a
}

// Config returns the client configuration.
func (a *API) Config() *rest.Config { return &rest.Config{Host: a.server.URL} }

// Mapper returns a RESTMapper for the supported kinds.
func (a *API) Mapper() meta.RESTMapper { return a.mapper }

// Writes returns how many statuses were applied.
func (a *API) Writes() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.writes
}

// Set adds or replaces an object.
func (a *API) Set(t testing.TB, object client.Object) {
	t.Helper()
	gvk, err := apiutil.GVKForObject(object, a.scheme)
	if err != nil {
		t.Fatal(err)
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		t.Fatal(err)
	}
	fields["apiVersion"], fields["kind"] = gvk.GroupVersion().String(), gvk.Kind
	a.mu.Lock()
	defer a.mu.Unlock()
	a.put(resourceOf(gvk), client.ObjectKeyFromObject(object).String(), fields)
}

func resourceOf(gvk schema.GroupVersionKind) string {
	plural, _ := meta.UnsafeGuessKindToResource(gvk)
	return plural.Resource
}

// Size returns the memory that the stored objects take, in bytes.
func (a *API) Size() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	size := 0
	for _, byName := range a.objects {
		for _, object := range byName {
			size += len(object)
		}
	}
	return size
}

// put stores an object and notifies the watches. The caller holds a.mu.
func (a *API) put(resource, name string, fields map[string]any) []byte {
	event := "MODIFIED"
	if a.objects[resource] == nil {
		a.objects[resource] = map[string][]byte{}
	}
	if a.objects[resource][name] == nil {
		event = "ADDED"
	}
	a.version++
	metadata := maps.Clone(fields["metadata"].(map[string]any))
	metadata["resourceVersion"] = strconv.Itoa(a.version)
	fields["metadata"] = metadata
	object, err := json.Marshal(fields)
	if err != nil {
		panic(err)
	}
	a.objects[resource][name] = object
	for watch, ended := range a.watches[resource] {
		select {
		case watch <- frame(event, object):
		case <-ended:
		}
	}
	return object
}

func frame(event string, object []byte) []byte {
	return fmt.Appendf(nil, `{"type":%q,"object":%s}`+"\n", event, object)
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch {
	case r.Method == http.MethodPatch:
		a.apply(w, r)
	case r.URL.Query().Get("watch") != "":
		a.watch(w, r)
	default:
		a.list(w, path.Base(r.URL.Path))
	}
}

func (a *API) list(w io.Writer, resource string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	objects := slices.Collect(maps.Values(a.objects[resource]))
	fmt.Fprintf(w, `{"metadata":{"resourceVersion":"%d"},"items":[%s]}`, a.version, bytes.Join(objects, []byte(",")))
}

// watch streams events, preceded by the existing objects if the client requests them.
func (a *API) watch(w http.ResponseWriter, r *http.Request) {
	resource := path.Base(r.URL.Path)
	events := make(chan []byte, 1<<12)
	a.mu.Lock()
	var initial [][]byte
	if r.URL.Query().Get("sendInitialEvents") == "true" {
		initial = slices.Collect(maps.Values(a.objects[resource]))
	}
	version := a.version
	if a.watches[resource] == nil {
		a.watches[resource] = map[chan []byte]<-chan struct{}{}
	}
	a.watches[resource][events] = r.Context().Done()
	a.mu.Unlock()
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.watches[resource], events)
	}()
	for _, object := range initial {
		_, _ = w.Write(frame("ADDED", object)) // The loop below detects a disconnected client.
	}
	if r.URL.Query().Get("sendInitialEvents") == "true" {
		_, _ = w.Write(a.initialEventsEnd(r.URL.Path, version))
	}
	for {
		w.(http.Flusher).Flush()
		select {
		case <-r.Context().Done():
			return
		case event := <-events:
			_, _ = w.Write(event)
		}
	}
}

// initialEventsEnd returns the bookmark that follows the initial events.
func (a *API) initialEventsEnd(urlPath string, version int) []byte {
	parts := strings.Split(strings.Trim(urlPath, "/"), "/")
	group, resource := schema.GroupVersion{Version: parts[1]}, parts[len(parts)-1]
	if parts[0] == "apis" {
		group = schema.GroupVersion{Group: parts[1], Version: parts[2]}
	}
	gvk, err := a.mapper.KindFor(group.WithResource(resource))
	if err != nil {
		panic(err)
	}
	return frame("BOOKMARK", fmt.Appendf(nil,
		`{"apiVersion":%q,"kind":%q,"metadata":{"resourceVersion":"%d","annotations":{"k8s.io/initial-events-end":"true"}}}`,
		group, gvk.Kind, version))
}

// apply merges the status of a VirtualServer. The reporter's field manager owns everything but the
// addresses, which belong to the other field managers.
func (a *API) apply(w io.Writer, r *http.Request) {
	var applied map[string]any
	if err := json.NewDecoder(r.Body).Decode(&applied); err != nil {
		panic(err)
	}
	parts := strings.Split(r.URL.Path, "/") // .../namespaces/NAMESPACE/RESOURCE/NAME/status
	resource, name := parts[len(parts)-3], parts[len(parts)-4]+"/"+parts[len(parts)-2]
	a.mu.Lock()
	defer a.mu.Unlock()
	var object map[string]any
	if err := json.Unmarshal(a.objects[resource][name], &object); err != nil {
		panic(err)
	}
	before, _ := object["status"].(map[string]any)
	status, _ := applied["status"].(map[string]any)
	if strings.HasSuffix(r.URL.Query().Get("fieldManager"), "/reporter") {
		status["addresses"] = before["addresses"]
	} else {
		addresses := status["addresses"]
		status = maps.Clone(before)
		if status == nil {
			status = map[string]any{}
		}
		status["addresses"] = addresses
	}
	object["status"] = status
	a.writes++
	_, _ = w.Write(a.put(resource, name, object)) // The client may have disconnected.
}
