//go:build rig

package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness/application"
	"github.com/lvs-operator/lvs-operator/hack/robustness/twin"
)

// user is a client of a Service or of its twin, during one event. Only short is safe for concurrent use.
type user struct {
	address string
	// template has the fields that all of its results share.
	template twin.Result
	record   func(twin.Result)

	connections []heldConnection
	sessions    []*application.Session
}

type heldConnection struct {
	*application.Conn

	traffic twin.Traffic
	opened  time.Time
}

// maxHalfClosed ends a half-closed connection before IPVS forgets it, which is an intended difference.
const maxHalfClosed = 30 * time.Second

// podStates returns the state of a pod by its name.
type podStates func(pod string) twin.PodState

var errMoved = errors.New("the session has moved")

func (u *user) report(traffic twin.Traffic, pod twin.PodState, err error) (worked bool) {
	r := u.template
	r.Traffic = traffic
	r.Pod = pod
	if err != nil {
		r.Outcome = twin.Failed
		r.Detail = err.Error()
	}
	if errors.Is(err, errMoved) {
		r.Outcome = twin.Moved
	}
	u.record(r)
	return err == nil
}

// once opens a connection, uses it and closes it.
func (u *user) once(traffic twin.Traffic, use func(*application.Conn) error) {
	c, err := application.Connect(u.template.Client, u.address)
	if err == nil {
		err = withPod(c.Pod, use(c))
	}
	c.Close()
	u.report(traffic, twin.NoPod, err)
}

func withPod(pod string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", pod, err)
	}
	return nil
}

func (u *user) short() { u.once(twin.Short, func(*application.Conn) error { return nil }) }

// tryUnusualPackets needs pods that do not change meanwhile.
func (u *user) tryUnusualPackets() {
	u.once(twin.Transfer, (*application.Conn).Transfer)
	u.once(twin.Invalid, (*application.Conn).SurviveInvalidSegments)
	session, err := application.OpenSession(u.template.Client, u.address)
	opened := u.report(twin.Session, twin.NoPod, err)
	defer session.Close()
	if !opened {
		return
	}
	// The sizes include the largest for the MTUs 1280, 1450 and 1500, in both families.
	u.report(twin.Datagrams, twin.NoPod, withPod(session.Pod, session.RequestSizes(1232, 1252, 1402)))
	u.report(twin.LargeDatagrams, twin.NoPod, withPod(session.Pod, session.RequestSizes(1422, 1452, 1472, 1473, 4000, 20000)))
}

// open adds a session and connections, which stay until the event ends.
func (u *user) open(kinds ...twin.Traffic) {
	session, err := application.OpenSession(u.template.Client, u.address)
	if u.report(twin.Session, twin.NoPod, err) {
		u.sessions = append(u.sessions, session)
	} else {
		session.Close()
	}
	for _, traffic := range kinds {
		c, err := application.Connect(u.template.Client, u.address)
		if err == nil && traffic == twin.HalfClosed {
			err = c.HalfClose()
		}
		if !u.report(twin.Short, twin.NoPod, err) {
			c.Close()
			return
		}
		u.connections = append(u.connections, heldConnection{c, traffic, time.Now()})
	}
}

// use tries what the user holds, and closes what has ended. last means that the event ends.
func (u *user) use(stateOf podStates, last bool) {
	u.sessions = keepOpen(u.sessions, func(s *application.Session) bool { return u.useSession(s, stateOf) && !last })
	u.connections = keepOpen(u.connections, func(c heldConnection) bool { return u.useConnection(c, stateOf(c.Pod), last) && !last })
}

// keepOpen calls stays for all items at once, and closes those for which it is false.
func keepOpen[T interface{ Close() }](all []T, stays func(T) bool) (open []T) {
	var mu sync.Mutex
	var using sync.WaitGroup
	for _, item := range all {
		using.Go(func() {
			if !stays(item) {
				item.Close()
				return
			}
			mu.Lock()
			defer mu.Unlock()
			open = append(open, item)
		})
	}
	using.Wait()
	return open
}

// useSession expects a session to keep a pod that serves, and to leave any other.
func (u *user) useSession(s *application.Session, stateOf podStates) (stays bool) {
	former := s.Pod
	state := stateOf(former)
	serves := state == twin.Ready || state == twin.Terminating
	err := s.Request()
	stays = err == nil
	switch {
	case !stays:
	case serves && s.Pod != former:
		err = fmt.Errorf("%w to %s", errMoved, s.Pod)
	case stateOf(s.Pod) == twin.Unready:
		err = errors.New("an unready pod answers")
	}
	u.report(twin.Session, state, withPod(former, err))
	return stays
}

func (u *user) useConnection(c heldConnection, state twin.PodState, last bool) (stays bool) {
	try := func(step func() error) bool { return u.report(c.traffic, state, withPod(c.Pod, step())) }
	lastChance := last || state == twin.Terminating
	switch {
	case c.traffic == twin.Reconnect:
		due := last || state == twin.Deleted
		return !due || try(c.Reconnect)
	case state == twin.Deleted:
		return false
	case c.traffic == twin.HalfClosed && (lastChance || time.Since(c.opened) > maxHalfClosed):
		try(c.Finish)
		return false
	case c.traffic == twin.Busy, lastChance:
		return try(c.Request)
	default:
		return true
	}
}

// users are all clients of a Service and of its twin.
type users struct {
	all []*user

	mu      sync.Mutex
	results []twin.Result
}

func (s *twinSite) newUsers(v *service) *users {
	us := &users{}
	for _, client := range s.clients {
		node, inPod := strings.CutPrefix(client, "pod-")
		setting := twin.Setting{
			ModeProxy: s.ipMode == corev1.LoadBalancerIPModeProxy, IPv6: s.family == 1,
			InPod: inPod, OnDirector: strings.HasPrefix(node, "director"),
		}
		for _, vip := range []string{v.vips[0], v.twinVIP} {
			template := twin.Result{Twin: vip == v.twinVIP, Client: client, Setting: setting}
			us.all = append(us.all, &user{address: rigtest.HTTP(vip), template: template, record: us.record})
		}
	}
	return us
}

func (us *users) record(r twin.Result) {
	us.mu.Lock()
	defer us.mu.Unlock()
	us.results = append(us.results, r)
}

func (us *users) takeResults() []twin.Result {
	us.mu.Lock()
	defer us.mu.Unlock()
	results := slices.Clone(us.results)
	us.results = us.results[:0]
	return results
}

// stagger is the time between the starts of two users. All hosts share one CPU, and a burst would delay the heartbeats.
const stagger = 25 * time.Millisecond

// each returns when all users have done something.
func (us *users) each(do func(*user)) {
	var running sync.WaitGroup
	for _, u := range us.all {
		running.Go(func() { do(u) })
		time.Sleep(stagger)
	}
	running.Wait()
}

// keepConnecting opens short connections in turn, until its result is called.
func (us *users) keepConnecting() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i += 2 {
			// A client tries both addresses at the same moment.
			running.Go(us.all[i%len(us.all)].short)
			running.Go(us.all[i%len(us.all)+1].short)
			time.Sleep(3 * stagger)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
