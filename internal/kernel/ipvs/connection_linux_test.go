package ipvs

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	libipvs "github.com/moby/ipvs"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// fakeHandle returns configured results. Any other method panics.
type fakeHandle struct {
	handle
	present      bool
	config       func() (*libipvs.Config, error)
	configErr    error
	getService   func() (*libipvs.Service, error)
	destinations func() ([]*libipvs.Destination, error)
	services     func() ([]*libipvs.Service, error)
	deleteErr    error
	closed       chan struct{}
}

func newFakeHandle() *fakeHandle { return &fakeHandle{closed: make(chan struct{})} }

func (h *fakeHandle) IsServicePresent(*libipvs.Service) bool { return h.present }

func (h *fakeHandle) GetConfig() (*libipvs.Config, error) {
	if h.config != nil {
		return h.config()
	}
	return &libipvs.Config{}, h.configErr
}

func (h *fakeHandle) GetService(*libipvs.Service) (*libipvs.Service, error) { return h.getService() }

func (h *fakeHandle) GetServices() ([]*libipvs.Service, error) { return h.services() }

func (h *fakeHandle) GetDestinations(*libipvs.Service) ([]*libipvs.Destination, error) {
	return h.destinations()
}

func (h *fakeHandle) DelService(*libipvs.Service) error { return h.deleteErr }

func (h *fakeHandle) Close() { close(h.closed) }

// hang blocks until the handle is closed, as moby/ipvs does after a lost reply.
func (h *fakeHandle) hang() (*libipvs.Service, error) {
	<-h.closed
	return nil, errors.New("socket closed")
}

// connWith returns a connection whose first handle is h. Later handles are default fakes.
func connWith(h *fakeHandle) *connection {
	next := h
	return &connection{
		timeout: time.Second,
		lookUp:  func() (uint16, error) { return 33, nil },
		open: func() (handle, error) {
			opened := next
			next = newFakeHandle()
			return opened, nil
		},
		lock: make(chan struct{}, 1),
	}
}

func TestALostReplyTimesOutAndReplacesTheHandle(t *testing.T) {
	cases := map[string]struct {
		limit time.Duration
		want  []error
		after time.Duration
	}{
		"the connection's timeout": {time.Hour, []error{netns.ErrLostReply}, time.Second},
		"the caller's deadline":    {time.Millisecond, []error{netns.ErrLostReply, context.DeadlineExceeded}, time.Millisecond},
		"an expired deadline":      {0, []error{context.DeadlineExceeded}, 0},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newFakeHandle()
				conn := connWith(h)
				ctx, cancel := context.WithTimeout(t.Context(), tc.limit)
				defer cancel()
				began := time.Now()
				_, err := call(ctx, conn, func(handle) (*libipvs.Service, error) { return h.hang() })
				for _, want := range tc.want {
					if !errors.Is(err, want) {
						t.Errorf("call() = %v, want %v", err, want)
					}
				}
				if took := time.Since(began); took != tc.after {
					t.Errorf("it took %s, want %s", took, tc.after)
				}
				if err := conn.present(t.Context()); err != nil {
					t.Errorf("the next call = %v", err)
				}
			})
		})
	}
}

func TestALostReplyOnANewHandleTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeHandle()
		h.config = func() (*libipvs.Config, error) { _, err := h.hang(); return nil, err }
		conn := connWith(h)
		began := time.Now()
		if err := conn.present(t.Context()); !errors.Is(err, netns.ErrLostReply) {
			t.Errorf("present() = %v, want ErrLostReply", err)
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("it took %s, want the timeout of 1s", took)
		}
		if err := conn.present(t.Context()); err != nil {
			t.Errorf("the next call = %v", err)
		}
	})
}

func TestCallsAreSerialized(t *testing.T) {
	conn := connWith(newFakeHandle())
	var inside atomic.Int32
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			for range 100 {
				err := conn.do(t.Context(), func(handle) error {
					if inside.Add(1) != 1 {
						t.Error("two callers use the handle")
					}
					inside.Add(-1)
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

func TestAWaitingCallHonorsItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := connWith(newFakeHandle())
		conn.lock <- struct{}{}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := conn.present(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("present() = %v, want DeadlineExceeded", err)
		}
	})
}

func TestAMissingFamilyIsLookedUpAgain(t *testing.T) {
	conn := connWith(newFakeHandle())
	opened := 0
	open := conn.open
	conn.open = func() (handle, error) { opened++; return open() }
	conn.lookUp = func() (uint16, error) { return 0, ErrNoIPVS }
	for range 2 {
		if err := conn.present(t.Context()); !errors.Is(err, ErrNoIPVS) {
			t.Fatalf("present() = %v, want ErrNoIPVS", err)
		}
	}
	if opened != 0 {
		t.Error("the library was used without a family, and would cache that")
	}
	conn.lookUp = func() (uint16, error) { return 33, nil }
	if err := conn.present(t.Context()); err != nil {
		t.Errorf("present() = %v", err)
	}
}

func TestAStaleFamilyIDIsDetected(t *testing.T) {
	cases := map[string]func(*fakeHandle){
		"no family ID: every call succeeds": func(h *fakeHandle) { h.present = true },
		"an outdated family ID":             func(h *fakeHandle) { h.configErr = unix.ENOENT },
	}
	for name, corrupt := range cases {
		t.Run(name, func(t *testing.T) {
			h := newFakeHandle()
			corrupt(h)
			if err := connWith(h).present(t.Context()); !errors.Is(err, errStale) {
				t.Errorf("present() = %v, want errStale", err)
			}
		})
	}
}

func TestENOENTRechecksTheFamily(t *testing.T) {
	cases := map[string]struct {
		lookUp func() (uint16, error)
		want   error
	}{
		"unloaded":  {func() (uint16, error) { return 0, ErrNoIPVS }, ErrNoIPVS},
		"reloaded":  {func() (uint16, error) { return 34, nil }, errStale},
		"unchanged": {func() (uint16, error) { return 33, nil }, unix.ENOENT},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			h := newFakeHandle()
			h.deleteErr = unix.ENOENT
			conn := connWith(h)
			if err := conn.present(t.Context()); err != nil {
				t.Fatal(err)
			}
			conn.lookUp = tc.lookUp
			if err := conn.do(t.Context(), func(h handle) error { return h.DelService(nil) }); !errors.Is(err, tc.want) {
				t.Errorf("do() = %v, want %v", err, tc.want)
			}
		})
	}
}

func TestAClosedConnectionStaysClosed(t *testing.T) {
	conn := connWith(newFakeHandle())
	if err := conn.present(t.Context()); err != nil {
		t.Fatal(err)
	}
	conn.close()
	if err := conn.present(t.Context()); !errors.Is(err, errClosed) {
		t.Errorf("present() = %v, want errClosed", err)
	}
}
